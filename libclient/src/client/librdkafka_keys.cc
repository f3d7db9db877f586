#include "client/librdkafka_keys.h"

#include <fmt/format.h>

#include <algorithm>
#include <iterator>
#include <utility>

#include "base/problems.h"
#include "base/text.h"
#include "security/jaas_config.h"

namespace klamm::client {
namespace {

constexpr std::pair<std::string_view, std::string_view> kRenamedKeys[] = {
    {"metadata.broker.list", "bootstrap.servers"},
    {"compression.codec", "compression.type"},
    {"sasl.mechanisms", "sasl.mechanism"},
    {"sasl.oauthbearer.client.id", "sasl.oauthbearer.client.credentials.client.id"},
    {"sasl.oauthbearer.client.secret", "sasl.oauthbearer.client.credentials.client.secret"},
    {"sasl.oauthbearer.assertion.jwt.template.file", "sasl.oauthbearer.assertion.template.file"},
    {"ssl.ca.pem", "ssl.truststore.certificates"},
    {"ssl.certificate.pem", "ssl.keystore.certificate.chain"},
    {"ssl.key.pem", "ssl.keystore.key"},
};

/// A key that becomes an option of sasl.jaas.config.
struct LoginKey {
  std::string_view name;
  std::string_view module;  ///< empty for PLAIN and SCRAM
  std::string_view option;
};

constexpr std::string_view kKerberosModule = "Krb5LoginModule";
constexpr std::string_view kOAuthModule = "OAuthBearerLoginModule";
constexpr LoginKey kLoginKeys[] = {
    {"sasl.username", "", "username"},
    {"sasl.password", "", "password"},
    {"sasl.kerberos.principal", kKerberosModule, "principal"},
    {"sasl.kerberos.keytab", kKerberosModule, "keyTab"},
    {"sasl.oauthbearer.extensions", kOAuthModule, "extension_"},
    {"https.ca.location", kOAuthModule, "ssl.truststore.location"},
    {"https.ca.pem", kOAuthModule, "ssl.truststore.certificates"},
};

constexpr std::string_view kFileKeys[] = {"ssl.ca.location", "ssl.certificate.location", "ssl.key.location"};

/// These values ask for what Klamm does anyway. An empty value stands for any.
constexpr std::pair<std::string_view, std::string_view> kRedundantValues[] = {
    {"socket.keepalive.enable", "true"},
    {"socket.nagle.disable", "true"},
    {"api.version.request", "true"},
    {"api.version.fallback.ms", ""},
    {"broker.version.fallback", ""},
    {"enable.ssl.certificate.verification", "true"},
    {"enable.sasl.oauthbearer.unsecure.jwt", "false"},
    {"https.ca.location", "probe"},
    {"sasl.oauthbearer.method", "oidc"},
    {"sasl.oauthbearer.method", "default"},
    {"sasl.oauthbearer.grant.type", "client_credentials"},
};

class KeyTranslator {
 public:
  KeyTranslator(ConfigEntries& entries, std::vector<std::string>& warnings) : entries_(entries), warnings_(warnings) {}

  Status translate() {
    std::erase_if(entries_, [](const auto& entry) { return entry.second.empty() && isLibrdkafkaKey(entry.first); });
    for (const auto& [key, value] : kRedundantValues) {
      if (value.empty() || word(key) == value) take(key);
    }
    checkProtocol();
    const bool asksForKerberos = word("sasl.mechanisms") == "gssapi";
    renameLibrdkafkaKeys(entries_);
    for (const auto& [theirs, kafkas] : kRenamedKeys) {
      if (!take(theirs).empty()) conflict(theirs, kafkas);
    }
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
    problems_.add(fmt::format("{} conflicts with {}: remove one", theirs, kafkas));
  }

  /// Someone who forgets security.protocol would send in plaintext. Someone who sets it may switch between clusters.
  void checkProtocol() {
    const std::string protocol = word("security.protocol");
    std::string unused;
    for (const auto& [key, value] : entries_) {
      const bool isUnused = (key.starts_with("ssl.") && !protocol.ends_with("ssl")) ||
                            (key.starts_with("sasl.") && !protocol.starts_with("sasl"));
      if (isUnused && isLibrdkafkaKey(key)) unused.append(unused.empty() ? "" : ", ").append(key);
    }
    if (!unused.empty() && protocol.empty())
      problems_.add(fmt::format("security.protocol is not set, so {} would be ignored: set it", unused));
    else if (!unused.empty())
      warnings_.push_back(fmt::format("security.protocol does not use {}", unused));
    const std::string servers = word("bootstrap.servers") + word("metadata.broker.list");
    if (!protocol.ends_with("ssl") && servers.find("ssl://") != std::string::npos)  // in Java, it is just a name
      warnings_.emplace_back("a prefix in bootstrap.servers does not select TLS: set security.protocol");
  }

  void translateTls() {
    for (const std::string_view key : kFileKeys) {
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
    const std::string mechanism = word("sasl.mechanism");
    const bool isKerberos = mechanism.empty() || mechanism == "gssapi";
    const bool isOAuth = mechanism == "oauthbearer" || mechanism == "aws_msk_iam";
    const std::string_view module = isKerberos ? kKerberosModule : isOAuth ? kOAuthModule : "";
    const bool logsIn = word("security.protocol").starts_with("sasl");
    const auto given = security::JaasConfig::parse(text("sasl.jaas.config"));
    ConfigEntries options;
    for (const LoginKey& key : kLoginKeys) {
      const std::string value = take(key.name);
      if (value.empty() || !logsIn) continue;
      if (key.module != module) {
        problems_.add(fmt::format("{} needs sasl.mechanism={}", key.name,
                                  key.module.empty()           ? "PLAIN, SCRAM-SHA-256 or SCRAM-SHA-512"
                                  : key.module == kOAuthModule ? "OAUTHBEARER"
                                                               : "GSSAPI"));
        continue;
      }
      for (const auto& [name, option] : optionsOf(key, value)) {
        if (given && given->option(name) != option) conflict(key.name, "sasl.jaas.config");
        options[name] = option;
      }
    }
    if (has("sasl.jaas.config") || (options.empty() && !(asksForKerberos && logsIn))) return;
    if (isKerberos) addKerberosDefaults(options);
    std::string jaas = fmt::format("{} required", module.empty() ? "PlainLoginModule" : module);
    for (const auto& [name, value] : options)
      jaas += ' ' + security::jaasQuoted(name) + '=' + security::jaasQuoted(value);
    entries_["sasl.jaas.config"] = jaas + ';';
  }

  ConfigEntries optionsOf(const LoginKey& key, const std::string& value) {
    if (!key.option.ends_with('_')) return {{std::string(key.option), value}};
    ConfigEntries options;
    for (const std::string& pair : splitList(value)) {
      const std::size_t equals = pair.find('=');
      if (equals == std::string::npos)
        problems_.add(fmt::format("{} must have the form NAME=VALUE,NAME=VALUE", key.name));
      else
        options[std::string(key.option) + pair.substr(0, equals)] = pair.substr(equals + 1);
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

bool isLibrdkafkaKey(std::string_view name) noexcept {
  const auto isRenamed = [name](const auto& key) { return key.first == name; };
  const auto isLogin = [name](const LoginKey& key) { return key.name == name; };
  return name == "partitioner" || name == "sasl.oauthbearer.grant.type" ||
         std::any_of(std::begin(kRenamedKeys), std::end(kRenamedKeys), isRenamed) ||
         std::any_of(std::begin(kLoginKeys), std::end(kLoginKeys), isLogin) ||
         std::find(std::begin(kFileKeys), std::end(kFileKeys), name) != std::end(kFileKeys);
}

void renameLibrdkafkaKeys(ConfigEntries& entries) {
  for (const auto& [theirs, kafkas] : kRenamedKeys) {
    const auto found = entries.find(theirs);
    if (found == entries.end() || found->second.empty()) continue;
    std::string& value = entries[std::string(kafkas)];
    if (!trimmed(value).empty() && trimmed(value) != trimmed(found->second)) continue;
    value = found->second;
    entries.erase(found);
    const auto expanded = entries.find(kExpandedKeys);
    if (expanded != entries.end() && expanded->second.find(fmt::format("{},", theirs)) != std::string::npos)
      expanded->second += fmt::format("{},", kafkas);
  }
}

Status translateLibrdkafkaKeys(ConfigEntries& entries, std::vector<std::string>& warnings) {
  return KeyTranslator(entries, warnings).translate();
}

}  // namespace klamm::client
