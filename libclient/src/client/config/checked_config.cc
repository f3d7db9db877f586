#include "client/config/checked_config.h"

#include <string>
#include <vector>

#include "base/format.h"
#include "client/config/config_table.h"
#include "client/config/foreign_keys.h"
#include "client/config/librdkafka_keys.h"

namespace klamm::client {
namespace {

/// Returns a configuration with the callbacks of `given`, and logs the warnings there.
Config withEntries(const Config& given, const ConfigEntries& entries, const std::vector<std::string>& warnings) {
  Config config;
  if (given.hasLogger()) config.setLogger(given.logSink(), given.logThreshold());
  config.setOAuthBearerTokenCallback(given.oauthBearerTokenCallback());
  for (const auto& [name, value] : entries) config.setUnchecked(name, value);
  for (const std::string& warning : warnings) logOf(given).warn("{}", warning);
  return config;
}

Config withKeysFor(ClientKind client, const Config& given) {
  ConfigEntries entries = given.properties();
  dropKeysOfOtherClients(entries, client);
  return withEntries(given, entries, {});
}

/// Adds the librdkafka key that an invalid value came from, if any.
Error withSource(const Error& invalid, std::string_view name, const ConfigEntries& given) {
  if (given.contains(name)) return invalid;
  for (const auto& [source, value] : given) {
    const ForeignKey* key = findForeignKey(source);
    if (key != nullptr && key->isRenamed() && key->target == name)
      return {invalid.code(), formatted("{} (set by {})", invalid.context(), source)};
  }
  return invalid;
}

}  // namespace

Result<Config> withVariablesExpanded(const Config& given) {
  ConfigEntries entries = given.properties();
  std::vector<std::string> warnings;
  KLAMM_TRY(expandVariables(entries, warnings, ErrorCode::InvalidClientConfig));
  return withEntries(given, entries, warnings);
}

CheckedConfig::CheckedConfig(const Config& given) : expanded_(given.properties()) {
  std::vector<std::string> warnings;
  add(expandVariables(expanded_, warnings, ErrorCode::InvalidClientConfig));
  ConfigEntries entries = expanded_;
  add(translateLibrdkafkaKeys(entries, warnings));
  std::erase_if(entries, [this](const auto& entry) {
    const Status valid = validateSetting(entry.first, entry.second);
    if (!valid) problems_.add(withSource(valid.error(), entry.first, expanded_));
    return !valid;
  });
  config_ = withEntries(given, entries, warnings);
}

CheckedConfig::CheckedConfig(const Config& given, ClientKind client) : CheckedConfig(withKeysFor(client, given)) {
  add(checkConfig(config_, client, logOf(config_)));
}

Status CheckedConfig::status() const {
  const Status status = problems_.status();
  return status ? status : fail(hideExpanded(expanded_, status.error()));
}

}  // namespace klamm::client
