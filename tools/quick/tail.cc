// klamm tail: prints the last records of topics, and follows them.

#include <klamm/admin.h>
#include <poll.h>

#include <algorithm>
#include <atomic>
#include <set>

#include "base/clock.h"
#include "base/format.h"
#include "common/arguments.h"
#include "common/client_log.h"
#include "common/duration_option.h"
#include "common/styled_text.h"
#include "common/terminal.h"
#include "inspect/topic_reader.h"
#include "quick/filter_options.h"
#include "quick/live_reader.h"
#include "quick/record_printer.h"
#include "quick/topic_check.h"
#include "quick/whole_writes.h"

namespace klamm::tools {
namespace {

constexpr std::chrono::seconds kTailTimeout{20};
/// How long -f waits after --until for records that are still on their way.
constexpr std::int64_t kLateMillis = 1000;

constexpr Option kTailOptions[] = {
    kQuickBootstrap,
    kQuickConfig,
    kQuickProperty,
    kTopicOption,
    {"records", Takes::Value, "N",
     "Print the last N records of each topic (default 10). With --from-beginning, --since or --offset, print its first "
     "N from there. -5 is short for -n 5.",
     'n'},
    {"follow", Takes::Nothing, "", "Keep printing new records until Ctrl-C.", 'f'},
    {"from-beginning", Takes::Nothing, "", "Start at the first record."},
    {"since", Takes::Value, "TIME",
     "Start this long ago (30s, 10m, 2h, 7d), at a date or time (2026-03-01, 2026-03-01T12:00:00+01:00; UTC by "
     "default), or at milliseconds since 1970."},
    {"until", Takes::Value, "TIME",
     "Print only records from before this time. Takes the same forms as --since. With -f, exit when that time has "
     "passed."},
    {"offset", Takes::Value, "OFFSET", "Start at this offset of each partition.", 'o'},
    {"partition", Takes::Value, "NUMBER", "Read only this partition.", 'p'},
    {"key", Takes::Value, "KEY", "Print only records with exactly this key.", 'k'},
    {"grep", Takes::Value, "PATTERN", "Print only records whose key, value or headers contain this RE2 pattern."},
    {"key-separator", Takes::Value, "TEXT", "Print each key, this text and the value, as in -K: or -K '\\t'.", 'K'},
    {"json", Takes::Nothing, "", "Print one JSON object per record, which klamm send --json can read."},
    {"format", Takes::Value, "FORMAT",
     "Print records as kcat -f does: %s value, %S its length, %R that length in 4 bytes, %k key, %K its length, %T "
     "timestamp, %h headers, %t topic, %p partition, %o offset, %%, \\n, \\r, \\t and \\xNN."},
    schemas::kRegistryOption,
    {"raw", Takes::Nothing, "", "Do not decode keys and values, even if there is a registry. Use it to copy records."},
    {"avro-json", Takes::Nothing, "",
     "Print Avro's own JSON encoding, in which a decimal is a string of bytes and a date is a number."},
    {"raw-keys", Takes::Nothing, "", "Decode only values. Use it for binary keys, which can seem to have a schema."},
    {"isolation-level", Takes::Value, "LEVEL",
     "read_committed (the default), or read_uncommitted to include open and aborted transactions."},
    {"timeout", Takes::Value, "DURATION", "Give up on a node or registry that is silent for this long (default 20s)."},
};

std::vector<std::string> tailTopics(const Arguments& arguments) {
  std::vector<std::string> topics;
  for (const auto* names : {&arguments.all("topic"), &arguments.words()}) {
    for (const std::string& name : *names) {
      if (arguments.has("follow") && name.find('%') != name.npos)
        throw UsageError("-f follows; for kcat's -f, use --format");
      if (std::ranges::count(topics, name) == 0) topics.push_back(name);
    }
  }
  if (topics.empty()) throw UsageError("Name a topic, as in: klamm tail orders");
  return topics;
}

/// The result has no topic.
inspect::Search tailSearch(const Arguments& arguments, const Config& config, schemas::Decoder* decoder) {
  const int starts = arguments.has("from-beginning") + arguments.has("since") + arguments.has("offset");
  if (starts > 1) throw UsageError("Use only one of --from-beginning, --since and --offset");
  if (arguments.text("offset") == "beginning") throw UsageError("--offset takes a number; use --from-beginning");
  for (const char* option : {"records", "offset"})
    if (arguments.int64(option).value_or(0) < 0)
      throw UsageError(formatted("--{} must be 0 or more; for the last N records, use -n N", option));
  inspect::Search search = filterOptions(arguments);
  search.isBackward = starts == 0;
  search.isReadCommitted = config.get(klamm::config::isolationLevel, ClientKind::Consumer) == "read_committed";
  search.maxRecords = static_cast<std::size_t>(arguments.int64("records").value_or(starts == 0 ? 10 : INT64_MAX));
  search.maxResultBytes = 64 << 20;
  search.maxScannedBytes = SIZE_MAX;
  search.timeout = durationOption(arguments, "timeout", kTailTimeout);
  search.decoder = decoder;
  return search;
}

std::string keyValueFormat(std::string_view separator) {
  std::string format = "%k";
  for (const char c : separator) format.append(c == '%' || c == '\\' ? 2 : 1, c);
  return format + "%s\n";
}

RecordLayout tailLayout(const Arguments& arguments, const std::vector<std::string>& topics) {
  if (arguments.has("json") + arguments.has("format") + arguments.has("key-separator") > 1)
    throw UsageError("Use only one of --json, --format and --key-separator");
  RecordLayout layout{.isTerminal = isTerminal(1), .hasColor = usesColor()};
  if (topics.size() > 1)
    for (const std::string& topic : topics) layout.topicWidth = std::max(layout.topicWidth, topic.size());
  if (arguments.has("format"))
    layout.format = arguments.required("format");
  else if (const auto separator = keySeparator(arguments))
    layout.format = keyValueFormat(*separator);
  else if (arguments.has("json"))
    layout.kind = RecordLayout::Kind::Json;
  else if (layout.isTerminal)
    layout.kind = RecordLayout::Kind::Columns;
  return layout;
}

/// Returns true if standard output is a pipe whose reader has exited.
bool isOutputClosed() {
  pollfd output{1, POLLOUT, 0};
  return ::poll(&output, 1, 0) > 0 && (output.revents & (POLLERR | POLLHUP)) != 0;
}

/// If retention overtakes a consumer, it continues at the start of the log, and only its log says so.
Config streamConfig(const Config& config, std::atomic<bool>& hasGap) {
  const auto log = [warn = config.logSink(), &hasGap](LogLevel level, std::string_view line) {
    if (line.starts_with("resetting a position")) {
      hasGap = true;
      reportError(formatted("records were deleted before tail could read them{}", line.substr(line.find(':'))));
    } else {
      warn(level, line);
    }
  };
  return withWarnings(Config{{"metadata.max.age.ms", 2000}, {"fetch.max.bytes", 4 << 20}}.merge(config), log);
}

std::unique_ptr<schemas::Decoder> tailDecoder(const Arguments& arguments, const schemas::Registry& registry) {
  const bool isAvroJson = arguments.has("avro-json");
  if (isAvroJson && !registry) throw UsageError("--avro-json needs a registry, and cannot be used with --raw");
  if (!registry) return nullptr;
  using formats::AvroStyle;
  return std::make_unique<schemas::Decoder>(registry, isAvroJson ? AvroStyle::Standard : AvroStyle::Readable);
}

/// How far one topic has been read. Threading: value type.
struct TailedTopic {
  inspect::Search search;
  std::int32_t partitions = 0;
  std::size_t remaining = search.isBackward ? SIZE_MAX : search.maxRecords;
  inspect::ReadPlan plan = {};
  inspect::Cursor start = {};  ///< where -f begins
  std::string id = {};         ///< empty unless -f has to notice that the topic was recreated
  inspect::Search rest = {};   ///< the records that -f has not read yet
};

/// Prints the topics one after another, and then follows all of them. Threading: one thread.
class Tail {
 public:
  Tail(const Arguments& arguments, const Config& config, const schemas::Registry& registry)
      : decoder_(tailDecoder(arguments, registry)),
        mayHint_(!registry && !arguments.has("raw") && isTerminal(1)),
        names_(tailTopics(arguments)),
        search_(tailSearch(arguments, config, decoder_.get())),
        filter_(search_),
        printer_(tailLayout(arguments, names_)),
        streamConfig_(streamConfig(config, hasGap_)),
        streams_(streamConfig_),
        pages_(inspect::pagingConfig(config)) {
    const bool usesKeys = printer_.printsKeys() || search_.key || !search_.text.empty();
    if (decoder_ && (arguments.has("raw-keys") || !usesKeys)) decoder_->leaveKeysRaw();
  }

  int run(const Arguments& arguments, const PropertyMap& properties) {
    const std::int64_t startedAt = systemClock().wallMillis();
    const bool follows = arguments.has("follow") && !isOver(startedAt);
    // Printing the last records can block for any time, and `start` means nothing in a recreated topic.
    std::optional<Admin> admin;
    std::vector<TailedTopic> topics;
    for (const std::string& name : names_) {
      topics.push_back(planTopic(name, properties, arguments.int64("offset")));
      if (!follows || !search_.isBackward) continue;
      if (!admin) admin.emplace(configWithTimeout(properties, ClientKind::Admin, search_.timeout));
      topics.back().id = topicId(*admin, name);
    }
    for (TailedTopic& topic : topics) {
      if (search_.isBackward)
        printLast(topic);
      else if (!follows)
        stream(topic);
      flush();
      if (output_.failed()) return 0;
      reportGaps(topic);
    }
    for (TailedTopic& topic : topics)
      if (!topic.id.empty() && topicId(*admin, topic.search.topic) != topic.id)
        for (auto& [partition, offset] : topic.start) offset = 0;
    admin.reset();
    if (follows) follow(topics, startedAt);
    if (!follows && !hasPrinted_ && !hasGap_ && isTerminal(1)) say("No records found.");
    return hasGap_ ? 1 : 0;
  }

  void flush() {
    hasPrinted_ = hasPrinted_ || printer_.size() > 0;
    writeWhole(output_, printer_.take());
    for (const std::string& note : std::exchange(notes_, {})) say(note);
  }

 private:
  static constexpr std::size_t kMaxSorted = 100'000;
  static constexpr std::size_t kMaxWarnings = 5;
  static constexpr std::size_t kFlushBytes = 64 << 10;
  static constexpr std::size_t kFlushRecords = 4096;  ///< so that a rare match does not wait for the end of the topic

  [[nodiscard]] bool wantsMore(const TailedTopic& topic) const { return topic.remaining > 0 && !output_.failed(); }
  [[nodiscard]] bool isOver(std::int64_t now) const { return search_.until && now - kLateMillis >= *search_.until; }

  /// Puts the topic before a note if there are several.
  [[nodiscard]] std::string about(std::string_view topic, const std::string& note) const {
    return names_.size() > 1 ? formatted("{}: {}", topic, note) : note;
  }

  TailedTopic planTopic(const std::string& name, const PropertyMap& properties, std::optional<std::int64_t> offset) {
    const TopicCheck check = checkTopic(properties, name, search_.timeout);
    if (check.partitions == 0)
      throw std::runtime_error(formatted("topic '{}' does not exist{}", name, check.suggestion));
    TailedTopic topic{.search = search_, .partitions = check.partitions};
    topic.search.topic = name;
    printer_.setPartitionCount(name, topic.partitions);
    if (offset)
      for (std::int32_t partition = 0; partition < topic.partitions; ++partition)
        topic.search.from[partition] = *offset;
    topic.plan = (search_.isBackward ? pages_ : streams_).plan(topic.search, {search_.timeout});
    for (const auto& [partition, range] : topic.plan.ranges) {
      topic.start[partition] = search_.isBackward ? range.end : range.begin;
      if (topic.search.from.contains(partition) && range.begin > offset)
        say(about(name, formatted("Partition {} starts at offset {}; earlier records were deleted.", partition,
                                  range.begin)));
    }
    return topic;
  }

  template <class Record>
  void add(const Record& record) {
    printer_.add(record);
    if (!mayHint_ || !schemas::RawField::of(record, SerializationRole::Value).looksFramed()) return;
    mayHint_ = false;
    notes_.emplace_back("These values seem to have a schema. To see them as JSON, add --registry URL.");
  }

  template <class Record>
  schemas::DecodedRecord decode(const Record& record) {
    schemas::DecodedRecord decoded = decoder_->decodeRecord(record);
    for (const auto* field : {&decoded.key, &decoded.value}) {
      const bool isKey = field == &decoded.key;
      const char* const role = isKey ? "key" : "value";
      if (!field->warning.empty() && ambiguities_.size() < kMaxWarnings && !ambiguities_.contains(field->warning)) {
        ambiguities_.insert(field->warning);
        notes_.push_back(about(record.topic, formatted("warning: the {} at {}:{} is ambiguous: {}", role,
                                                       record.partition, record.offset, field->warning)));
      }
      if (field->problem.empty() || warnings_ == kMaxWarnings) continue;
      ++warnings_;
      std::string note = formatted("warning: the {} at {}:{} is not decoded: {}", role, record.partition, record.offset,
                                   field->problem);
      if (isKey) note += "; if keys have no schema, add --raw-keys";
      if (warnings_ == kMaxWarnings) note += " (further such warnings are hidden)";
      notes_.push_back(about(record.topic, note));
    }
    return decoded;
  }

  void takeDecoded(TailedTopic& topic, const inspect::RecordView& record) {
    const schemas::DecodedRecord decoded = decode(record);
    if (!filter_.matches(record, decoded)) return;
    printer_.add(record, decoded);
    --topic.remaining;
  }

  bool take(TailedTopic& topic, const inspect::RecordView& record) {
    if (decoder_) {
      takeDecoded(topic, record);
    } else if (filter_.matches(record)) {
      add(record);
      --topic.remaining;
    }
    const bool isFull = printer_.size() >= kFlushBytes;
    if (!isFull) ++scanned_;
    if (isFull || scanned_ % kFlushRecords == 0) flush();
    return wantsMore(topic);
  }

  bool takeLive(TailedTopic& topic, const inspect::RecordView& record, std::int32_t partitions) {
    if (std::exchange(topic.partitions, partitions) != partitions)
      printer_.setPartitionCount(topic.search.topic, partitions);
    if (search_.until) topic.rest.from[record.partition] = record.offset + 1;
    return take(topic, record);
  }

  void stream(TailedTopic& topic) {
    if (!wantsMore(topic)) return;
    streams_.readAll(topic.search, topic.plan, {search_.timeout},
                     [&](const auto& record) { return take(topic, record); });
  }

  /// Returns an empty string if the topic is missing, or if the cluster has no topic ids.
  std::string topicId(Admin& admin, const std::string& name) const {
    try {
      return admin.describeTopics({name}, {.timeout = search_.timeout}).values.at(name).get().topicId;
    } catch (const UnknownTopicOrPartitionException&) {
      return {};
    }
  }

  void reportGaps(const TailedTopic& topic) {
    if (!topic.plan.failures.empty()) hasGap_ = true;
    for (const std::string& note : topic.plan.failureNotes()) reportError(about(topic.search.topic, note));
    for (const std::string& note : topic.plan.transactionNotes()) say(about(topic.search.topic, note));
    if (!topic.plan.unstable.empty()) say("To read past it, add --isolation-level read_uncommitted.");
  }

  void follow(std::vector<TailedTopic>& topics, std::int64_t startedAt) {
    {
      LiveReader liveReader(streamConfig_, search_.isReadCommitted, startedAt);
      for (TailedTopic& topic : topics) {
        topic.rest = topic.search;
        if (search_.isBackward) {
          topic.rest.isBackward = false;
          topic.rest.from = topic.start;
          topic.rest.since = startedAt;
        }
        if (wantsMore(topic))
          liveReader.add(topic.search, topic.start, topic.partitions, [&](const auto& record) {
            return takeLive(topic, record, liveReader.partitionsOf(topic.search.topic));
          });
      }
      while (!isOver(systemClock().wallMillis())) {
        if (!liveReader.hasTopics() || output_.failed() || isOutputClosed()) return;
        if (decoder_) decoder_->expectNewRecords();
        liveReader.poll();
        flush();
      }
    }
    // The live reader may still lag when the time has passed.
    for (TailedTopic& topic : topics) {
      if (!wantsMore(topic)) continue;
      topic.plan = streams_.plan(topic.rest, {search_.timeout});
      if (decoder_) decoder_->expectNewRecords();
      stream(topic);
      flush();
      reportGaps(topic);
    }
  }

  /// If the records do not fit on one page, the pages only find where they begin.
  void printLast(TailedTopic& topic) {
    inspect::ReadPlan& plan = topic.plan;
    inspect::Search search = topic.search;
    inspect::Page page;
    std::size_t found = 0;
    const auto isEmpty = [](const auto& entry) { return entry.second.begin == entry.second.end; };
    while (found < search_.maxRecords && !std::ranges::all_of(plan.ranges, isEmpty)) {
      search.maxRecords = std::min(search_.maxRecords - found, kMaxSorted);
      page = pages_.readPage(search, filter_, plan, {search_.timeout});
      found += page.records.size();
    }
    if (const std::string problem = decoder_ ? decoder_->takeProblem() : ""; !problem.empty())
      notes_.push_back(about(search.topic, "warning: some of the searched records were not decoded: " + problem));
    if (found > page.records.size() ||
        std::ranges::any_of(page.records, [](auto& record) { return record.omittedHeaders > 0; })) {
      for (auto& [partition, range] : plan.ranges) range = {range.end, topic.start.at(partition)};
      stream(topic);
      return;
    }
    for (const auto& record : page.records) printer_.widenColumnsFor(record, decoder_.get());
    while (!page.records.empty()) {
      const inspect::FoundRecord& record = page.records.back();
      if (decoder_)
        printer_.add(record, decode(record));
      else
        add(record);
      if (printer_.size() >= kFlushBytes) flush();
      page.records.pop_back();
    }
  }

  const std::unique_ptr<schemas::Decoder> decoder_;
  bool mayHint_;
  std::vector<std::string> notes_;  ///< for standard error, after the records that they are about
  std::size_t warnings_ = 0;
  std::set<std::string> ambiguities_;
  const std::vector<std::string> names_;
  const inspect::Search search_;  ///< what all topics have in common
  const inspect::RecordFilter filter_;
  RecordPrinter printer_;
  std::atomic<bool> hasGap_ = false;
  const Config streamConfig_;
  inspect::TopicReader streams_;
  inspect::TopicReader pages_;
  Output output_;
  std::size_t scanned_ = 0;
  bool hasPrinted_ = false;
};

int runTail(const Arguments& arguments) {
  PropertyMap properties = quickProperties(arguments, "klamm-tail");
  mergeOption(properties, arguments, "isolation-level", "isolation.level", "read_committed");
  schemas::mergeRegistry(properties, arguments);
  const Millis timeout = durationOption(arguments, "timeout", kTailTimeout);
  schemas::defaultRegistryTimeout(properties, timeout);
  Tail tail(arguments, configWithTimeout(properties, ClientKind::Consumer, timeout),
            arguments.has("raw") ? nullptr : schemas::openRegistry(properties));
  try {
    return tail.run(arguments, properties);
  } catch (const KafkaException&) {
    tail.flush();  // the records before a corrupt batch or the registry's failure
    throw;
  }
}

}  // namespace

extern const Command kTailCommand = {
    .summary = "Prints the last records of each topic. Joins no group and creates no topic.",
    .usage = "TOPIC... [-N | -n N] [-f] [options]",
    .examples =
        "  klamm tail orders -20 -f\n"
        "  klamm tail orders payments -f\n"
        "  klamm tail orders -K:\n"
        "  klamm tail orders --since 2h --until 1h\n"
        "  klamm tail orders --since 10m --key k1 --json | jq .value\n"
        "  klamm tail orders -p 2 --offset 4711 -n 1 --format '%p:%o %k %s\\n'\n"
        "  klamm tail orders --registry http://localhost:8081 --grep tea\n"
        "  klamm tail orders --key k1 --raw --json | klamm send orders-test --json\n",
    .options = kTailOptions,
    .takesWords = true,
    .countOption = "records",
    .run = runTail};

}  // namespace klamm::tools
