#include "client/config/librdkafka_keys.h"

#include <cmath>
#include <cstdint>
#include <functional>
#include <string_view>

#include "base/format.h"
#include "base/problems.h"
#include "base/text.h"
#include "client/config/config_table.h"
#include "client/config/foreign_keys.h"
#include "security/jaas_config.h"

namespace klamm::client {
namespace {

constexpr std::string_view kKerberosModule = "Krb5LoginModule";
constexpr std::string_view kOAuthModule = "OAuthBearerLoginModule";
constexpr std::string_view kPasswordModule = "PlainLoginModule";

std::string_view moduleOf(const ForeignKey& key) {
  if (key.target == "username" || key.target == "password") return kPasswordModule;
  return key.names.starts_with("sasl.kerberos.") ? kKerberosModule : kOAuthModule;
}

/// `mechanism` is in lower case.
std::string_view moduleOfMechanism(std::string_view mechanism) {
  if (mechanism.empty() || mechanism == "gssapi") return kKerberosModule;
  if (mechanism == "oauthbearer" || mechanism == "aws_msk_iam") return kOAuthModule;
  return kPasswordModule;
}

std::string_view mechanismsOf(std::string_view module) {
  if (module == kPasswordModule) return "PLAIN, SCRAM-SHA-256 or SCRAM-SHA-512";
  return module == kOAuthModule ? "OAUTHBEARER" : "GSSAPI";
}

bool isForOtherClients(std::string_view name, ClientKind client) {
  const ForeignKey* key = findForeignKey(name);
  return key != nullptr && key->isRenamed() && !key->isFor(client);
}

class KeyTranslator {
 public:
  KeyTranslator(ConfigEntries& entries, std::vector<std::string>& warnings) : entries_(entries), warnings_(warnings) {}

  Status rename() {
    normalizeValues();
    renameKeys();
    return problems_.status();
  }

  Status translate() {
    normalizeValues();
    checkProtocol();
    const bool asksForKerberos = word("sasl.mechanisms") == "gssapi";
    renameKeys();
    translateTls();
    translateLogin(asksForKerberos);
    return problems_.status();
  }

 private:
  [[nodiscard]] std::string text(std::string_view key) const {
    const auto found = entries_.find(key);
    return found == entries_.end() ? "" : found->second;
  }
  [[nodiscard]] std::string word(std::string_view key) const { return lowerCase(trimmed(text(key))); }
  [[nodiscard]] bool has(std::string_view key) const { return !word(key).empty(); }
  std::string take(std::string_view key) {
    std::string value = text(key);
    entries_.erase(std::string(key));
    return value;
  }
  void conflict(std::string_view theirs, std::string_view kafkas) {
    problems_.add(formatted("{} conflicts with {}: remove one", theirs, kafkas));
  }

  void normalizeValues() {
    std::erase_if(entries_, [](const auto& entry) {
      const ForeignKey* key = findForeignKey(entry.first);
      return key != nullptr && key->isRedundant(entry.second);
    });
    for (auto& [name, value] : entries_) value = sharedKeyValue(name, value);
  }

  void renameKeys() {
    if (has("topic.compression.codec") || has("topic.compression.type")) take("compression.codec");
    ConfigEntries sources;  // the librdkafka key that has set each of Kafka's keys
    for (const auto& [name, given] : ConfigEntries(entries_)) {
      const ForeignKey* key = findForeignKey(name);
      if (key == nullptr || !key->isRenamed()) continue;
      take(name);
      const std::string target(key->target);
      const std::string value = converted(target, key->javaSpelling(given));
      if (!has(target)) sources[target] = name;
      if (!has(target) || trimmed(text(target)) == trimmed(value))
        setFrom(name, target, value);
      else if (sources.contains(target))
        conflict(name, sources[target]);
      else if (key->action == KeyAction::Alias)
        conflict(name, target);
      else
        warnings_.push_back(formatted("librdkafka's key {} is ignored; {} takes precedence", name, target));
    }
    if (sources.contains("max.request.size")) limitBatchSize();
    if (has("transactional.id")) return;  // max.block.ms would also limit the calls of a transaction
    if (sources.contains("delivery.timeout.ms") && validateSetting("delivery.timeout.ms", text("delivery.timeout.ms")))
      entries_.try_emplace("max.block.ms", text("delivery.timeout.ms"));  // covers the wait for metadata
  }

  /// librdkafka's message.max.bytes limits a batch too, whereas max.request.size does not.
  void limitBatchSize() {
    const auto limit = parseDecimal<std::int32_t>(text("max.request.size"));
    if (!limit || *limit < 0) return;  // the validation reports it
    if (*limit < 1000) problems_.add("message.max.bytes must be 1000 or more");
    if (parseDecimal<std::int32_t>(has("batch.size") ? text("batch.size") : "16384") > limit)
      entries_["batch.size"] = std::to_string(*limit);
  }

  /// Converts a value to the case and range of Kafka's key. Leaves an invalid value for the validation to report.
  [[nodiscard]] std::string converted(std::string_view target, const std::string& value) const {
    if (!validateSetting(target, value) && validateSetting(target, lowerCase(value))) return lowerCase(value);
    const auto number = parseDecimal<double>(value);
    if (!number || *number < 0) return value;
    if (target == "linger.ms") return formatted("{:.0f}", std::floor(*number));
    const bool exceedsIdempotence = target == "max.in.flight.requests.per.connection" && *number > 5;
    return exceedsIdempotence && word("enable.idempotence") != "false" ? "5" : value;
  }

  void setFrom(std::string_view source, const std::string& target, const std::string& value) {
    entries_[target] = value;
    if (target == "delivery.timeout.ms") entries_["message.timeout.ms"] = value;  // lifts Java's lower limit
    if (text(kExpandedKeys).find(formatted("{},", source)) == std::string::npos) return;
    std::string& expanded = entries_[std::string(kExpandedKeys)];
    if (expanded.find(formatted(",{},", target)) == std::string::npos) expanded += target + ',';
  }

  /// Someone who forgets security.protocol would send in plaintext. Someone who sets it may switch between clusters.
  void checkProtocol() {
    const std::string protocol = word("security.protocol");
    std::string unused;
    for (const auto& [key, value] : entries_) {
      const bool isTls = key.starts_with("ssl.") && !protocol.ends_with("ssl");
      const bool isLogin = key.starts_with("sasl.") && !protocol.starts_with("sasl");
      // Java's files often have unused keys beside PLAINTEXT, which deserve no warning.
      const bool counts = isLibrdkafkaKey(key) ? isTls || isLogin : isTls && protocol.empty() && has(key);
      if (counts) unused.append(unused.empty() ? "" : ", ").append(key);
    }
    if (!unused.empty() && protocol.empty())
      problems_.add(formatted(
          "security.protocol is not set, so {} would be ignored: set it to SSL, SASL_SSL, SASL_PLAINTEXT or PLAINTEXT",
          unused));
    else if (!unused.empty())
      warnings_.push_back(formatted("security.protocol does not use {}", unused));

    // In Java, the prefix is just a listener's name.
    for (const char* key : {"bootstrap.servers", "bootstrap.controllers", "metadata.broker.list"}) {
      if (protocol.ends_with("ssl") || word(key).find("ssl://") == std::string::npos) continue;
      std::string problem = formatted("a prefix in {} does not select TLS: set security.protocol", key);
      if (protocol.empty())
        problems_.add(std::move(problem));
      else
        warnings_.push_back(std::move(problem));
    }
  }

  void translateTls() {
    for (const char* key : {"ssl.ca.location", "ssl.certificate.location", "ssl.key.location"}) {
      if (!word("security.protocol").ends_with("ssl")) take(key);  // checkProtocol() has reported it
    }
    if (word("ssl.endpoint.identification.algorithm") == "none") entries_["ssl.endpoint.identification.algorithm"] = "";
    const auto exclude = [&](std::string_view theirs, std::string_view inlined, std::string_view store) {
      if (has(theirs) && has(store) && text(theirs) == text(store)) take(theirs);
      if (!has(theirs) || (!has(inlined) && !has(store))) return;
      conflict(theirs, has(store) ? store : inlined);
      take(store);
      take(inlined);
    };
    exclude("ssl.ca.location", "ssl.truststore.certificates", "ssl.truststore.location");
    exclude("ssl.certificate.location", "ssl.keystore.certificate.chain", "ssl.keystore.location");
    exclude("ssl.key.location", "ssl.keystore.key", "ssl.keystore.location");
    if (word("ssl.ca.location") == "probe") take("ssl.ca.location");
  }

  void translateLogin(bool asksForKerberos) {
    const std::string grant = take("sasl.oauthbearer.grant.type");
    if (grant == "urn:ietf:params:oauth:grant-type:jwt-bearer") {
      entries_.try_emplace("sasl.oauthbearer.jwt.retriever.class",
                           "org.apache.kafka.common.security.oauthbearer.JwtBearerJwtRetriever");
    } else if (!grant.empty()) {
      problems_.add(
          "sasl.oauthbearer.grant.type must be client_credentials or urn:ietf:params:oauth:grant-type:jwt-bearer");
    }
    const std::string_view module = moduleOfMechanism(word("sasl.mechanism"));
    const bool logsIn = word("security.protocol").starts_with("sasl");
    const auto given = security::JaasConfig::parse(text("sasl.jaas.config"));
    ConfigEntries options;
    for (const ForeignKey& key : foreignKeys()) {
      if (key.action != KeyAction::Login) continue;
      const std::string value = take(key.names);
      if (value.empty() || !logsIn) continue;
      if (moduleOf(key) != module) {
        reportOtherMechanism(key);
        continue;
      }
      for (const auto& [name, option] : optionsOf(key, value)) {
        if (given && given->option(name) != option) conflict(key.names, "sasl.jaas.config");
        options[name] = option;
      }
    }
    if (has("sasl.jaas.config") || (options.empty() && !(asksForKerberos && logsIn))) return;
    if (module == kKerberosModule) addKerberosDefaults(options);
    std::string jaas = formatted("{} required", module);
    for (const auto& [name, value] : options)
      jaas += ' ' + security::jaasQuoted(name) + '=' + security::jaasQuoted(value);
    entries_["sasl.jaas.config"] = jaas + ';';
  }

  /// Programs often set the keys of all mechanisms, and then choose one. Without that choice, it is a mistake.
  void reportOtherMechanism(const ForeignKey& key) {
    const std::string_view needed = mechanismsOf(moduleOf(key));
    if (has("sasl.mechanism"))
      warnings_.push_back(formatted("librdkafka's key {} is ignored; it needs sasl.mechanism={}", key.names, needed));
    else
      problems_.add(formatted("{} needs sasl.mechanism={}", key.names, needed));
  }

  ConfigEntries optionsOf(const ForeignKey& key, const std::string& value) {
    if (!key.target.ends_with('_')) return {{std::string(key.target), value}};
    ConfigEntries options;
    for (const std::string& pair : splitList(value)) {
      const std::size_t equals = pair.find('=');
      if (equals == std::string::npos)
        problems_.add(formatted("{} must have the form NAME=VALUE,NAME=VALUE", key.names));
      else
        options[std::string(key.target) + pair.substr(0, equals)] = pair.substr(equals + 1);
    }
    return options;
  }

  void addKerberosDefaults(ConfigEntries& options) {
    entries_.try_emplace("sasl.kerberos.service.name", "kafka");
    const bool hasKeyTab = options.contains("keyTab");
    options[hasKeyTab ? "useKeyTab" : "useTicketCache"] = "true";
    if (hasKeyTab) options.try_emplace("principal", "kafkaclient");
  }

  ConfigEntries& entries_;
  std::vector<std::string>& warnings_;
  Problems problems_;
};

}  // namespace

Status renameLibrdkafkaKeys(ConfigEntries& entries, ClientKind client) {
  const auto stays = [client](const auto& entry) {
    return entry.first.starts_with("ssl.") || entry.first.starts_with("sasl.") ||
           isForOtherClients(entry.first, client);
  };
  ConfigEntries renamed = entries;
  std::erase_if(renamed, stays);
  std::vector<std::string> warnings;
  KLAMM_TRY(KeyTranslator(renamed, warnings).rename());
  for (const std::string& warning : warnings) logOf({}).warn("{}", warning);
  std::erase_if(entries, std::not_fn(stays));
  entries.merge(renamed);
  return {};
}

void dropKeysOfOtherClients(ConfigEntries& entries, ClientKind client) {
  std::erase_if(entries, [client](const auto& entry) { return isForOtherClients(entry.first, client); });
}

Status translateLibrdkafkaKeys(ConfigEntries& entries, std::vector<std::string>& warnings) {
  return KeyTranslator(entries, warnings).translate();
}

}  // namespace klamm::client
