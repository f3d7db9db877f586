// klamm send: sends its arguments, files or the lines of standard input to a topic.

#include <klamm/producer.h>

#include <algorithm>
#include <atomic>
#include <mutex>

#include "base/format.h"
#include "base/read_file.h"
#include "base/read_text.h"
#include "base/text.h"
#include "common/duration_option.h"
#include "common/line_reader.h"
#include "common/terminal.h"
#include "common/tools.h"
#include "json/json_text.h"
#include "quick/record_json.h"
#include "quick/send_topic.h"
#include "schemas/encoder.h"

namespace klamm::tools {
namespace {

constexpr Option kSendOptions[] = {
    kQuickBootstrap,
    kQuickConfig,
    kQuickProperty,
    kTopicOption,
    {"file", Takes::Value, "FILE", "Send the whole file as the value of one record. May be repeated."},
    {"key", Takes::Value, "KEY", "The key of every record.", 'k'},
    {"key-separator", Takes::Value, "TEXT",
     "Split each input into a key and a value where this text first occurs, as in -K: or -K '\\t'.", 'K'},
    {"header", Takes::Value, "NAME=VALUE",
     "Add a header to every record; NAME alone has a null value. May be repeated.", 'H'},
    {"partition", Takes::Value, "NUMBER", "Send every record to this partition.", 'p'},
    {"null", Takes::Nothing, "", "Send empty values as null, which deletes a key in a compacted topic.", 'Z'},
    {"json", Takes::Nothing, "", "Read records as klamm tail --json prints them, and print the report as JSON."},
    {"repartition", Takes::Nothing, "", "With --json, choose partitions by key instead of keeping them."},
    {"allow-deletion", Takes::Nothing, "", "With --json, send even records that are older than the topic's retention."},
    schemas::kRegistryOption,
    {"schema", Takes::Value, "FILE|ID|latest",
     "Take values as JSON, and encode them with this schema. A file is registered first. The serializers' keys apply, "
     "such as -X value.schema.id.serializer=header."},
    {"schema-type", Takes::Value, "TYPE", "avro, protobuf or json, unless the file ends in .avsc, .proto or .json."},
    {"message", Takes::Value, "NAME",
     "The Protobuf message (default: that of a --json line, or the first), or the name for a subject strategy."},
    {"reference", Takes::Value, "NAME=SUBJECT",
     "A registered schema that the file uses; add :VERSION for an older one. May be repeated."},
    {"key-schema", Takes::Value, "FILE|ID|latest", "Like --schema, for keys."},
    {"key-schema-type", Takes::Value, "TYPE", "Like --schema-type, for keys."},
    {"key-message", Takes::Value, "NAME", "Like --message, for keys."},
    {"key-reference", Takes::Value, "NAME=SUBJECT", "Like --reference, for keys."},
    {"avro-json", Takes::Nothing, "",
     "Take Avro's own JSON encoding, in which a decimal is a string of bytes and a date is a number."},
    {"raw", Takes::Nothing, "", "Allow keys and values without a schema, even if the registry has one for the topic."},
    {"timeout", Takes::Value, "DURATION", "Wait this long for an acknowledgement, or for the registry (default 30s)."},
};

SchemaType schemaTypeOption(const Arguments& arguments, const std::string& option, const std::string& path) {
  const auto name = arguments.text(option);
  if (const auto type = schemas::schemaTypeOfFile(path); type && !name) return *type;
  if (!name) throw UsageError(formatted("{} does not end in .avsc, .proto or .json: add --{}", path, option));
  for (const SchemaType type : {SchemaType::Avro, SchemaType::Protobuf, SchemaType::Json})
    if (lowerCase(serdes::schemaTypeName(type)) == lowerCase(*name)) return type;
  throw UsageError(formatted("--{} must be avro, protobuf or json", option));
}

SchemaReference parseReference(const std::string& name, const std::string& target) {
  if (name.empty() || target.empty()) throw UsageError("Write a reference as NAME=SUBJECT or NAME=SUBJECT:VERSION");
  const std::size_t colon = target.rfind(':');
  const auto version = colon == target.npos ? std::nullopt : parseDecimal<std::int32_t>(target.substr(colon + 1));
  return {name, version ? target.substr(0, colon) : target, version.value_or(-1)};
}

/// Reads --schema and its companions, or with the prefix "key-" those for keys. Throws UsageError or ToolError.
schemas::FieldEncoding sendEncoding(const Arguments& arguments, const std::string& prefix) {
  const auto given = arguments.text(prefix + "schema");
  schemas::SchemaChoice choice{.id = parseDecimal<std::int32_t>(given.value_or("")),
                               .message = arguments.textOr(prefix + "message", "")};
  if (arguments.has("avro-json")) choice.style = formats::AvroStyle::Standard;
  const bool isFile = given && !choice.id && given != "latest";
  for (const char* option : {"schema-type", "reference"})
    if (!isFile && arguments.has(prefix + option))
      throw UsageError(formatted("--{0}{1} needs --{0}schema FILE", prefix, option));
  if (!given) {
    if (!choice.message.empty()) throw UsageError(formatted("--{0}message needs --{0}schema", prefix));
    if (arguments.has("raw")) return {};
    return {.advice = formatted("add --{}schema latest to encode it, or --raw to send it unchanged", prefix)};
  }
  if (isFile) {
    choice.own = Schema{schemaTypeOption(arguments, prefix + "schema-type", *given), readTextFile(*given)};
    for (const auto& [name, target] : parsePairs(arguments.all(prefix + "reference")))
      choice.own->references.push_back(parseReference(name, target));
  }
  return {choice};
}

using SendProducer = Producer<std::string_view, std::string_view>;
constexpr std::size_t kMaxSendBytes = 64 << 20;

/// Turns inputs into records, as the options say. Threading: one thread, except for cancel().
class SendParser {
 public:
  /// `arguments` must outlive the parser. Throws UsageError.
  explicit SendParser(const Arguments& arguments)
      : keyEncoding_(sendEncoding(arguments, "key-")),
        valueEncoding_(sendEncoding(arguments, "")),
        key_(arguments.text("key")),
        separator_(keySeparator(arguments)),
        partition_(arguments.int32("partition")),
        encoded_{.key = keyEncoding_.schema.has_value(),
                 .value = valueEncoding_.schema.has_value(),
                 .isAvroJson = arguments.has("avro-json")},
        isJson_(arguments.has("json")),
        sendsNull_(arguments.has("null")),
        repartitions_(arguments.has("repartition")),
        allowsDeletion_(arguments.has("allow-deletion")) {
    if (separator_ && (key_ || isJson_)) throw UsageError("--key-separator cannot be used with --key or --json");
    if (keyEncoding_.schema && !key_ && !separator_ && !isJson_)
      throw UsageError("--key-schema needs --key, --key-separator or --json");
    if (encoded_.isAvroJson && !hasSchema()) throw UsageError("--avro-json needs --schema or --key-schema");
    if (partition_.value_or(0) < 0) throw UsageError("--partition must be 0 or more");
    if (repartitions_ && (!isJson_ || partition_)) throw UsageError("--repartition needs --json, and no --partition");
    if (allowsDeletion_ && !isJson_) throw UsageError("--allow-deletion needs --json");
    for (const std::string_view header : arguments.all("header")) {
      const std::size_t equals = header.find('=');
      addedHeaders_.push_back({header.substr(0, equals)});
      if (equals != std::string_view::npos) addedHeaders_.back().value = asBytes(header.substr(equals + 1));
    }
  }

  [[nodiscard]] bool hasSchema() const { return keyEncoding_.schema || valueEncoding_.schema; }
  /// Blocks while it registers or finds the schemas.
  void useRegistry(const PropertyMap& properties, const std::string& topic, const std::function<void()>& findTopic) {
    encoder_.emplace(properties, topic, keyEncoding_, valueEncoding_, findTopic);
  }
  void cancel() {
    if (encoder_) encoder_->cancel();
  }

  /// Returns true for a blank line that cannot be a record.
  [[nodiscard]] bool skips(std::string_view line) const {
    if (line.find_first_not_of(" \t\r") != line.npos) return false;
    if (separator_) return line.find(*separator_) == line.npos;
    return isJson_ || (encoded_.value && !deletesKey());
  }
  [[nodiscard]] bool isJson() const { return isJson_; }
  /// JSON takes more room than the record that it stands for.
  [[nodiscard]] std::size_t maxLineLength() const { return isJson_ || hasSchema() ? kMaxLineBytes : kMaxSendBytes; }
  [[nodiscard]] bool deletesKey() const { return sendsNull_ && key_; }
  [[nodiscard]] bool keepsPartitions() const { return isJson_ && !partition_ && !repartitions_; }

  /// Describes the last record from parse().
  [[nodiscard]] RecordNeeds needs() const {
    return {.keepsPartition = keepsPartitions() && json_.partition >= 0,
            .hasKey = key_ || json_.key,
            .partitionCount = json_.partitionCount,
            .timestamp = json_.timestamp,
            .mayExpire = allowsDeletion_};
  }

  /// The record is valid until the next call. Throws std::invalid_argument.
  [[nodiscard]] SendProducer::Record parse(const std::string& topic, std::string_view input) {
    std::optional<std::string_view> key = key_;
    std::optional<std::string_view> value = input;
    headers_.clear();
    if (isJson_) {
      json_ = parseRecordJson(input, encoded_, key_.has_value());
      if (!key) key = json_.key;
      value = json_.value;
      for (const auto& [name, bytes] : json_.headers)
        headers_.push_back({name, bytes ? std::optional(asBytes(*bytes)) : std::nullopt});
    } else if (separator_) {
      const std::size_t at = input.find(*separator_);
      if (at == std::string_view::npos)
        throw std::invalid_argument("the key separator '" + *separator_ + "' is missing");
      key = input.substr(0, at);
      value = input.substr(at + separator_->size());
    }
    headers_.insert(headers_.end(), addedHeaders_.begin(), addedHeaders_.end());
    SendProducer::Record record{.topic = topic,
                                .partition = keepsPartitions() && json_.partition >= 0 ? json_.partition : partition_,
                                .timestamp = json_.timestamp >= 0 ? std::optional(json_.timestamp) : std::nullopt,
                                .key = key,
                                .value = sendsNull_ && value == "" ? std::nullopt : value,
                                .headers = headers_};
    if (encoder_) encoder_->encode(record, json_.keyMessage, json_.valueMessage);
    return record;
  }

 private:
  schemas::FieldEncoding keyEncoding_;
  schemas::FieldEncoding valueEncoding_;
  std::optional<schemas::Encoder> encoder_;
  std::optional<std::string> key_;
  std::optional<std::string> separator_;
  std::optional<std::int32_t> partition_;
  EncodedFields encoded_;
  bool isJson_;
  bool sendsNull_;
  bool repartitions_;
  bool allowsDeletion_;
  std::vector<Header> addedHeaders_;
  std::vector<Header> headers_;
  JsonRecord json_;
};

/// Counts acknowledgements, and reports failures as they happen. Threading: any thread.
class SendReport {
 public:
  /// `inputName` is "line" or "value". If the inputs are `files`, failures have their names instead.
  SendReport(std::string_view inputName, std::vector<std::string> files)
      : inputName_(inputName), files_(std::move(files)) {}

  void add(const RecordMetadata& record) {
    const std::lock_guard lock(mutex_);
    ++sent_;
    WrittenOffsets& written = partitions_[record.partition];
    if (written.records == 0) written.firstOffset = record.offset;
    ++written.records;
    written.lastOffset = record.offset;
  }
  void addFailure(std::uint64_t input, std::string_view reason) {
    const std::uint64_t failures = ++failed_;
    const std::string name = files_.empty() ? formatted("{} {}", inputName_, input) : files_.at(input - 1);
    if (failures <= kMaxShown) reportError(formatted("{}: {}", name, reason));
    failure_.signal();
  }
  /// Returns a descriptor that is readable after a failure.
  [[nodiscard]] int failureDescriptor() const { return failure_.descriptor(); }
  [[nodiscard]] bool hasFailed() const { return failed_ > 0; }

  [[nodiscard]] std::string text(const std::string& topic) {
    const std::lock_guard lock(mutex_);
    std::string line = formatted("Sent {} record{} to {}", sent_, sent_ == 1 ? "" : "s", topic);
    if (partitions_.size() == 1 && partitions_.begin()->second.firstOffset >= 0) {
      const auto& [partition, written] = *partitions_.begin();
      line += formatted(", partition {}, offset{} {}", partition, sent_ == 1 ? "" : "s", written.firstOffset);
      if (sent_ > 1) line += formatted(" to {}", written.lastOffset);
    }
    return line + (hasFailed() ? formatted("; stopped after {} failed.\n", failed_.load()) : ".\n");
  }

  [[nodiscard]] std::string json(const std::string& topic) {
    const std::lock_guard lock(mutex_);
    const auto offsetJson = [](std::int64_t offset) { return offset < 0 ? JsonText() : offset; };
    std::vector<JsonText> rows;
    for (const auto& [partition, written] : partitions_) {
      rows.push_back(JsonText::object({{"partition", partition},
                                       {"records", written.records},
                                       {"firstOffset", offsetJson(written.firstOffset)},
                                       {"lastOffset", offsetJson(written.lastOffset)}}));
    }
    const JsonText::Members summary{
        {"topic", topic}, {"sent", sent_}, {"failed", failed_.load()}, {"partitions", JsonText::array(rows)}};
    return JsonText::object(summary).text() + '\n';
  }

 private:
  static constexpr std::uint64_t kMaxShown = 10;
  struct WrittenOffsets {
    std::uint64_t records = 0;
    std::int64_t firstOffset = -1;
    std::int64_t lastOffset = -1;
  };

  const std::string_view inputName_;
  const std::vector<std::string> files_;
  std::atomic<std::uint64_t> failed_{0};
  platform::Event failure_;
  std::mutex mutex_;
  std::uint64_t sent_ = 0;
  std::map<std::int32_t, WrittenOffsets> partitions_;
};

Config sendConfig(const Arguments& arguments, const PropertyMap& properties, Millis timeout) {
  const Config given = configWithTimeout(properties, ClientKind::Producer, timeout);
  if (given.has("transactional.id")) throw UsageError("klamm send uses no transactions: remove transactional.id");
  // The topic's own limit decides how large a record may be.
  Config result{{"max.request.size", kMaxSendBytes}, {"buffer.memory", kMaxSendBytes}};
  result.merge(given);
  const Millis oneAttempt = result.get(klamm::config::lingerMs, ClientKind::Producer) +
                            result.get(klamm::config::requestTimeoutMs, ClientKind::Producer);
  for (const char* key : {"delivery.timeout.ms", "max.block.ms"})
    if (arguments.has("timeout") || !result.has(key)) result.set(key, std::max(timeout, oneAttempt));
  if (arguments.has("timeout")) result.set("message.timeout.ms", "");  // an empty value unsets librdkafka's key
  return result;
}

std::string failureText(const Error& error) {
  if (error.code() == ErrorCode::ClusterAuthorizationFailed)
    return "not acknowledged; this login needs Write on the topic: " + error.message();
  const bool isUncertain = error.retriable() || error.code() == ErrorCode::Closed;
  return formatted("not acknowledged{}: {}", isUncertain ? ", but it may still be stored" : "", error.message());
}

/// Returns the next line, without what Windows programs put before and after it.
std::optional<std::string_view> nextInputLine(LineReader& lines, bool isFirst) {
  auto line = lines.next();
  if (line && isFirst) line = withoutByteOrderMark(*line);
  if (line && line->ends_with('\r')) line->remove_suffix(1);
  return line;
}

/// `words` are the topic and the values.
void sendInputs(SendProducer& producer, const std::vector<std::string>& words, SendParser& parser, SendReport& report,
                const StopSignal& stop, SendTopic& target) {
  const std::string& topic = words.front();
  if (words.size() == 1 && isTerminal(0)) say("Type one record per line, and end with Ctrl-D.");
  LineReader lines(standardInput(stop, /*prompt=*/false, report.failureDescriptor()),
                   {.onlyLineFeed = true, .maxLength = parser.maxLineLength()});
  std::int32_t partitions = 0;
  for (std::uint64_t number = 1;; ++number) {
    try {
      if (report.hasFailed() || (words.size() > 1 && number == words.size())) return;
      const bool isLine = words.size() == 1;
      const auto input = isLine ? nextInputLine(lines, number == 1) : std::optional<std::string_view>(words[number]);
      if (!input && number == 1 && parser.deletesKey())
        throw std::invalid_argument("no input; to delete the key, add an empty value: --null ''");
      if (!input || report.hasFailed() || stop.stopped() != 0) return;
      if ((isLine || parser.isJson()) && parser.skips(*input)) continue;
      const SendProducer::Record record = parser.parse(topic, *input);
      if (parser.isJson()) target.admit(parser.needs());
      if (record.partition >= partitions) partitions = static_cast<std::int32_t>(producer.partitionsFor(topic).size());
      if (record.partition >= partitions)
        throw std::invalid_argument(
            formatted("topic '{}' has no partition {}{}", topic, *record.partition,
                      parser.keepsPartitions() ? "; add partitions, or use --repartition" : ""));
      producer.send(record, [&report, number](const RecordMetadata& sent, const Error& error) {
        if (error)
          report.addFailure(number, failureText(error));
        else
          report.add(sent);
      });
    } catch (const std::exception& error) {
      report.addFailure(number, stop.stopped() != 0 ? "interrupted before it was sent" : error.what());
    }
  }
}

/// Returns the topic, followed by the values or the contents of the files. Reading all files first means that a wrong
/// name sends nothing and creates no topic.
std::vector<std::string> topicAndValues(const Arguments& arguments) {
  std::vector<std::string> words = arguments.words();
  if (const auto topic = arguments.text("topic")) words.insert(words.begin(), *topic);
  if (words.empty()) throw UsageError("Name a topic, as in: klamm send orders tea");
  if (!arguments.has("file")) return words;
  if (words.size() > 1) throw UsageError("--file cannot be used with values. Repeat --file for each file");
  if (arguments.has("key-separator") || arguments.has("json"))
    throw UsageError("--file cannot be used with --key-separator or --json. To send a file's lines, use < FILE");
  for (const std::string& path : arguments.all("file")) {
    auto contents = readFile(path, ErrorCode::IoFailed, kMaxSendBytes >> 20);
    if (!contents) throw std::runtime_error(contents.error().context());
    words.push_back(*std::move(contents));
  }
  return words;
}

int runSend(const Arguments& arguments) {
  const std::vector<std::string> words = topicAndValues(arguments);
  SendParser parser(arguments);
  PropertyMap properties = quickProperties(arguments, "klamm-send");
  schemas::mergeRegistry(properties, arguments);
  const Millis timeout = durationOption(arguments, "timeout", std::chrono::seconds(30));
  const Config config = sendConfig(arguments, properties, timeout);
  schemas::defaultRegistryTimeout(properties, timeout);
  // An invalid schema must not create a topic, and an unusable topic must not create a subject.
  SendTopic target(properties, words.front(), timeout, parser.isJson());
  if (parser.hasSchema() || (properties.contains(schemas::kRegistryUrl) && !arguments.has("raw")))
    parser.useRegistry(properties, words.front(), [&] { target.find(); });
  target.find();

  SendReport report(words.size() > 1 ? "value" : "line", arguments.all("file"));
  SendProducer producer(config);
  const StopSignal stop;
  const auto sendAll = [&] {
    sendInputs(producer, words, parser, report, stop, target);
    producer.close();
  };
  runUntilStopped(stop, sendAll, [&] {
    parser.cancel();
    target.cancel();
    producer.close(kTimeoutAfterSignal);
  });
  print(arguments.has("json") ? report.json(words.front()) : report.text(words.front()));
  if (stop.stopped() != 0) return stop.exitCode();
  return report.hasFailed() ? 1 : 0;
}

}  // namespace

extern const Command kSendCommand = {
    .summary = "Sends each VALUE or --file, or else each line of standard input. Stops at the first failure.",
    .usage = "TOPIC [VALUE...] [options]",
    .examples =
        "  klamm send orders --key k1 --header trace=7 tea\n"
        "  klamm send orders -K: < orders.txt\n"
        "  klamm send photos --key cat --file cat.jpg\n"
        "  klamm send orders --key k1 --null ''\n"
        "  klamm send orders --registry http://localhost:8081 --schema order.avsc '{\"item\":\"tea\"}'\n"
        "  klamm tail orders --key k1 --raw --json | klamm send orders-test --json\n",
    .options = kSendOptions,
    .takesWords = true,
    .run = runSend};

}  // namespace klamm::tools
