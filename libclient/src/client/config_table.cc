#include "client/config_table.h"

#include <fmt/format.h>

#include <utility>
#include <vector>

#include "base/config_providers.h"
#include "base/problems.h"
#include "client/config_hints.h"
#include "client/librdkafka_keys.h"
#include "client/serdes_keys.h"
#include "client/stderr_log.h"

namespace klamm::client {
namespace {

enum Clients : unsigned { P = 1, C = 2, PC = 3, A = 4, PA = 5, CA = 6, PCA = 7 };

using namespace config_ranges;

constexpr ConfigRow kRows[] = {
#define KLAMM_CONFIG(clients, constant, name, kafkaType, cppType, defaultValue, range, importance, sentence) \
  {{name, ConfigType::kafkaType, defaultValue, range, sentence}, clients, ConfigImportance::importance},
#include <klamm/config.def>
#undef KLAMM_CONFIG
};

std::string_view clientName(ClientKind client) noexcept {
  switch (client) {
    case ClientKind::Producer:
      return "producer";
    case ClientKind::Consumer:
      return "consumer";
    case ClientKind::Admin:
      return "admin client";
  }
  return "client";
}

/// A line may quote a broker's text, which must not forge another line or control a terminal.
Log logWithoutControls(LogSink sink, LogLevel threshold) {
  if (!sink) return {};
  const auto write = [sink = std::move(sink)](LogLevel level, std::string_view line) {
    std::string blanked;
    for (std::size_t at = 0; at < line.size(); ++at) {
      const auto byte = static_cast<unsigned char>(line[at]);
      // Terminals also obey U+0080 to U+009F.
      const bool isWide = byte == 0xC2 && at + 1 < line.size() && static_cast<unsigned char>(line[at + 1]) < 0xA0;
      if (byte >= 0x20 && byte != 0x7F && !isWide) continue;
      if (blanked.empty()) blanked = line;
      blanked[at] = blanked[isWide ? at + 1 : at] = ' ';
    }
    sink(level, blanked.empty() ? line : std::string_view(blanked));
  };
  return Log(write, threshold);
}

Status checkUnknown(const Config& config, std::string_view name, ClientKind client, const Log& log) {
  if (isLibrdkafkaKey(name) || name == kExpandedKeys) return {};
  // The key may be for another type of client, because programs often share one file.
  if (findConfig(name) != nullptr || findSerdesKey(name) != nullptr || name.starts_with(kRegistryPrefix)) {
    log.debug("configuration {} has no effect on the {}", name, clientName(client));
    return {};
  }
  if (name.find_first_of("\";") != std::string_view::npos) {  // it may be a password
    log.warn("a line that looks like a part of sasl.jaas.config is ignored: end the line before it with a backslash");
    return {};
  }
  if (config.has("-----END") && name.find('.') == std::string_view::npos) {  // it may be a part of a private key
    if (name == "-----END")
      log.warn("lines that look like a part of a PEM value are ignored: end all but its last line with a backslash");
    return {};
  }
  KeyHint hint = hintForKey(config, name, client);
  if (hint.isUnsafe) {
    return fail(ErrorCode::InvalidClientConfig,
                std::string(name) + " is a librdkafka key that cannot be ignored safely; " + hint.advice);
  }
  if (hint.advice.empty()) {
    std::vector<std::string_view> known;
    for (const ConfigRow& row : kRows) {
      if ((row.clients & static_cast<unsigned>(client)) != 0) known.push_back(row.name);
    }
    for (const ConfigSpec& key : serializerKeys()) known.push_back(key.name);
    if (const std::string_view nearest = nearestKey(name, known); !nearest.empty())
      hint.advice = "did you mean " + std::string(nearest) + "?";
  }
  log.warn("unknown configuration key {} is ignored{}{}", name, hint.advice.empty() ? "" : "; ", hint.advice);
  return {};
}

/// A key whose value is a Java class name, and what to use instead.
struct ClassKey {
  std::string_view name;
  std::string_view harmless;  ///< classes with this prefix match the built-in behaviour
  std::string_view instead;
};

constexpr ClassKey kClassKeys[] = {
    {"key.serializer", "org.apache.kafka.common.serialization.",
     "pass a Serializer object in ProducerOptions::keySerializer"},
    {"value.serializer", "org.apache.kafka.common.serialization.",
     "pass a Serializer object in ProducerOptions::valueSerializer"},
    {"key.deserializer", "org.apache.kafka.common.serialization.",
     "pass a Deserializer object in ConsumerOptions::keyDeserializer"},
    {"value.deserializer", "org.apache.kafka.common.serialization.",
     "pass a Deserializer object in ConsumerOptions::valueDeserializer"},
    {"partitioner.class", "org.apache.kafka.clients.producer.RoundRobinPartitioner",
     "pass a Partitioner object in ProducerOptions::partitioner"},
    {"metric.reporters", "org.apache.kafka.common.metrics.JmxReporter", "metrics reporters are not supported"},
    {"interceptor.classes", "", "pass objects in ProducerOptions::interceptors or ConsumerOptions::interceptors"},
    {"security.providers", "", "Java's security providers are not supported"},
    {"ssl.engine.factory.class", "", "Klamm always uses OpenSSL for TLS"},
    {"sasl.login.class", "", "Java's login modules are not supported"},
};

Status checkClass(const ClassKey& key, const std::string& value) {
  if (value.empty() || (!key.harmless.empty() && value.starts_with(key.harmless))) return {};
  return fail(ErrorCode::InvalidClientConfig,
              std::string(key.name) + "=" + value + " names a Java class; " + std::string(key.instead));
}

}  // namespace

std::span<const ConfigRow> configRows() noexcept { return kRows; }

const ConfigRow* findConfig(std::string_view name) noexcept {
  for (const ConfigRow& row : kRows) {
    if (row.name == name) return &row;
  }
  return nullptr;
}

const ConfigRow* findConfig(std::string_view name, ClientKind client) noexcept {
  for (const ConfigRow& row : kRows) {
    if (row.name == name && (row.clients & static_cast<unsigned>(client)) != 0) return &row;
  }
  return nullptr;
}

Status validateSetting(std::string_view name, std::string_view value) {
  if (name.empty()) return fail(ErrorCode::InvalidClientConfig, "a configuration key is empty");
  const ConfigRow* row = findConfig(name);
  Status valid = row == nullptr ? Status() : validateValue(*row, value, ErrorCode::InvalidClientConfig);
  const std::string_view use = valid ? std::string_view() : kafkaValue(name, value);
  if (use.empty()) return valid;
  return fail(ErrorCode::InvalidClientConfig, fmt::format("{}={} is librdkafka's spelling; use {}", name, value, use));
}

Log logOf(const Config& config) {
  return config.hasLogger() ? logWithoutControls(config.logSink(), config.logThreshold()) : stderrLog();
}

Status checkConfig(const Config& config, ClientKind client, const Log& log) {
  Problems problems;
  for (const auto& [name, value] : config.properties()) {
    if (findConfig(name, client) == nullptr) problems.add(checkUnknown(config, name, client, log));
  }
  for (const ClassKey& key : kClassKeys) {
    if (findConfig(key.name, client) == nullptr) continue;
    if (const auto value = config.find(key.name)) problems.add(checkClass(key, *value));
  }
  return problems.status();
}

}  // namespace klamm::client
