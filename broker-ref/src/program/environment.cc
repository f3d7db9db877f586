#include "program/environment.h"

#include <algorithm>
#include <cstdlib>
#include <filesystem>
#include <map>
#include <sstream>
#include <utility>

#include "base/format.h"
#include "base/properties.h"
#include "base/read_text.h"
#include "base/text.h"
#include "config/node_config.h"
#include "config/provided_values.h"
#include "security/jaas_config.h"

namespace klamm::broker {
namespace {

using Entries = config::BrokerConfig::Entries;
using Variables = std::map<std::string, std::string>;

constexpr std::string_view kPrefix = "KAFKA_";

/// Removes a variable and returns its value, which is empty if it was not set.
[[nodiscard]] std::string take(Variables& variables, const std::string& name) {
  const auto node = variables.extract(name);
  return node ? node.mapped() : "";
}

[[nodiscard]] bool isForJava(std::string_view name) {
  return name.ends_with("_OPTS") || name.starts_with("KAFKA_JMX_") || name.find("_LOG4J_") != std::string_view::npos;
}

/// Converts KAFKA_A_B__C___D to a.b_c-d.
[[nodiscard]] std::string keyOf(std::string_view name) {
  std::string key;
  for (name.remove_prefix(kPrefix.size()); !name.empty();) {
    const std::size_t underscores = std::min({name.find_first_not_of('_'), name.size(), std::size_t{3}});
    key += underscores == 0 ? name.front() : "._-"[underscores - 1];
    name.remove_prefix(std::max<std::size_t>(underscores, 1));
  }
  return lowerCase(key);
}

/// Without KAFKA_LISTENERS, a node listens on the advertised ports of all interfaces.
void deriveListeners(Variables& variables) {
  const std::string advertised = take(variables, "KAFKA_ADVERTISED_LISTENERS");
  if (advertised.empty()) return;
  variables["KAFKA_ADVERTISED_LISTENERS"] = advertised;
  std::string& listeners = variables["KAFKA_LISTENERS"];
  if (!listeners.empty()) return;
  for (const std::string& entry : splitList(advertised))
    listeners += formatted("{}{}://0.0.0.0:{}", listeners.empty() ? "" : ",", entry.substr(0, entry.find(':')),
                           entry.substr(entry.rfind(':') + 1));
}

/// Takes the variables that name a store, or a file with a password.
[[nodiscard]] Result<Entries> takeSecrets(Variables& variables) {
  constexpr std::pair<const char*, std::string_view> kSecrets[] = {
      {"KAFKA_SSL_KEYSTORE_FILENAME", "ssl.keystore.location"},
      {"KAFKA_SSL_KEYSTORE_CREDENTIALS", "ssl.keystore.password"},
      {"KAFKA_SSL_KEY_CREDENTIALS", "ssl.key.password"},
      {"KAFKA_SSL_TRUSTSTORE_FILENAME", "ssl.truststore.location"},
      {"KAFKA_SSL_TRUSTSTORE_CREDENTIALS", "ssl.truststore.password"}};
  Entries entries;
  for (const auto& [name, key] : kSecrets) {
    const std::string file = take(variables, name);
    if (file.empty()) continue;
    Result<std::string> value = (std::filesystem::path("/etc/kafka/secrets") / file).string();
    if (key.ends_with(".password")) value = readText(*value, ErrorCode::InvalidConfig);
    if (!value) return fail(ErrorCode::InvalidConfig, formatted("{}: {}", name, value.error().context()));
    entries.emplace_back(key, trimmed(*value));
  }
  return entries;
}

/// Returns the JAAS file that KAFKA_OPTS names, if any. The variable stays only if it has other options.
[[nodiscard]] std::string takeJaasPath(Variables& variables) {
  constexpr std::string_view kOption = "-Djava.security.auth.login.config=";
  std::istringstream options(take(variables, "KAFKA_OPTS"));
  std::string path;
  for (std::string option; options >> option;) {
    if (option.starts_with(kOption))
      path = option.substr(kOption.size());
    else
      variables["KAFKA_OPTS"] = option;
  }
  // Java also takes a URL, and a leading "=" that makes it ignore its other JAAS files.
  for (const std::string_view prefix : {"=", "file:"})
    if (lowerCase(path).starts_with(prefix)) path.erase(0, prefix.size());
  return path;
}

/// Returns the text of the module for a mechanism, or null. SCRAM needs only a name and password from any module.
[[nodiscard]] const std::string* moduleFor(const std::string& mechanism, const std::vector<std::string>& modules) {
  const std::string family = mechanism == "GSSAPI" ? "krb5" : lowerCase(mechanism.substr(0, mechanism.find('-')));
  for (const std::string& text : modules)
    if (lowerCase(security::JaasConfig::parse(text)->moduleName()) == family + "loginmodule") return &text;
  return family == "scram" && !modules.empty() ? &modules.front() : nullptr;
}

/// Java replaces ${NAME} with a system property. Here, the name would become the password.
[[nodiscard]] Status refuseProperties(const std::string& moduleText) {
  KLAMM_TRY_ASSIGN(const security::JaasConfig jaas, security::JaasConfig::parse(moduleText));
  for (const auto& [name, value] : jaas.options) {
    if (value.find('}', value.find("${")) == std::string::npos) continue;
    return fail(ErrorCode::InvalidConfig,
                formatted("the JAAS file in KAFKA_OPTS: klamm-broker does not expand ${{...}} in {}", name));
  }
  return {};
}

/// Sets sasl.jaas.config from the file for each listener and mechanism that has no such key.
[[nodiscard]] Status addJaasFile(const std::string& path, Entries& entries) {
  const auto file = readText(path, ErrorCode::InvalidConfig);
  if (!file) return fail(ErrorCode::InvalidConfig, "the JAAS file in KAFKA_OPTS: " + file.error().context());
  auto sections = security::parseJaasFile(*file);
  if (!sections) return fail(ErrorCode::InvalidConfig, formatted("{}: {}", path, sections.error().context()));
  KLAMM_TRY_ASSIGN(const auto node, config::makeExpanded(entries));
  KLAMM_TRY_ASSIGN(const auto listeners, config::allListenersOf(node));
  std::vector<std::string> names = config::controllerListenerNamesOf(node);
  names.push_back(config::interBrokerListenerOf(node));
  for (const config::Listener& listener : listeners) names.push_back(listener.name);
  for (const std::string& name : names) {
    if (!config::protocolOf(node, name).value_or("").starts_with("SASL")) continue;
    const std::string own = lowerCase(name) + ".KafkaServer";
    const std::vector<std::string>& modules = (*sections)[sections->contains(own) ? own : "KafkaServer"];
    std::vector<std::string> mechanisms = config::mechanismsOf(node, name);
    mechanisms.emplace_back(node.text("sasl.mechanism.controller.protocol"));
    mechanisms.emplace_back(node.text("sasl.mechanism.inter.broker.protocol"));
    for (const std::string& mechanism : mechanisms) {
      const std::string* text = moduleFor(mechanism, modules);
      const std::string key = config::jaasKeyOf(name, mechanism);
      if (text == nullptr || node.entries().contains(key)) continue;
      KLAMM_TRY(refuseProperties(*text));
      entries.emplace(entries.begin(), key, *text);
    }
  }
  return {};
}

/// The image drops its single-node settings once any key is set, and then fails without roles. They stay here until a
/// key says what the node is, so that Kubernetes' KAFKA_PORT does no harm.
[[nodiscard]] Entries defaultsFor(const Entries& entries) {
  const auto describesNode = [](const auto& entry) {
    return entry.first == "process.roles" || entry.first == "listeners";
  };
  if (std::any_of(entries.begin(), entries.end(), describesNode))
    return {{"listeners", "PLAINTEXT://:9092"}, {"log.dir", "/tmp/kafka-logs"}};
  return {{"listeners", "PLAINTEXT://:9092,CONTROLLER://:9093"},
          {"advertised.listeners", "PLAINTEXT://localhost:9092"},
          {"controller.listener.names", "CONTROLLER"},
          {"log.dir", "/tmp/kraft-combined-logs"},
          {"offsets.topic.replication.factor", "1"},
          {"share.coordinator.state.topic.replication.factor", "1"},
          {"share.coordinator.state.topic.min.isr", "1"},
          {"transaction.state.log.replication.factor", "1"},
          {"transaction.state.log.min.isr", "1"}};
}

}  // namespace

Status addEnvironment(const char* const* variables, const Entries& overrides, Entries& entries,
                      std::vector<std::string>& warnings) {
  Variables left;
  for (; *variables != nullptr; ++variables) {
    const std::string_view text = *variables;
    if (text.starts_with(kPrefix)) left.emplace(text.substr(0, text.find('=')), text.substr(text.find('=') + 1));
  }
  left.erase("KAFKA_VERSION");
  deriveListeners(left);
  const std::string jaasPath = takeJaasPath(left);
  KLAMM_TRY_ASSIGN(const Entries secrets, takeSecrets(left));
  std::vector<std::string_view> ignored;
  for (const auto& [name, value] : left) {
    if (isForJava(name)) {
      ignored.push_back(name);
      continue;
    }
    // The image writes the values into a properties file, so escapes and continued lines count.
    KLAMM_TRY_ASSIGN(const Properties parsed, Properties::parse(keyOf(name) + "=" + value, name));
    // Further lines belong to the value. As unknown keys, the lines of a private key would be logged.
    entries.emplace_back(keyOf(name), parsed.entries().size() == 1 ? parsed.entries().front().value : value);
  }
  if (!ignored.empty())
    warnings.push_back(
        formatted("the JVM and Log4j options in these variables have no effect: {}", joinedWith(ignored, ", ")));
  entries.insert(entries.end(), secrets.begin(), secrets.end());
  entries.insert(entries.end(), overrides.begin(), overrides.end());
  const Entries defaults = defaultsFor(entries);
  entries.insert(entries.begin(), defaults.begin(), defaults.end());
  return jaasPath.empty() ? Status() : addJaasFile(jaasPath, entries);
}

std::string clusterIdOfEnvironment() {
  const char* const id = std::getenv("CLUSTER_ID");
  return id != nullptr && *id != '\0' ? id : "5L6g3nShT-eMCtK--X86sw";
}

}  // namespace klamm::broker
