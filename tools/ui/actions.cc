#include "ui/actions.h"

#include <fmt/format.h>
#include <klamm/admin.h>
#include <klamm/producer.h>

#include <algorithm>
#include <limits>
#include <stdexcept>

#include "base/encoding.h"
#include "base/text.h"
#include "common/client_log.h"
#include "common/lists.h"
#include "schemas/encoder.h"
#include "ui/json.h"
#include "ui/schema_actions.h"

namespace klamm::tools::ui {
namespace {

/// Fewer than the server has threads, so that searches cannot hold up the pages.
constexpr int kMaxSearches = 4;
constexpr std::size_t kPreviewBytes = 4096;
constexpr std::size_t kPreviewHeaders = 20;
constexpr std::size_t kMaxHeaders = 1000;
constexpr std::size_t kMaxPageRecords = 500;
constexpr std::size_t kMaxDecodedBytes = 16 << 20;
/// The console may outlive a temporary registry, whose successor gives the same ids to other schemas.
constexpr std::chrono::seconds kDecoderLifetime{30};
constexpr const char* kWriteTimeoutMs = "5000";

/// The client logs nothing, because the page shows what fails.
Config quietConfig(PropertyMap properties, ClientKind kind) {
  Config config = clientConfig(std::move(properties), kind);
  config = withWarnings(config, nullptr);
  return config;
}

std::optional<std::string> maybeText(const Json& request, const char* name) {
  const auto found = request.find(name);
  return found == request.end() || found->is_null() ? std::nullopt : std::optional(found->get<std::string>());
}

std::string requiredText(const Json& request, const char* name) { return request.at(name).get<std::string>(); }

template <class T>
T numberIn(std::string_view text, std::string_view name) {
  const auto number = parseDecimal<std::uint64_t>(text);
  if (!number || !std::in_range<T>(*number))
    throw std::invalid_argument(fmt::format("{} must be an integer from 0 to {}", name, std::numeric_limits<T>::max()));
  return static_cast<T>(*number);
}

/// Numbers arrive as strings. An empty one comes from a field that the user left blank.
template <class T>
std::optional<T> maybeNumber(const Json& request, const char* name) {
  const std::string text = maybeText(request, name).value_or("");
  return text.empty() ? std::nullopt : std::optional(numberIn<T>(text, name));
}

// Searching.

/// A cursor is "PARTITION:OFFSET,...".
std::string cursorText(const inspect::Cursor& cursor) {
  std::string text;
  for (const auto& [partition, offset] : cursor) text += fmt::format("{}:{},", partition, offset);
  return text;
}

inspect::Cursor cursorIn(const std::string& text) {
  inspect::Cursor cursor;
  for (const std::string& entry : splitList(text)) {
    const std::size_t colon = entry.find(':');
    cursor[numberIn<std::int32_t>(entry.substr(0, colon), "partition")] =
        numberIn<std::int64_t>(colon == std::string::npos ? "" : entry.substr(colon + 1), "offset");
  }
  return cursor;
}

inspect::Search searchIn(const Json& request, Millis nodeTimeout) {
  inspect::Search search;
  search.topic = requiredText(request, "topic");
  search.partition = maybeNumber<std::int32_t>(request, "partition");
  search.isBackward = request.value("isBackward", true);
  search.from = cursorIn(maybeText(request, "from").value_or(""));
  search.since = maybeNumber<std::int64_t>(request, "since");
  search.isReadCommitted = request.value("isReadCommitted", true);
  search.key = maybeText(request, "key");
  search.text = maybeText(request, "text").value_or("");
  search.isPattern = request.value("isPattern", false);
  const auto limit = maybeNumber<std::size_t>(request, "limit").value_or(search.maxRecords);
  search.maxRecords = request.value("isWhole", false) ? 1 : std::clamp<std::size_t>(limit, 1, kMaxPageRecords);
  search.timeout = std::max(search.timeout, 2 * nodeTimeout);
  return search;
}

/// The browser gets bytes, so nothing is lost before the user chooses text, JSON or hex.
Json recordJson(const inspect::FoundRecord& record, PageDecoder& decoder, bool isWhole) {
  bool isCut = false;
  const auto field = [&](const inspect::FoundRecord::Field& bytes) -> Json {
    if (!bytes) return nullptr;
    const std::string_view shown = std::string_view(*bytes).substr(0, isWhole ? bytes->size() : kPreviewBytes);
    isCut |= shown.size() < bytes->size();
    return {{"size", bytes->size()}, {"base64", toBase64(shown)}};
  };
  Json json = {{"partition", record.partition},
               {"offset", exact(record.offset)},
               {"timestamp", exact(record.timestamp)},
               {"headerCount", record.headers.size() + record.omittedHeaders},
               {"headers", Json::array()}};
  json["key"] = field(record.key);
  json["value"] = field(record.value);
  for (const SerializationRole role : {SerializationRole::Key, SerializationRole::Value}) {
    Json& shown = json[role == SerializationRole::Key ? "key" : "value"];
    if (const auto text = decoder.decode(record, role, shown)) shown["decoded"] = field(text);
    isCut |= shown.contains("problem");  // opening the record tries again
  }
  const std::size_t headers = std::min(record.headers.size(), isWhole ? kMaxHeaders : kPreviewHeaders);
  for (std::size_t i = 0; i < headers; ++i)
    json["headers"].push_back({{"key", field(record.headers[i].first)}, {"value", field(record.headers[i].second)}});
  json["isCut"] = isCut || headers < record.headers.size();
  return json;
}

Json resultJson(const inspect::Page& page, PageDecoder decoder, bool isWhole) {
  Json json = {{"first", cursorText(page.first)}, {"next", cursorText(page.next)}, {"isComplete", page.isComplete},
               {"scanned", page.scannedRecords},  {"notes", page.notes},           {"records", Json::array()}};
  for (const auto& record : page.records) json["records"].push_back(recordJson(record, decoder, isWhole));
  return json;
}

// Writing. It is rare, so each request has its own client.

Admin adminFor(const ConsoleOptions& options) {
  PropertyMap properties = options.client;
  properties["default.api.timeout.ms"] = kWriteTimeoutMs;
  properties["request.timeout.ms"] = kWriteTimeoutMs;
  return Admin(quietConfig(std::move(properties), ClientKind::Admin));
}

/// The form names the id that it has shown, which may no longer be the latest.
schemas::FieldEncoding encodingIn(const Json& request, const char* schema, const char* message) {
  const auto id = maybeNumber<std::int32_t>(request, schema);
  if (!id) return {};
  return {schemas::SchemaChoice{.id = id, .message = maybeText(request, message).value_or("")}};
}

Json sendRecord(const ConsoleOptions& options, const Json& request) {
  const std::string topic = requiredText(request, "topic");
  const auto partition = maybeNumber<std::int32_t>(request, "partition");
  // A producer would create a missing topic, and wait for a missing partition.
  const auto partitions = std::ssize(adminFor(options).describeTopics({topic}).values.at(topic).get().partitions);
  if (partition >= partitions) throw std::invalid_argument(fmt::format("partition must be 0 to {}", partitions - 1));
  std::vector<Header> headers;
  for (const Json& header : request.at("headers"))
    headers.push_back(
        {header.at(0).get_ref<const std::string&>(), asBytes(header.at(1).get_ref<const std::string&>())});
  const auto key = maybeText(request, "key");
  const auto value = maybeText(request, "value");
  schemas::Encoder::Record record{
      .topic = topic, .partition = partition, .key = key, .value = value, .headers = headers};
  const auto keyEncoding = encodingIn(request, "keySchema", "keyMessage");
  const auto valueEncoding = encodingIn(request, "valueSchema", "valueMessage");
  std::optional<schemas::Encoder> encoder;
  if (keyEncoding.schema || valueEncoding.schema) {
    encoder.emplace(registryProperties(options), topic, keyEncoding, valueEncoding);
    encoder->encode(record);
  }
  PropertyMap properties = options.client;
  properties.erase("transactional.id");
  properties["acks"] = "all";
  properties["linger.ms"] = "0";
  properties["max.block.ms"] = kWriteTimeoutMs;
  properties["delivery.timeout.ms"] = kWriteTimeoutMs;
  properties["request.timeout.ms"] = kWriteTimeoutMs;
  Producer<std::string_view, std::string_view> producer(quietConfig(std::move(properties), ClientKind::Producer));
  const RecordMetadata stored = producer.send(record).get();
  return {{"partition", stored.partition}, {"offset", exact(stored.offset)}};
}

Json createTopic(const ConsoleOptions& options, const Json& request) {
  const NewTopic topic{requiredText(request, "topic"), maybeNumber<std::int32_t>(request, "partitions").value_or(-1),
                       maybeNumber<std::int16_t>(request, "replicas").value_or(-1)};
  adminFor(options).createTopics({topic}).all.get();
  return {};
}

/// Prefers the id, so that an old page cannot delete a new topic with the same name.
Json deleteTopic(const ConsoleOptions& options, const Json& request) {
  const std::string id = maybeText(request, "id").value_or("");
  Admin admin = adminFor(options);
  if (id.empty())
    admin.deleteTopics({requiredText(request, "topic")}).all.get();
  else
    admin.deleteTopicsById({id}).all.get();
  return {};
}

Json resetGroup(const ConsoleOptions& options, const Json& request) {
  const std::string group = requiredText(request, "group");
  const std::string to = requiredText(request, "to");
  if (to != "earliest" && to != "latest") throw std::invalid_argument("to must be earliest or latest");
  Admin admin = adminFor(options);
  const bool isShareGroup = request.value("type", "") == "Share";
  const TopicPartitions partitions =
      isShareGroup ? keyList(admin.listShareGroupOffsets({{group, std::nullopt}}).values.at(group).get())
                   : keyList(admin.listConsumerGroupOffsets({{group, std::nullopt}}).values.at(group).get());
  if (partitions.empty()) throw std::invalid_argument("the group has no committed offsets");
  std::map<TopicPartition, OffsetSpec> wanted;
  for (const TopicPartition& partition : partitions)
    wanted[partition] = to == "latest" ? OffsetSpec::latest() : OffsetSpec::earliest();
  OffsetMap commits;
  std::map<TopicPartition, std::int64_t> starts;
  for (const auto& [partition, listed] : admin.listOffsets(std::move(wanted)).values) {
    const std::int64_t offset = listed.get().offset;
    starts[partition] = offset;
    commits[partition].offset = offset;
  }
  try {
    if (isShareGroup)
      admin.alterShareGroupOffsets(group, starts).all.get();
    else
      admin.alterConsumerGroupOffsets(group, commits).all.get();
  } catch (const KafkaException& error) {
    if (error.error().code() != (isShareGroup ? ErrorCode::NonEmptyGroup : ErrorCode::UnknownMemberId)) throw;
    throw std::invalid_argument("the group has members: stop them first");
  }
  return {};
}

Json deleteGroup(const ConsoleOptions& options, const Json& request) {
  adminFor(options).deleteConsumerGroups({requiredText(request, "group")}).all.get();
  return {};
}

Json runFault(const ConsoleOptions& options, const Json& request) {
  if (!options.own) throw std::invalid_argument("faults need a console from 'klamm cluster start --ui-port'");
  const auto output = options.own->runFaults(requiredText(request, "commands"));
  if (!output) throw std::invalid_argument(output.error().context());
  return {};
}

constexpr std::pair<std::string_view, Json (*)(const ConsoleOptions&, const Json&)> kWrites[] = {
    {"send", sendRecord},        {"create-topic", createTopic}, {"delete-topic", deleteTopic},
    {"reset-group", resetGroup}, {"delete-group", deleteGroup}, {"fault", runFault}};

Json parseRequest(const std::string& body) {
  // A parsed value takes much more memory than its text.
  return Json::parse(body, [count = std::size_t{0}](int, Json::parse_event_t, Json&) mutable {
    ++count;
    if (count > 5 * kMaxHeaders) throw std::invalid_argument("the request has too many values");
    return true;
  });
}

}  // namespace

Actions::Actions(const ConsoleOptions& options) : options_(options) { (void)schemas::openRegistry(options.client); }

std::optional<std::string> Actions::run(std::string_view name, const std::string& body) {
  try {
    const Json request = parseRequest(body);
    if (name == "search") return search(searchIn(request, options_.timeout), request.value("isWhole", false));
    if (name == "schema") return textOf(schemaJson(options_, requiredText(request, "id")));
    if (name == "latest-schemas") return textOf(latestSchemasJson(options_, requiredText(request, "topic")));
    for (const auto& [known, write] : kWrites)
      if (name == known) return textOf(write(options_, request));
    return std::nullopt;
  } catch (const Json::exception& error) {
    throw std::invalid_argument(fmt::format("the request is malformed: {:.200}", error.what()));
  }
}

schemas::Decoder* Actions::decoder() {
  if (!options_.client.contains(schemas::kRegistryUrl)) return nullptr;
  if (const TimePoint now = systemClock().now(); !decoder_ || now >= renewDecoderAt_) {
    decoder_.emplace(schemas::openRegistry(registryProperties(options_)), formats::AvroStyle::Readable,
                     kMaxDecodedBytes);
    renewDecoderAt_ = now + kDecoderLifetime;
  }
  decoder_->expectNewRecords();
  (void)decoder_->takeProblem();
  return &*decoder_;
}

std::string Actions::search(inspect::Search search, bool isWhole) {
  const int running = ++searches_;
  struct DecrementOnExit {
    std::atomic<int>& count;
    ~DecrementOnExit() { --count; }
  };
  const DecrementOnExit decrement{searches_};
  if (running > kMaxSearches) throw std::runtime_error("too many searches are running: try again");
  const MutexLock lock(mutex_);
  if (!searcher_) searcher_.emplace(quietConfig(options_.client, ClientKind::Consumer));
  search.decoder = decoder();
  inspect::Page page = searcher_->search(search);
  if (const std::string problem = decoder_ ? decoder_->takeProblem() : ""; !problem.empty())
    page.notes.push_back("Some of the searched records were not decoded: " + problem);
  return textOf(resultJson(page, PageDecoder(search.decoder, 2 * search.timeout), isWhole));
}

}  // namespace klamm::tools::ui
