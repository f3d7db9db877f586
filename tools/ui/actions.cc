#include "ui/actions.h"

#include <algorithm>
#include <stdexcept>

#include "base/encoding.h"
#include "base/format.h"
#include "common/client_log.h"
#include "common/lists.h"
#include "schemas/registry_options.h"
#include "ui/request.h"
#include "ui/schema_actions.h"
#include "ui/writes.h"

namespace klamm::tools::ui {
namespace {

constexpr std::size_t kPreviewBytes = 4096;
constexpr std::size_t kPreviewHeaders = 20;
constexpr std::size_t kMaxHeaders = 1000;
constexpr std::size_t kMaxPageRecords = 500;
constexpr std::size_t kMaxDecodedBytes = 16 << 20;
/// The console may outlive a temporary registry, whose successor gives the same ids to other schemas.
constexpr std::chrono::seconds kDecoderLifetime{30};

/// Counts a running request, and refuses it if there are too many of its kind.
class Turn {
 public:
  Turn(std::atomic<int>& running, std::string_view kind) : running_(running) {
    if (++running_ <= Actions::kMaxOfOneKind) return;
    --running_;
    throw std::runtime_error(formatted("too many {} are running: try again", kind));
  }
  ~Turn() { --running_; }
  Turn(const Turn&) = delete;
  Turn& operator=(const Turn&) = delete;

 private:
  std::atomic<int>& running_;
};

/// A cursor is "PARTITION:OFFSET,...".
std::string cursorText(const inspect::Cursor& cursor) {
  std::string text;
  for (const auto& [partition, offset] : cursor) text += formatted("{}:{},", partition, offset);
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

Json runFault(const ConsoleOptions& options, const Json& request) {
  if (!options.own) throw std::invalid_argument("faults need a console from 'klamm cluster start --ui-port'");
  const auto output = options.own->runFaults(requiredText(request, "commands"));
  if (!output) throw std::invalid_argument(output.error().context());
  return {};
}

Json parseRequest(const std::string& body) {
  // A parsed value takes much more memory than its text.
  return Json::parse(body, [count = std::size_t{0}](int, Json::parse_event_t, Json&) mutable {
    ++count;
    if (count > 5 * kMaxHeaders) throw std::invalid_argument("the request has too many values");
    return true;
  });
}

}  // namespace

Actions::Actions(const ConsoleOptions& options, Collector& collector) : options_(options), collector_(collector) {
  (void)schemas::openRegistry(options.client);
}

std::optional<std::string> Actions::run(std::string_view name, const std::string& body) {
  try {
    const Json request = parseRequest(body);
    if (name == "search") return search(searchIn(request, options_.timeout), request.value("isWhole", false));
    if (name == "schema") return textOf(schemaJson(options_, requiredText(request, "id")));
    if (name == "latest-schemas") return textOf(latestSchemasJson(options_, requiredText(request, "topic")));
    if (name == "fault") return textOf(runFault(options_, request));
    const Turn turn(writes_, "writes");
    const auto result = runWrite(name, request, {options_, collector_.liveBrokers(), isStopped_});
    return result ? std::optional(textOf(*result)) : std::nullopt;
  } catch (const Json::exception& error) {
    throw std::invalid_argument(formatted("the request is malformed: {:.200}", error.what()));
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
  const Turn turn(searches_, "searches");
  const MutexLock lock(mutex_);
  // The client logs nothing, because the page shows what fails.
  if (!searcher_) searcher_.emplace(withWarnings(clientConfig(options_.client, ClientKind::Consumer), nullptr));
  search.decoder = decoder();
  inspect::Page page = searcher_->search(search);
  if (const std::string problem = decoder_ ? decoder_->takeProblem() : ""; !problem.empty())
    page.notes.push_back("Some of the searched records were not decoded: " + problem);
  return textOf(resultJson(page, PageDecoder(search.decoder, 2 * search.timeout), isWhole));
}

}  // namespace klamm::tools::ui
