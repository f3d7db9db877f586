// The public value types own what could otherwise dangle, and print readably.

#include <gtest/gtest.h>
#include <klamm/error.h>
#include <klamm/record.h>

#include <format>
#include <sstream>

namespace klamm {
namespace {

template <class T>
concept ViewableAsBytes = requires(T&& text) { asBytes(std::forward<T>(text)); };
template <class T>
concept ViewableAsText = requires(T&& bytes) { asText(std::forward<T>(bytes)); };
static_assert(ViewableAsBytes<std::string&> && ViewableAsBytes<std::string_view> && !ViewableAsBytes<std::string>);
static_assert(ViewableAsText<Bytes&> && ViewableAsText<BytesView> && !ViewableAsText<Bytes>);
static_assert(!std::is_constructible_v<TopicName, std::nullptr_t>);

using Record = ProducerRecord<int, int>;

template <class Text>
void expectNullPointersAreNull() {
  char* const missing = nullptr;
  ProducerRecord<Text, Text> record{.key = nullptr, .value = missing, .headers = {{"a", nullptr}, {"b", missing}}};
  EXPECT_FALSE(record.key.has_value());
  EXPECT_EQ(record.value, std::nullopt);
  for (const Header& header : record.headers) EXPECT_FALSE(header.value);
  record.value = "";
  EXPECT_EQ(record.value, "");
  record.value = nullptr;
  EXPECT_FALSE(record.value);
}

TEST(PublicTypes, ANullPointerIsANullKeyValueOrHeader) {
  expectNullPointersAreNull<std::string>();
  expectNullPointersAreNull<std::string_view>();
  static_assert(!std::is_convertible_v<std::nullptr_t, Nullable<Bytes>>);
}

TEST(PublicTypes, TextInARecordWorksLikeAnOptional) {
  const std::optional<std::string> none;
  const std::optional<std::string> tea = "tea";
  ProducerRecord<std::string, std::string> record{.key = none, .value = tea};
  const ProducerRecord<std::string_view, std::string_view> view{.key = record.key, .value = *tea};
  EXPECT_TRUE(record.key == none && none == record.key && record.key == view.key && record.key == record.key);
  EXPECT_FALSE(record.key != none || none != record.key || record.key != view.key);
  EXPECT_TRUE(record.key != record.value && record.value == view.value && record.value != "milk");
  EXPECT_TRUE(record.value == tea && tea == record.value && record.key != tea && tea != record.key);
  const std::optional<std::string> passedOn = record.value;
  EXPECT_EQ(passedOn, tea);
  record.key = view.value;
  record.value = {};
  EXPECT_EQ(testing::PrintToString(record.key) + testing::PrintToString(record.value), "\"tea\"null");
}

TEST(PublicTypes, ErrorsAndPartitionsFormatLikeStrings) {
  const Error error(ErrorCode::InvalidRequest, "bad");
  const TopicPartition partition{"orders", 3};
  const std::string expected = "bad (INVALID_REQUEST), no error,   orders-3";
  EXPECT_EQ(std::format("{}, {}, {:>10}", error, Error(), partition), expected);
}

TEST(PublicTypes, HeadersInBracesOwnTheirText) {
  std::string text = "first";
  Record record{.headers = {{text, text}, {"null", std::nullopt}, {"empty", ""}}};
  record.headers.add("added", text);
  text = "later";
  ASSERT_EQ(record.headers.size(), 4U);
  const Header* headers = record.headers.data();
  EXPECT_EQ(headers[0].key, "first");
  EXPECT_EQ(asText(*headers[0].value), "first");
  EXPECT_FALSE(headers[1].value);
  EXPECT_TRUE(headers[2].value->empty());
  EXPECT_EQ(asText(*headers[3].value), "first");
}

TEST(PublicTypes, ARecordBorrowsOnlyViewsAndItsCopyOwnsEverything) {
  std::string text = "first";
  const std::vector<Header> headers{{text, asBytes(text)}};
  const Record record{.topic = std::string_view(text), .headers = headers};
  EXPECT_EQ(record.topic.data(), text.data());
  EXPECT_EQ(record.headers.data(), headers.data());

  const Record copy = record;
  const Record ofString{.topic = text};
  const Record ofTemporaries{.topic = text + std::string(200, 'x'), .headers = std::vector(headers)};
  text[0] = 'w';
  EXPECT_EQ(copy.topic, "first");
  EXPECT_EQ(copy.headers.begin()->key, "first");
  EXPECT_EQ(ofString.topic, "first");
  EXPECT_EQ(ofTemporaries.topic, "first" + std::string(200, 'x'));
  EXPECT_EQ(ofTemporaries.headers.begin()->key, "first");
}

TEST(PublicTypes, PrintWithTheStreamOperator) {
  const TopicPartition partition{"orders", 3};
  std::ostringstream out;
  out << TopicPartitions{partition, {"a", 0}} << ' ' << OffsetMap{{partition, {42, 1, "note"}}, {{"a", 0}, {7}}} << ' '
      << RecordMetadata{.topic = "orders", .partition = 3, .offset = 42} << ' ' << OffsetAndTimestamp{5, 1000};
  EXPECT_EQ(out.str(), "[orders-3, a-0] {a-0=7, orders-3=42 (epoch 1) 'note'} orders-3@42 5 at 1000 ms");
  EXPECT_EQ(testing::PrintToString(partition), "orders-3");
}

}  // namespace
}  // namespace klamm
