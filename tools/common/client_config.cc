#include "common/client_config.h"

#include <klamm/admin.h>
#include <klamm/detail/consumer_backend.h>
#include <klamm/detail/producer_backend.h>

#include <algorithm>
#include <cstdlib>
#include <stdexcept>

#include "base/format.h"
#include "base/properties.h"
#include "client/client.h"
#include "client/config/checked_config.h"
#include "client/config/config_table.h"
#include "client/config/librdkafka_keys.h"
#include "client/config/routing.h"
#include "common/lists.h"
#include "common/styled_text.h"
#include "common/terminal.h"
#include "net/address.h"

namespace klamm::tools {
namespace {

/// Fails if no bootstrap server resolves, as Kafka's clients do on construction. Klamm's client would keep trying until
/// its timeout.
void requireAddress(const Config& config, std::string_view key) {
  const auto endpoints = client::parseBootstrap(config.find(key).value_or(""));
  const auto route = client::routeOf(config);
  if (!endpoints || !route) return;                    // the client reports it
  if (*route && (*route)->proxy() != nullptr) return;  // the proxy resolves the names
  std::vector<std::string> failures;
  for (const net::Endpoint& given : *endpoints) {
    const net::Endpoint endpoint = *route ? (*route)->destination(given) : given;
    const auto found = net::systemLookUp(endpoint.host, endpoint.port);
    if (found) return;
    failures.push_back("cannot resolve " + found.error().context());
  }
  throw std::runtime_error(hideExpanded(config.properties(), joinList(failures, "; ")));
}

/// Kafka's tools replace an application's serializers with their own, and do not check the keys of other clients.
bool isIgnored(std::string_view key, ClientKind kind) {
  constexpr std::string_view kReplaced[] = {"key.serializer", "value.serializer", "key.deserializer",
                                            "value.deserializer"};
  return key.empty() || std::find(std::begin(kReplaced), std::end(kReplaced), key) != std::end(kReplaced) ||
         (client::findConfig(key) != nullptr && client::findConfig(key, kind) == nullptr);
}

/// Only a client knows all of its rules, so this creates one with a configuration that it must refuse.
[[noreturn]] void throwAllProblems(const Config& invalid, ClientKind kind) {
  Error error;
  if (kind == ClientKind::Producer) error = detail::makeProducerBackend(invalid, nullptr).error_or({});
  if (kind == ClientKind::Consumer) error = detail::makeConsumerBackend(invalid).error_or({});
  if (kind == ClientKind::Admin) static_cast<void>(Admin(invalid));
  throwError(error);
}

void warnDeprecated(const Arguments& arguments, std::string_view old, std::string_view current) {
  if (old.empty() || !arguments.has(old)) return;
  say(formatted("Warning: --{} is deprecated and will be removed in a future version. Use --{} instead.", old,
                current));
}

PropertyMap loadProperties(const std::string& path, Properties::EndBlanks blanks, std::string_view errorPrefix = "") {
  const auto file = Properties::load(path, blanks);
  if (!file) throw std::runtime_error(std::string(errorPrefix) + file.error().context());
  PropertyMap properties;
  for (const auto& entry : file->entries()) properties[entry.key] = entry.value;
  return properties;
}

std::string variable(const char* name) {
  const char* const value = std::getenv(name);
  return value != nullptr ? value : "";
}

/// Reads the file that KLAMM_CONFIG names, if any.
PropertyMap defaultProperties(const Arguments& arguments) {
  const std::string path = variable("KLAMM_CONFIG");
  if (path.empty()) return {};
  PropertyMap properties = loadProperties(path, Properties::EndBlanks::Drop, "KLAMM_CONFIG: ");
  // With a service's file, a command that names none of these would move its offsets, fence its producer or start where
  // it does.
  for (const char* key : {"group.id", "group.instance.id", "transactional.id", "auto.offset.reset"})
    properties.erase(key);
  // Either choice could delete a topic in the wrong cluster.
  const std::string servers = variable("KLAMM_BOOTSTRAP");
  if (servers.empty() || arguments.has("bootstrap-server") || arguments.has("bootstrap-controller")) return properties;
  for (const char* key : {"bootstrap.servers", "bootstrap.controllers", "metadata.broker.list"}) {
    if (const auto found = properties.find(key); found != properties.end() && found->second != servers)
      throw UsageError("KLAMM_BOOTSTRAP and the file in KLAMM_CONFIG name different brokers: unset one, or use -b");
  }
  return properties;
}

/// Reads the file of these options.
PropertyMap propertiesInFile(const Arguments& arguments, const ConfigOptions& options) {
  const bool isForClient = options.file.ends_with("command-config");
  // The other files have separators, such as ", ".
  const auto blanks = isForClient ? Properties::EndBlanks::Drop : Properties::EndBlanks::Keep;
  for (const std::string_view option : {options.file, options.deprecatedFile}) {
    if (!option.empty() && arguments.has(option)) return loadProperties(arguments.required(option), blanks);
  }
  return options.file == "command-config" ? defaultProperties(arguments) : PropertyMap();
}

}  // namespace

std::optional<net::Endpoint> parseEndpoint(std::string_view text) {
  const auto endpoints = client::parseBootstrap(text);
  if (!endpoints || endpoints->size() != 1 || !text.ends_with(formatted(":{}", endpoints->front().port)))
    return std::nullopt;
  return endpoints->front();
}

bool isResolvable(const std::string& host) { return net::systemLookUp(host, 0).has_value(); }

PropertyMap readPropertiesFile(const std::string& path) { return loadProperties(path, Properties::EndBlanks::Drop); }

PropertyMap readProperties(const Arguments& arguments, const ConfigOptions& options) {
  warnDeprecated(arguments, options.deprecatedFile, options.file);
  warnDeprecated(arguments, options.deprecatedProperties, options.properties);
  for (const auto& [current, old] :
       {std::pair(options.file, options.deprecatedFile), std::pair(options.properties, options.deprecatedProperties)})
    if (!current.empty() && !old.empty() && arguments.has(current) && arguments.has(old))
      throw UsageError(formatted("Options --{} and --{} cannot be specified together.", current, old));
  PropertyMap properties = propertiesInFile(arguments, options);
  for (const std::string_view option : {options.properties, options.deprecatedProperties}) {
    if (option.empty()) continue;
    for (auto& [key, value] : parsePairs(arguments.all(option))) properties[key] = std::move(value);
  }
  // Now, so that defaults do not conflict with librdkafka's keys, and nothing that the tool adds is ever expanded.
  std::vector<std::string> warnings;
  if (const Status expanded = expandVariables(properties, warnings, ErrorCode::InvalidClientConfig); !expanded)
    throwError(expanded.error());
  for (const std::string& warning : warnings) client::logOf({}).warn("{}", warning);
  // The producer's keys must wait until the kind of client is known. The consumer's cannot affect another client.
  if (const Status renamed = client::renameLibrdkafkaKeys(properties, ClientKind::Consumer); !renamed)
    throwError(renamed.error());
  return properties;
}

Config clientConfig(PropertyMap properties, ClientKind kind) {
  Config config = unresolvedConfig(std::move(properties), kind);
  for (const std::string_view key : {"bootstrap.servers", "bootstrap.controllers"}) requireAddress(config, key);
  return config;
}

std::vector<std::string> bootstrapAddresses(const Config& config) {
  const std::string servers = config.find("bootstrap.servers").value_or("");
  client::ClientSettings settings{.bootstrap = client::parseBootstrap(servers).value_or(std::vector<net::Endpoint>()),
                                  .route = client::routeOf(config).value_or(nullptr),
                                  .canonicalBootstrap = client::usesCanonicalNames(config)};
  if (!settings.canonicalBootstrap || !client::applyCanonicalNames(settings)) return splitDistinct(servers);
  std::vector<std::string> addresses;
  for (const net::Endpoint& endpoint : settings.bootstrap) addresses.push_back(endpoint.toString());
  return addresses;
}

Config unresolvedConfig(PropertyMap properties, ClientKind kind) {
  std::erase_if(properties, [kind](const auto& property) { return isIgnored(property.first, kind); });
  client::dropKeysOfOtherClients(properties, kind);
  Config given;
  for (const auto& [key, value] : properties) given.setUnchecked(key, value);
  const client::CheckedConfig checked(given);
  if (!checked.status()) throwAllProblems(given.setLogger(nullptr), kind);
  return checked.config();
}

void mergeBootstrap(PropertyMap& properties, const Arguments& arguments) {
  mergeOption(properties, arguments, "bootstrap-server", "bootstrap.servers", variable("KLAMM_BOOTSTRAP"));
  if (!properties.contains("bootstrap.servers"))
    throw UsageError("--bootstrap-server must be specified, or KLAMM_BOOTSTRAP must be set");
}

void mergeBrokerList(PropertyMap& properties, const Arguments& arguments) {
  warnDeprecated(arguments, "broker-list", "bootstrap-server");
  mergeOption(properties, arguments, "broker-list", "bootstrap.servers", "");
  mergeBootstrap(properties, arguments);
}

PropertyMap quickProperties(const Arguments& arguments, std::string_view clientId) {
  PropertyMap properties = readProperties(
      arguments,
      {.file = "command-config", .deprecatedFile = "", .properties = "command-property", .deprecatedProperties = ""});
  const std::string servers = variable("KLAMM_BOOTSTRAP");
  mergeOption(properties, arguments, "bootstrap-server", "bootstrap.servers",
              servers.empty() ? "localhost:9092" : servers);
  properties.try_emplace("client.id", clientId);
  return properties;
}

Config adminConfig(const Arguments& arguments, std::string_view clientId) {
  return adminConfig(
      arguments,
      readProperties(arguments,
                     {.file = "command-config", .deprecatedFile = "", .properties = "", .deprecatedProperties = ""}),
      clientId);
}

Config adminConfig(const Arguments& arguments, PropertyMap properties, std::string_view clientId) {
  if (arguments.has("bootstrap-controller") && arguments.has("bootstrap-server"))
    throw UsageError("argument --bootstrap-controller: not allowed with argument --bootstrap-server");
  if (arguments.has("bootstrap-controller")) {
    properties.erase("bootstrap.servers");
    properties["bootstrap.controllers"] = arguments.required("bootstrap-controller");
  } else if (arguments.has("bootstrap-server") || !properties.contains("bootstrap.controllers")) {
    properties.erase("bootstrap.controllers");
    mergeBootstrap(properties, arguments);
  }
  properties.try_emplace("client.id", clientId);
  return clientConfig(std::move(properties), ClientKind::Admin);
}

std::string reasonOf(const KafkaException& error) {
  return printable(error.error().context().empty() ? error.what() : std::string(error.error().context()));
}

void mergeOption(PropertyMap& properties, const Arguments& arguments, std::string_view option, std::string_view key,
                 std::string_view byDefault) {
  if (arguments.has(option))
    properties[std::string(key)] = arguments.required(option);
  else if (!byDefault.empty())
    properties.try_emplace(std::string(key), byDefault);
}

}  // namespace klamm::tools
