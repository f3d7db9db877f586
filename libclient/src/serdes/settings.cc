#include "serdes/settings.h"

#include <algorithm>
#include <chrono>
#include <initializer_list>
#include <utility>

#include "base/config_providers.h"
#include "base/encoding.h"
#include "base/format.h"
#include "base/problems.h"
#include "base/text.h"
#include "base/url.h"
#include "client/config/config_table.h"
#include "client/config/serdes_keys.h"
#include "security/jaas_config.h"

namespace klamm::serdes {
namespace {

using client::kRegistryPrefix;

template <class... Args>
auto badSetting(std::format_string<Args...> format, Args&&... args) {
  return fail(ErrorCode::InvalidClientConfig, formatted(format, std::forward<Args>(args)...));
}

bool startsWithAny(std::string_view text, std::initializer_list<std::string_view> starts) {
  return std::any_of(starts.begin(), starts.end(), [&](std::string_view start) { return text.starts_with(start); });
}

/// Reads the keys of the tables.
struct SettingsReader {
  [[nodiscard]] std::string text(std::string_view name) const {
    auto value = config.find(std::string(kRegistryPrefix).append(name));
    if (!value) value = config.find(name);
    if (value) return std::string(trimmed(*value));
    const char* fallback = client::findSerdesKey(name)->defaultValue;
    return fallback == nullptr ? "" : fallback;
  }
  [[nodiscard]] std::string word(std::string_view name) const { return lowerCase(text(name)); }
  [[nodiscard]] bool has(std::string_view name) const { return !text(name).empty(); }
  [[nodiscard]] bool flag(std::string_view name) const { return word(name) == "true"; }
  [[nodiscard]] std::int32_t number(std::string_view name) const {
    return parseDecimal<std::int32_t>(text(name)).value_or(0);
  }

  /// Returns the position of the value in `classes`, which has the Java name and the short name of each.
  [[nodiscard]] Result<int> choice(const std::string& name, std::string_view package,
                                   std::initializer_list<std::pair<std::string_view, std::string_view>> classes) const {
    std::string value = word(name);
    if (value.starts_with(package)) value.erase(0, package.size());
    std::string known;
    int index = 0;
    for (const auto& [javaName, shortName] : classes) {
      if (value == lowerCase(javaName) || value == shortName) return index;
      if (index > 0) known += ", ";
      known += formatted("{} ({})", shortName, javaName);
      ++index;
    }
    return badSetting("{}={} is invalid: the value must be one of {}", name,
                      hideExpanded(config.properties(), text(name)), known);
  }

  const Config& config;
};

bool isRegistryTlsKey(std::string_view name) {
  if (!name.starts_with(kRegistryPrefix)) return false;
  name.remove_prefix(kRegistryPrefix.size());
  return client::findConfig(name) != nullptr && startsWithAny(name, {"ssl.truststore.", "ssl.keystore.", "ssl.key.",
                                                                     "ssl.protocol", "ssl.enabled.", "ssl.endpoint."});
}

struct FixedKey {
  std::string_view name;
  std::string_view package;
  std::string_view value;
};
constexpr std::string_view kIdPackage = "io.confluent.kafka.serializers.schema.id.";
constexpr FixedKey kFixedKeys[] = {
    {"key.schema.id.deserializer", kIdPackage, "DualSchemaIdDeserializer"},
    {"value.schema.id.deserializer", kIdPackage, "DualSchemaIdDeserializer"},
    {"skip.known.types", "", "true"},
    {"reference.subject.name.strategy", "io.confluent.kafka.serializers.subject.",
     "DefaultReferenceSubjectNameStrategy"},
    {"context.name.strategy", "io.confluent.kafka.serializers.context.", "NullContextNameStrategy"}};

Status checkKeys(const Config& config) {
  Problems problems;
  std::vector<std::string_view> known;
  for (const auto table : {client::registryKeys(), client::serializerKeys()}) {
    for (const ConfigSpec& key : table) known.push_back(key.name);
  }
  for (const auto& [name, value] : config.properties()) {
    if (const ConfigSpec* key = client::findSerdesKey(name)) {
      problems.add(validateValue(*key, value, ErrorCode::InvalidClientConfig));
      continue;
    }
    bool isFixed = true;
    problems.take(checkFixedKey(name, value), isFixed);
    if (isFixed || client::findConfig(name) != nullptr || isRegistryTlsKey(name)) continue;
    const std::string_view nearest = nearestKey(name, known);
    const std::string hint = nearest.empty() ? "" : formatted("; did you mean {}?", nearest);
    if (startsWithAny(name, {kRegistryPrefix, "basic.auth.", "bearer.auth.", "proxy.host", "proxy.port",
                             "rule.executors", "rule.actions", "context.name.strategy", "use.latest.", "use.schema.",
                             "skip.known.types", "reference.subject.", "key.schema.id.", "value.schema.id."}))
      problems.add(formatted("the schema registry client does not support {}{}", name, hint));
    else if (!hint.empty())
      client::logOf(config).warn("unknown configuration key {} is ignored{}", name, hint);
  }
  return problems.status();
}

/// Removes "user:password@" from a URL and returns it decoded.
Result<std::string> takeUserInfo(std::string& text, std::string_view key) {
  Url url = Url::parse(text, Url::Password::Raw);
  const std::string userInfo = std::exchange(url.userInfo, std::nullopt).value_or("");
  text = url.text();
  if (!url.isHttp() || url.fragment || text.contains(' '))
    return badSetting("{} must have the form http://host:port or https://host:port", key);
  return urlDecoded(userInfo);
}

/// Returns "user:password", or an empty string.
Result<std::string> basicCredentials(const SettingsReader& keys, const std::string& inUrl) {
  const std::string source = keys.word("basic.auth.credentials.source");
  const std::string userInfo = keys.text("basic.auth.user.info");
  if (source == "user_info" || !userInfo.empty()) {
    if (!inUrl.empty() || (!source.empty() && source != "user_info"))
      return badSetting("basic.auth.user.info needs basic.auth.credentials.source=USER_INFO and a URL without a user");
    if (userInfo.find(':') == std::string::npos) return badSetting("basic.auth.user.info must be user:password");
    return userInfo;
  }
  if (source != "sasl_inherit") return inUrl.empty() || inUrl.find(':') != std::string::npos ? inUrl : inUrl + ':';
  const auto user = keys.config.find("sasl.username");
  const auto password = keys.config.find("sasl.password");
  if (inUrl.empty() && user && password) return *user + ':' + *password;
  const auto jaas = security::JaasConfig::parse(keys.config.find("sasl.jaas.config").value_or(""));
  if (!inUrl.empty() || !jaas || !jaas->option("username") || !jaas->option("password"))
    return badSetting("SASL_INHERIT needs a username and a password in sasl.jaas.config, and a URL without a user");
  return *jaas->option("username") + ':' + *jaas->option("password");
}

Status readOAuth(const SettingsReader& keys, HttpRequest request, RegistrySettings& settings) {
  constexpr std::string_view kEndpoint = "bearer.auth.issuer.endpoint.url";
  const std::string source = keys.word("bearer.auth.credentials.source");
  const std::string id = keys.text("bearer.auth.client.id");
  const std::string secret = keys.text("bearer.auth.client.secret");
  const std::string scope = keys.text("bearer.auth.scope");
  request.url = keys.text(kEndpoint);
  if (source == "static_token" && !keys.has("bearer.auth.token"))
    return badSetting("STATIC_TOKEN needs bearer.auth.token");
  if (source != "oauthbearer" && (request.url + id + secret + scope).empty()) return {};
  if (keys.has("bearer.auth.token")) return badSetting("bearer.auth.token and OAuth are both configured: remove one");
  if (id.empty() || secret.empty())
    return badSetting("OAuth needs bearer.auth.client.id and bearer.auth.client.secret");
  KLAMM_TRY_ASSIGN(const std::string userInfo, takeUserInfo(request.url, kEndpoint));
  if (!userInfo.empty()) return badSetting("{} must not have a user", kEndpoint);
  request.method = "POST";
  request.headers = {"Accept: application/json", "Content-Type: application/x-www-form-urlencoded",
                     "Authorization: Basic " + toBase64(id + ':' + secret)};
  request.body = "grant_type=client_credentials" + (scope.empty() ? "" : "&scope=" + urlEncoded(scope));
  settings.tokenRequest = std::move(request);
  settings.clientSecret = secret;
  return {};
}

Status addServer(const SettingsReader& keys, HttpRequest server, RegistrySettings& settings) {
  KLAMM_TRY_ASSIGN(const std::string inUrl, takeUserInfo(server.url, "schema.registry.url"));
  if (Url::parse(server.url).query) return badSetting("schema.registry.url must not have a query");
  while (server.url.ends_with('/')) server.url.pop_back();
  KLAMM_TRY_ASSIGN(const std::string basic, basicCredentials(keys, inUrl));
  const std::string token = keys.text("bearer.auth.token");
  if (!basic.empty() && (!token.empty() || settings.tokenRequest))
    return badSetting("the schema registry has both basic and bearer credentials: remove one");
  server.maxResponseBytes = std::size_t{16} << 20U;
  server.headers = {"Accept: application/vnd.schemaregistry.v1+json, application/json",
                    "Content-Type: application/vnd.schemaregistry.v1+json", "Confluent-Accept-Unknown-Properties: true",
                    "Expect:"};
  const auto addIfSet = [&](const char* start, const std::string& value) {
    if (!value.empty()) server.headers.push_back(start + value);
  };
  addIfSet("Authorization: Basic ", toBase64(basic));
  addIfSet("Authorization: Bearer ", token);
  addIfSet("target-sr-cluster: ", keys.text("bearer.auth.logical.cluster"));
  addIfSet("Confluent-Identity-Pool-Id: ", keys.text("bearer.auth.identity.pool.id"));
  settings.secrets.insert(settings.secrets.end(), {token, toBase64(basic), basic.substr(basic.find(':') + 1)});
  settings.servers.push_back(std::move(server));
  return {};
}

}  // namespace

Result<bool> checkFixedKey(std::string_view name, std::string_view value) {
  for (const FixedKey& key : kFixedKeys) {
    if (key.name != name) continue;
    value = trimmed(value);
    if (value.starts_with(key.package)) value.remove_prefix(key.package.size());
    if (lowerCase(value) == lowerCase(key.value)) return true;
    return badSetting("the schema registry client supports only {}={}", name, key.value);
  }
  return false;
}

Result<RegistrySettings> RegistrySettings::from(const Config& config) {
  KLAMM_TRY(checkKeys(config));
  const SettingsReader keys{config};
  RegistrySettings settings{
      .tokenExpiryBuffer = std::chrono::seconds(keys.number("bearer.auth.cache.expiry.buffer.seconds")),
      .callTimeout = Millis(keys.number("schema.registry.timeout.ms")),
      .maxRetries = keys.number("max.retries"),
      .backoff = {Millis(keys.number("retries.wait.ms")), Millis(keys.number("retries.max.wait.ms"))},
      .cacheSize = static_cast<std::size_t>(keys.number("max.schemas.per.subject")),
      .missCacheSize = static_cast<std::size_t>(keys.number("missing.cache.size")),
      .missTtl = std::chrono::seconds(keys.number("missing.id.cache.ttl.sec"))};
  Config tlsKeys;  // every request copies these, so they exclude the application's callbacks
  for (const auto& [name, value] : config.properties()) {
    if (name.starts_with(kRegistryPrefix)) tlsKeys.setUnchecked(name.substr(kRegistryPrefix.size()), value);
  }
  const auto prefixed = [tlsKeys](std::string_view name) { return tlsKeys.find(name); };
  auto tls = net::tlsSettings(prefixed, net::TlsRole::Client, ErrorCode::InvalidClientConfig);
  if (!tls) return badSetting("schema.registry.ssl.*: {}", tls.error().context());
  HttpRequest request{.connectTimeout = Millis(keys.number("http.connect.timeout.ms")),
                      .readTimeout = Millis(keys.number("http.read.timeout.ms")),
                      .tls = *std::move(tls),
                      .tlsKeys = prefixed};
  KLAMM_TRY(readOAuth(keys, request, settings));
  for (std::string& url : splitDistinct(keys.text("schema.registry.url"))) {
    request.url = std::move(url);
    KLAMM_TRY(addServer(keys, request, settings));
  }
  if (settings.servers.empty()) return badSetting("schema.registry.url is not set");
  return settings;
}

Result<WriterSettings> WriterSettings::from(const Config& config, SerializationRole role) {
  for (const ConfigSpec& key : client::serializerKeys()) {
    const auto value = config.find(key.name);
    const Status valid = value ? validateValue(key, *value, ErrorCode::InvalidClientConfig) : Status();
    if (!valid) return fail(hideExpanded(config.properties(), valid.error()));
  }
  const SettingsReader keys{config};
  const std::string part = role == SerializationRole::Key ? "key" : "value";
  KLAMM_TRY_ASSIGN(const int strategy,
                   keys.choice(part + ".subject.name.strategy", "io.confluent.kafka.serializers.subject.",
                               {{"TopicNameStrategy", "topic"},
                                {"RecordNameStrategy", "record"},
                                {"TopicRecordNameStrategy", "topic_record"}}));
  KLAMM_TRY_ASSIGN(const int form,
                   keys.choice(part + ".schema.id.serializer", kIdPackage,
                               {{"PrefixSchemaIdSerializer", "prefix"}, {"HeaderSchemaIdSerializer", "header"}}));
  WriterSettings settings{.role = role,
                          .strategy = static_cast<SubjectStrategy>(strategy),
                          .form = static_cast<WireForm>(form),
                          .id = keys.number("use.schema.id"),
                          .normalize = keys.flag("normalize.schemas"),
                          .validateJson = keys.flag("json.fail.invalid.schema")};
  const bool usesLatest = keys.flag("use.latest.version");
  if (int{usesLatest} + int{settings.id >= 0} + int{keys.flag("auto.register.schemas")} > 1)
    return badSetting("use only one of auto.register.schemas=true, use.latest.version=true and use.schema.id");
  if (usesLatest) {
    settings.choice = Choice::Latest;
    settings.strict = keys.flag("latest.compatibility.strict");
    if (const auto ttl = keys.number("latest.cache.ttl.sec"); ttl >= 0) settings.latestTtl = std::chrono::seconds(ttl);
  } else if (settings.id >= 0) {
    settings.choice = Choice::Id;
    settings.strict = keys.flag("id.compatibility.strict");
  } else if (keys.word("auto.register.schemas") == "false") {
    settings.choice = Choice::LookUp;
  }
  return settings;
}

std::string topicSubject(std::string_view topic, SerializationRole role) {
  return std::string(topic) + (role == SerializationRole::Key ? "-key" : "-value");
}

Result<std::string> WriterSettings::subject(std::string_view topic, std::string_view recordName) const {
  const std::string_view part = role == SerializationRole::Key ? "key" : "value";
  if (strategy == SubjectStrategy::TopicName) return topicSubject(topic, role);
  if (recordName.empty())
    return badSetting("{}.subject.name.strategy needs a schema with a name, or a JSON schema with a title", part);
  return strategy == SubjectStrategy::RecordName ? std::string(recordName) : formatted("{}-{}", topic, recordName);
}

}  // namespace klamm::serdes
