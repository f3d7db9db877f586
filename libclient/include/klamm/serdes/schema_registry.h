#pragma once
// A client of a Schema Registry. Link klamm::serdes. docs/config/serdes.md lists the keys.

#include <klamm/detail/cxx23.h>

#include <klamm/config.h>
#include <klamm/detail/export.h>
#include <klamm/exceptions.h>
#include <klamm/serdes/schema.h>
#include <klamm/serializer.h>

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace klamm {

namespace detail {
struct RegistryState;
}  // namespace detail

/// The registry understood a request and refused it, like Java's RestClientException. Threading: value type.
class KLAMM_EXPORT SchemaRegistryException : public SerializationException {
 public:
  SchemaRegistryException(Error error, int status, int errorCode)
      : SerializationException(std::move(error)), status_(status), errorCode_(errorCode) {}
  /// Returns the HTTP status, such as 409 for an incompatible schema.
  [[nodiscard]] int status() const noexcept { return status_; }
  /// Returns Confluent's error code, such as 40401 for an unknown subject.
  [[nodiscard]] int errorCode() const noexcept { return errorCode_; }

 private:
  int status_;
  int errorCode_;
};

/// A handle to a registry, for the factories in avro.h, protobuf.h and json.h:
///
///     auto registry = klamm::SchemaRegistry::connect({{"schema.registry.url", "http://localhost:8081"}});
///
/// Copies share one client, whose cache serves their deserializers. The cache assumes that an id never changes its
/// meaning. If a temporary registry may restart empty, write GUIDs with value.schema.id.serializer=header.
///
/// A deserializer blocks in poll() while it fetches a schema that is new to it. It blames a record only if the data is
/// wrong or the registry says that its schema does not exist. Otherwise poll() throws one of the last two exceptions
/// below and keeps the position. A failure is repeated for up to 5 s without a request, after a pause of 20 ms each
/// time, so you may poll again at once. Consumer::wakeup() ends the wait within about 20 ms, and affects no other
/// consumer. To read the other partitions during an outage, catch AtRecord<RegistryUnavailableException> and pause its
/// topicPartition() for a while.
///
/// The methods below always ask the registry, and block for at most schema.registry.timeout.ms. They throw:
/// - SchemaRegistryException if the registry refuses the request.
/// - RegistryUnavailableException if it is down, overloaded or too slow. A change may still have been made.
/// - RegistryAccessException if TLS or the credentials fail, or if the URL is not a registry's. A deserializer also
///   throws it for a schema that it cannot use, such as one with an encryption rule.
///
/// A deserializer throws SchemaMismatchException if a record has another type than it expects.
///
/// Threading: thread-safe.
class KLAMM_EXPORT SchemaRegistry {
 public:
  /// Checks the settings and sends nothing. `config` may also hold the keys of a producer or consumer, and the defaults
  /// for serializers. Throws ConfigException.
  [[nodiscard]] static SchemaRegistry connect(const Config& config);
  /// Moving copies, so a handle is never empty.
  SchemaRegistry(const SchemaRegistry&) = default;
  SchemaRegistry& operator=(const SchemaRegistry&) = default;

  /// Adds a schema to a subject, unless it is already there, and returns its id. Java calls it register().
  std::int32_t registerSchema(std::string_view subject, const Schema& schema, bool normalize = false) const;
  /// Returns the id, GUID and version that a schema has in a subject.
  [[nodiscard]] RegisteredSchema getIdWithResponse(std::string_view subject, const Schema& schema,
                                                   bool normalize = false) const;
  /// Returns the id that a schema has in a subject.
  [[nodiscard]] std::int32_t getId(std::string_view subject, const Schema& schema, bool normalize = false) const;
  /// Returns the schema with this id.
  [[nodiscard]] Schema getSchemaById(std::int32_t id) const;
  /// Returns the schema with this GUID. Throws IllegalArgumentException unless `guid` is a UUID with dashes.
  [[nodiscard]] Schema getSchemaByGuid(std::string_view guid) const;
  /// Returns one version of a subject.
  [[nodiscard]] RegisteredSchema getSchemaMetadata(std::string_view subject, std::int32_t version) const;
  /// Returns the newest version of a subject.
  [[nodiscard]] RegisteredSchema getLatestSchemaMetadata(std::string_view subject) const;
  /// Returns the subjects that are not deleted.
  [[nodiscard]] std::vector<std::string> getAllSubjects() const;
  /// Returns the versions of a subject that are not deleted.
  [[nodiscard]] std::vector<std::int32_t> getAllVersions(std::string_view subject) const;

  /// Returns true if the subject's compatibility level allows the schema as its next version.
  [[nodiscard]] bool testCompatibility(std::string_view subject, const Schema& schema) const;
  /// Returns the reasons why testCompatibility() is false, or an empty list.
  [[nodiscard]] std::vector<std::string> testCompatibilityVerbose(std::string_view subject, const Schema& schema) const;
  /// Returns the level that applies to a subject, such as "BACKWARD". An empty subject means the registry's default.
  [[nodiscard]] std::string getCompatibility(std::string_view subject = {}) const;
  /// Sets the level of a subject. An empty subject means the registry's default.
  void updateCompatibility(std::string_view subject, std::string_view level) const;

  /// Deletes a subject and returns its versions. Records stay readable until you delete it again with `permanent`.
  std::vector<std::int32_t> deleteSubject(std::string_view subject, bool permanent = false) const;
  /// Deletes one version, in the same two steps as deleteSubject().
  void deleteSchemaVersion(std::string_view subject, std::int32_t version, bool permanent = false) const;

  /// Makes all current and later requests throw RegistryAccessException, including those of serializers and
  /// deserializers. Does not block. Call it only to shut down quickly.
  void close() const noexcept;

 private:
  friend struct detail::RegistryState;
  SchemaRegistry() = default;

  std::shared_ptr<const detail::RegistryState> state_;
};

/// A serializer that names its schema in each record. The first record for a topic blocks in send() while the
/// serializer registers or finds the schema, and throws as SchemaRegistry's methods do. A refused schema, or a value
/// that does not match it, causes SerializationException. Threading: thread-safe.
template <class T>
class KLAMM_EXPORT SchemaSerializer : public Serializer<T> {
 public:
  /// Asks the registry now, so that send() need not. Call it before you send from a callback or an event loop. If
  /// latest.cache.ttl.sec is set, send() asks again after that time.
  virtual void prepare(std::string_view topic, SerializationRole role = SerializationRole::Value) = 0;
};

}  // namespace klamm
