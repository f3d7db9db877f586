// Tests every decoder with false lengths and long lists. It must return a typed error, without crashing or allocating
// the claimed size.

#include <gtest/gtest.h>

#include <iostream>
#include <map>

#include "base/bytes.h"
#include "base/utf8.h"
#include "fuzz/hostile/claims.h"
#include "fuzz/hostile/long_array_filler.h"
#include "protocol/12_heartbeat.h"
#include "protocol/api_table.h"
#include "protocol/decode_limits.h"
#include "support/fixtures/every_field_filler.h"
#include "support/fixtures/random_message.h"
#include "support/process/allocations.h"

namespace klamm::hostile {
namespace {

using namespace protocol;
using klamm::test::MemoryWatch;
using protocol::test::AnyMessage;
using protocol::test::encodeAny;

/// Allowance beyond memoryAllowed() for the error text.
constexpr std::size_t kErrorTextBytes = 4096;

template <class Check>
void forEveryMessageAndVersion(Check check) {
  for (const MessageInfo* info : allMessages()) {
    for (std::int16_t version = info->versions.first; version <= info->versions.last; ++version) {
      SCOPED_TRACE(std::string(info->name) + " v" + std::to_string(version));
      check(*info, version);
      if (testing::Test::HasFatalFailure()) return;
    }
  }
}

[[nodiscard]] ErrorCode refusalOf(const MessageInfo& info) {
  return info.kind == MessageKind::Request ? ErrorCode::InvalidRequest : ErrorCode::MalformedResponse;
}

/// Copies the bytes into an exact-size allocation, so that a sanitizer detects a read past the end.
[[nodiscard]] Buffer exact(const std::vector<std::byte>& bytes) { return Buffer::copyOf(BytesView(bytes)); }

TEST(Decoder, RejectsEveryWrongLength) {
  std::size_t refused = 0;
  std::size_t worst = 0;
  forEveryMessageAndVersion([&](const MessageInfo& info, std::int16_t version) {
    AnyMessage message(info);
    EveryFieldFiller(version, info).fill({message.get().object, info.ops});
    const ConstMessage filled = std::as_const(message).get();
    const auto honest = encodeAny(filled, version);
    ASSERT_TRUE(honest) << honest.error().message();
    ASSERT_EQ(exact(encodeWith(filled, version)), *honest) << "the generator's output should match the encoder's";
    const std::vector<Length> lengths = lengthsOf(filled, version);
    for (std::size_t i = 0; i < lengths.size(); ++i) {
      for (const ClaimedLength& claim : liesAbout(lengths[i], i)) {
        const Buffer bytes = exact(encodeWith(filled, version, {.claim = claim}));
        AnyMessage into(info);
        const MemoryWatch watch;
        const auto read = decodeInto(into.get(), bytes, version);
        const std::size_t grown = watch.grown();
        ASSERT_FALSE(read) << lengths[i].path << " as " << claim.toString();
        ASSERT_EQ(read.error().code(), refusalOf(info)) << lengths[i].path << " as " << claim.toString();
        ASSERT_NE(read.error().context().find("field "), std::string::npos) << read.error().message();
        ASSERT_LE(grown, memoryAllowed(bytes.size()) + kErrorTextBytes)
            << lengths[i].path << " as " << claim.toString();
        worst = std::max(worst, grown);
        ++refused;
      }
    }
  });
  EXPECT_GT(refused, 20'000U);
  std::cout << refused << " lies refused; the most memory that one took: " << worst << " bytes\n";
}

void decodeLongLists(ElementSize elementSize, std::size_t elements, bool mustPass) {
  std::size_t lists = 0;
  std::map<bool, std::size_t> passed;
  double worst = 0;
  forEveryMessageAndVersion([&](const MessageInfo& info, std::int16_t version) {
    for (std::size_t target = 0;; ++target) {
      AnyMessage message(info);
      LongArrayFiller filler(version, target, elements, elementSize);
      filler.fill({message.get().object, info.ops});
      if (!filler.found()) break;
      const auto bytes = encodeAny(std::as_const(message).get(), version);
      ASSERT_TRUE(bytes) << bytes.error().message();
      AnyMessage into(info);
      const MemoryWatch watch;
      const auto read = decodeInto(into.get(), *bytes, version);
      const std::size_t grown = watch.grown();
      ASSERT_LE(grown, memoryAllowed(bytes->size()) + kErrorTextBytes) << "array " << target;
      if (!read) {
        ASSERT_FALSE(mustPass) << read.error().message();
        ASSERT_EQ(read.error().code(), refusalOf(info));
        ASSERT_NE(read.error().context().find("needs more memory than"), std::string::npos) << read.error().message();
      }
      worst = std::max(worst, static_cast<double>(grown) / static_cast<double>(bytes->size()));
      ++passed[read.has_value()];
      ++lists;
    }
  });
  EXPECT_GT(lists, 1000U);
  std::cout << lists << " lists of " << elements << " elements, " << passed[false] << " refused; at most " << worst
            << " times their bytes\n";
}

TEST(Decoder, BoundsTheMemoryOfListsOfTheSmallestElements) {
  decodeLongLists(ElementSize::Least, 5000, /*mustPass=*/false);
}
TEST(Decoder, TakesLongListsOfOrdinaryElements) { decodeLongLists(ElementSize::Plain, 1000, /*mustPass=*/true); }

TEST(Decoder, BoundsTheMemoryOfTaggedFields) {
  std::vector<std::byte> bytes;
  ByteWriter writer(bytes);
  for (const unsigned char value : {1, 0, 0, 0, 0, 1, 0})
    bytes.push_back(std::byte{value});  // group, generation, member, instance
  constexpr std::uint32_t kTags = 200'000;
  writer.writeVarint(kTags);
  for (std::uint32_t tag = 0; tag < kTags; ++tag) {
    writer.writeVarint(tag);
    writer.writeVarint(0);
  }
  const Buffer frame = exact(bytes);
  const MemoryWatch watch;
  const auto request = decode<HeartbeatRequest>(frame, /*version=*/4);
  ASSERT_FALSE(request);
  EXPECT_NE(request.error().context().find("needs more memory than"), std::string::npos) << request.error().message();
  EXPECT_LE(watch.grown(), memoryAllowed(frame.size()) + kErrorTextBytes);
}

TEST(Decoder, ReplacesDamagedTextAsJavaDoes) {
  HeartbeatRequest request;
  request.groupId = "gr\xFFp \xE2\x82 \xED\xA0\x80 ok";
  const auto bytes = encodeToBuffer(request, /*version=*/4);
  ASSERT_TRUE(bytes);
  const auto read = decode<HeartbeatRequest>(*bytes, /*version=*/4);
  ASSERT_TRUE(read) << read.error().message();
  EXPECT_EQ(read->groupId, "gr\xEF\xBF\xBDp \xEF\xBF\xBD \xEF\xBF\xBD ok");
  EXPECT_TRUE(isUtf8(read->groupId));
}

TEST(Decoder, BoundsTheMemoryOfDamagedTexts) {
  HeartbeatRequest request;
  request.groupId = std::string(32'767, '\xFF');
  const auto bytes = encodeToBuffer(request, /*version=*/4);
  ASSERT_TRUE(bytes);
  const MemoryWatch watch;
  const auto read = decode<HeartbeatRequest>(*bytes, /*version=*/4);
  ASSERT_TRUE(read) << read.error().message();
  EXPECT_EQ(read->groupId.size(), 3U * 32'767);
  EXPECT_LE(watch.grown(), memoryAllowed(bytes->size()) + kErrorTextBytes);
}

}  // namespace
}  // namespace klamm::hostile
