#include "client/config/config_table.h"

#include <utility>
#include <vector>

#include "base/config_providers.h"
#include "base/format.h"
#include "base/problems.h"
#include "base/text.h"
#include "client/config/foreign_keys.h"
#include "client/config/serdes_keys.h"
#include "client/logging/sanitized_log.h"
#include "client/logging/stderr_log.h"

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

/// Returns true if Java's keys decide the matter, as in a file that serves both libraries.
bool isReplaced(const ForeignKey& key, const Config& config) {
  if (key.names == "enable.auto.offset.store") return !config.get(config::enableAutoCommit, ClientKind::Consumer);
  return config.has(key.target);
}

Status checkForeign(const ForeignKey& key, const Config& config, std::string_view name, ClientKind client,
                    const Log& log) {
  if (key.action == KeyAction::Refuse && key.isFor(client) && !isReplaced(key, config)) {
    return fail(ErrorCode::InvalidClientConfig,
                formatted("{} is a librdkafka key that cannot be ignored safely; {}", name, key.advice));
  }
  if (key.action == KeyAction::Refuse || key.action == KeyAction::Ignore)
    log.warn("librdkafka's key {} is ignored; {}", name, key.advice);
  if (key.action == KeyAction::Obsolete) log.warn("unknown configuration key {} is ignored; {}", name, key.advice);
  if (name == config::autoCommitIntervalMs.name && key.isFor(client) && config.get(config::enableAutoCommit, client) &&
      config.get(config::autoCommitIntervalMs, client).count() == 0)
    log.warn("{} has Java's meaning, not librdkafka's: {}", name, key.advice);
  return {};
}

constexpr std::string_view kKeyCharacters = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-";

/// Refuses a known key with something attached, such as ":SSL" or an invisible character. Ignoring security.protocol
/// would send plaintext.
Status checkSpelling(std::string_view name) {
  if (name.starts_with(';') || name.starts_with("//")) return {};  // meant as a comment
  const std::string_view rest = name.substr(std::min(name.find_first_of(kKeyCharacters), name.size()));
  const std::string_view key = rest.substr(0, rest.find_first_not_of(kKeyCharacters));
  if (key == name || (findConfig(key) == nullptr && findForeignKey(key) == nullptr)) return {};
  return fail(ErrorCode::InvalidClientConfig,
              formatted("the key {0} has other characters attached, perhaps invisible ones: write {0}=VALUE", key));
}

void logUnknown(const Config& config, std::string_view name, ClientKind client, const Log& log) {
  if (name == kExpandedKeys) return;
  // The key may be for another type of client, because programs often share one file.
  if (findConfig(name) != nullptr || findSerdesKey(name) != nullptr || name.starts_with(kRegistryPrefix)) {
    log.debug("configuration {} has no effect on the {}", name, clientName(client));
    return;
  }
  if (name.find_first_of("\";") != std::string_view::npos) {  // it may be a password
    log.warn("a line that looks like a part of sasl.jaas.config is ignored: end the line before it with a backslash");
    return;
  }
  if (config.has("-----END") && name.find('.') == std::string_view::npos) {  // it may be a part of a private key
    if (name == "-----END")
      log.warn("lines that look like a part of a PEM value are ignored: end all but its last line with a backslash");
    return;
  }
  std::vector<std::string_view> known;
  for (const ConfigRow& row : kRows) {
    if ((row.clients & static_cast<unsigned>(client)) != 0) known.push_back(row.name);
  }
  for (const ConfigSpec& key : serializerKeys()) known.push_back(key.name);
  const std::string_view nearest = nearestKey(name, known);
  // A password that a line break or a space has separated from its key arrives here too, without a value.
  const bool isKey = name.size() <= 100 && name.find_first_of(": ") == std::string_view::npos &&
                     (!nearest.empty() || config.find(name)->find_first_not_of('=') != std::string::npos);
  log.warn("unknown configuration key {} is ignored{}", isKey ? name : "[hidden]",
           nearest.empty() ? "" : formatted("; did you mean {}?", nearest));
}

/// A key whose value is a Java class name, and what to use instead.
struct ClassKey {
  std::string_view name;
  std::string_view harmless;  ///< classes with this prefix match the built-in behaviour
  std::string_view instead;
};

constexpr ClassKey kClassKeys[] = {
    {"key.serializer", "org.apache.kafka.common.serialization.",
     "pass a key serializer when you create the producer, or send bytes"},
    {"value.serializer", "org.apache.kafka.common.serialization.",
     "pass a value serializer when you create the producer, or send bytes"},
    {"key.deserializer", "org.apache.kafka.common.serialization.",
     "pass a key deserializer when you create the consumer, or read bytes"},
    {"value.deserializer", "org.apache.kafka.common.serialization.",
     "pass a value deserializer when you create the consumer, or read bytes"},
    {"partitioner.class", "org.apache.kafka.clients.producer.RoundRobinPartitioner",
     "pass a partitioner when you create the producer, or set each record's partition"},
    {"metric.reporters", "org.apache.kafka.common.metrics.JmxReporter", "metrics reporters are not supported"},
    {"interceptor.classes", "", "only the C++ clients have interceptors, and take them as objects in their options"},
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
  return row == nullptr ? Status() : validateValue(*row, value, ErrorCode::InvalidClientConfig);
}

Log logOf(const Config& config, std::string clientId) {
  if (config.hasLogger()) return sanitizedLog(config.logSink(), config.logThreshold());
  if (clientId.empty()) clientId = config.find(config::clientId.name).value_or("");
  return stderrLog(std::move(clientId));
}

Status checkConfig(const Config& config, ClientKind client, const Log& log) {
  Problems problems;
  for (const auto& [name, value] : config.properties()) {
    if (const ForeignKey* key = findForeignKey(name))
      problems.add(checkForeign(*key, config, name, client, log));
    else if (const Status spelled = checkSpelling(name); !spelled)
      problems.add(spelled);
    else if (findConfig(name, client) == nullptr)
      logUnknown(config, name, client, log);
  }
  for (const ClassKey& key : kClassKeys) {
    if (findConfig(key.name, client) == nullptr) continue;
    if (const auto value = config.find(key.name)) problems.add(checkClass(key, *value));
  }
  return problems.status();
}

}  // namespace klamm::client
