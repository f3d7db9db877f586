#include "client/config/serdes_keys.h"

namespace klamm::client {
namespace serdes_keys {

using namespace config_ranges;
using enum ConfigType;

constexpr ConfigSpec kRegistry[] = {
    {"schema.registry.url", List, nullptr, addresses(),
     "The URLs of one registry's servers. The client moves to the next when one fails. A URL may have a path, and a "
     "percent-encoded user:password@."},
    {"schema.registry.timeout.ms", Int, "15000", atLeast(1),
     "Maximum time for one call, including its retries, tokens and references. Only Klamm has this key."},
    {"http.connect.timeout.ms", Int, "60000", atLeast(1), "Maximum time to connect to one server."},
    {"http.read.timeout.ms", Int, "60000", atLeast(1), "Maximum time for one response, once connected."},
    {"max.retries", Int, "3", atLeast(0), "How often a request is repeated after all servers were unavailable."},
    {"retries.wait.ms", Int, "250", atLeast(0),
     "The wait before the first retry. It doubles with each further one. Confluent's default is 1000."},
    {"retries.max.wait.ms", Int, "20000", atLeast(0), "Maximum wait before a retry."},
    {"max.schemas.per.subject", Int, "1000", atLeast(1),
     "The size of the schema cache, for all subjects together. Each serializer and deserializer also keeps this many "
     "topics, and this many schemas for each, plus up to 64."},
    {"missing.cache.size", Int, "1000", atLeast(1), "How many unknown ids and other failures are remembered."},
    {"missing.id.cache.ttl.sec", Int, "1", atLeast(0),
     "How long an unknown id is rejected without a request. This applies only if the id is more than 32 past the ids "
     "in use. Any other id may be assigned at any moment, so the client asks again for each record, at most every 10 "
     "ms."},
    {"basic.auth.credentials.source", String, nullptr, oneOfAnyCase("URL, USER_INFO, SASL_INHERIT"),
     "Takes the user and password from the URL, basic.auth.user.info or sasl.jaas.config. If unset, uses "
     "basic.auth.user.info if that is set, and otherwise the URL."},
    {"basic.auth.user.info", Password, nullptr, any, "The credentials as user:password."},
    {"bearer.auth.credentials.source", String, nullptr, oneOfAnyCase("STATIC_TOKEN, OAUTHBEARER"),
     "Uses bearer.auth.token, or OAuth client credentials. If unset, the other keys decide."},
    {"bearer.auth.token", Password, nullptr, any, "A fixed token."},
    {"bearer.auth.issuer.endpoint.url", String, nullptr, any, "The URL of the OAuth token endpoint."},
    {"bearer.auth.client.id", String, nullptr, any, "The OAuth client's id."},
    {"bearer.auth.client.secret", Password, nullptr, any, "The OAuth client's secret."},
    {"bearer.auth.scope", String, nullptr, any, "The OAuth scope to request."},
    {"bearer.auth.cache.expiry.buffer.seconds", Int, "300", atLeast(0),
     "How long before its expiry a token is replaced. It is used for at least half of its lifetime, unless the "
     "registry rejects it."},
    {"bearer.auth.logical.cluster", String, nullptr, any, "The registry's cluster id in Confluent Cloud."},
    {"bearer.auth.identity.pool.id", String, nullptr, any, "The identity pool in Confluent Cloud."},
};

constexpr ConfigSpec kSerializer[] = {
    {"auto.register.schemas", Boolean, nullptr, any,
     "Registers the serializer's schema. If false, the schema must already be in the subject. If unset, it is true "
     "unless use.latest.version or use.schema.id is in use."},
    {"use.latest.version", Boolean, "false", any, "Writes with the subject's latest schema."},
    {"latest.cache.ttl.sec", Int, "-1", atLeast(-1),
     "How long the latest schema is used before asking again. -1 means no limit."},
    {"latest.compatibility.strict", Boolean, "true", any,
     "With use.latest.version, the latest Avro schema must be able to read the serializer's. A Protobuf or JSON schema "
     "must be a version of the subject, or pass the registry's test against the latest."},
    {"use.schema.id", Int, "-1", atLeast(-1), "Writes with the schema that has this id. -1 means none."},
    {"id.compatibility.strict", Boolean, "true", any, "Like latest.compatibility.strict, for use.schema.id."},
    {"normalize.schemas", Boolean, "false", any, "Asks the registry to normalize a schema before it compares it."},
    {"key.subject.name.strategy", Class, "TopicNameStrategy", any,
     "Like value.subject.name.strategy, for keys. The default gives TOPIC-key."},
    {"value.subject.name.strategy", Class, "TopicNameStrategy", any,
     "TopicNameStrategy gives the subject TOPIC-value, RecordNameStrategy gives NAME, and TopicRecordNameStrategy "
     "gives TOPIC-NAME. NAME is the type's full name or a JSON schema's title. Java's full class names work too, as do "
     "topic, record and topic_record."},
    {"key.schema.id.serializer", Class, "prefix", any, "Like value.schema.id.serializer, for keys."},
    {"value.schema.id.serializer", Class, "prefix", any,
     "prefix writes the schema's id before the data, and header writes its GUID into a header. Java's "
     "PrefixSchemaIdSerializer and HeaderSchemaIdSerializer work too."},
    {"json.fail.invalid.schema", Boolean, "false", any,
     "Validates each JSON value against its schema before it is sent."},
};

}  // namespace serdes_keys

std::span<const ConfigSpec> registryKeys() noexcept { return serdes_keys::kRegistry; }
std::span<const ConfigSpec> serializerKeys() noexcept { return serdes_keys::kSerializer; }

const ConfigSpec* findSerdesKey(std::string_view name) noexcept {
  const std::string_view plain = name.substr(name.starts_with(kRegistryPrefix) ? kRegistryPrefix.size() : 0);
  for (const ConfigSpec& key : registryKeys()) {
    if (key.name == name || key.name == plain) return &key;
  }
  for (const ConfigSpec& key : serializerKeys()) {
    if (key.name == name) return &key;
  }
  return nullptr;
}

}  // namespace klamm::client
