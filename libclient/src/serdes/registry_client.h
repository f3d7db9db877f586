#pragma once
// A cache in front of the registry's REST API, which finds the schemas for readers and writers. The errors are those of
// registry_rest.h, and context() is a full message.

#include <atomic>
#include <cstdint>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "serdes/caches.h"
#include "serdes/registry_rest.h"

namespace klamm::serdes {

/// How long a call waits before it returns a cached failure, so that the application's retry loop does not spin.
inline constexpr Duration kFailurePause = Millis(20);

/// Threading: value type.
struct ResolvedSchema {
  RegisteredSchema registered = {};
  SchemaSource source = {};
  std::optional<std::string> readRule = {};  ///< the name of a rule that a reader must run
};

/// What a writer knows before it asks the registry. Threading: value type.
struct WriterRequest {
  WriterSettings settings = {};
  std::string subject = {};
  /// Required if settings.usesOwnSchema(). Otherwise, if it is set and settings.strict is true, it must be a version of
  /// the subject, or the registry must find it compatible with the chosen one.
  std::optional<Schema> schema = {};
  /// Subjects and schemas to register or look up first, in this order. A reference with version 0 means one of them.
  std::vector<std::pair<std::string, Schema>> imports = {};
  bool serialized = false;  ///< asks for a Protobuf schema as a descriptor
  /// Also fetches the registry's copy of the writer's own schema. Normalizing can change the indexes of nested
  /// messages.
  bool needsSource = false;
};

/// Each call blocks for at most schema.registry.timeout.ms. Threads that need the same schema share one request. A
/// failure is cached for a short time, so that an application that retries does not flood the registry.
/// Threading: thread-safe.
class RegistryClient {
 public:
  using SchemaResult = Result<std::shared_ptr<const ResolvedSchema>>;

  /// Sends nothing. Ignores the keys of Kafka's clients. Fails with InvalidClientConfig.
  [[nodiscard]] static Result<std::shared_ptr<RegistryClient>> create(const Config& config,
                                                                      RegistryEnvironment environment = {});
  RegistryClient(RegistrySettings settings, RegistryEnvironment environment);

  /// Returns a record's schema, and caches it. Fails with SerializationFailed only if the registry says that there is
  /// no such schema, which we call a miss. No other error means that the record is bad. `subject` is the record's
  /// topicSubject(). The same number may mean another schema for another subject.
  ///
  /// Caching a miss is risky: the registry may assign that id a moment later, and a good record would then be skipped.
  /// A cached miss therefore counts only if it is newer than `receivedAt`, the time at which the record arrived, or if
  /// the registry is far from assigning that id. Otherwise the client asks again, at most every 10 ms. `receivedAt`
  /// defaults to now; pass the time at which poll() returned, and all its records share a miss.
  ///
  /// An interrupted call fails with Wakeup within about 20 ms. A thread that was waiting for its result then sends its
  /// own request.
  [[nodiscard]] SchemaResult schemaOf(const SchemaId& id, std::string_view subject = {},
                                      std::optional<TimePoint> receivedAt = {}, IsInterrupted isInterrupted = {});
  /// Registers or finds the schema to write with. Each call asks the registry, so keep the result. Its source is empty
  /// if settings.usesOwnSchema(), unless it needsSource. Refuses a schema with rules.
  [[nodiscard]] SchemaResult writerSchema(const WriterRequest& request);
  /// Starts requests that bypass the cache: `client.call().resolve(schema)`.
  [[nodiscard]] RegistryCall call() { return RegistryCall(connection_); }

  /// Makes all current and later requests fail with Cancelled, within about 20 ms. A signal handler may call it.
  void cancel() noexcept { connection_.cancel(); }
  [[nodiscard]] const RegistryConnection& connection() const noexcept { return connection_; }

 private:
  struct Lookup;
  struct Query;

  SchemaResult lookUpShared(const Query& query);
  /// Returns a cached result, or waits for that of another thread's request. Returns null if the caller must send the
  /// request itself, though not before `notBefore`.
  std::shared_ptr<const Lookup> awaitOrClaim(const Query& query, TimePoint deadline, TimePoint& notBefore);
  void cacheResult(const Query& query, Lookup lookup, int status);
  [[nodiscard]] bool isPastKnownIds(const SchemaId& id) const noexcept;
  bool isFarFromAssigned(const Query& query, RegistryCall& call);

  RegistryConnection connection_;
  std::atomic<std::int32_t> highestId_ = 0;
  Mutex mutex_;
  CondVar finished_;
  std::set<std::string> running_ KLAMM_GUARDED_BY(mutex_);
  LruCache<Lookup> successes_ KLAMM_GUARDED_BY(mutex_);
  LruCache<Lookup> failures_ KLAMM_GUARDED_BY(mutex_);             ///< separate, so that garbage cannot evict schemas
  std::shared_ptr<const Lookup> outage_ KLAMM_GUARDED_BY(mutex_);  ///< a failure that is repeated for all ids
  std::string lastUnavailable_ KLAMM_GUARDED_BY(mutex_);
};

}  // namespace klamm::serdes
