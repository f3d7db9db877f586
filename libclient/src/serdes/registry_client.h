#pragma once
// Finds the schemas for readers and writers. The errors are those of registry_rest.h, and context() is a full message.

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

/// The wait before a remembered failure is repeated.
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

/// Each call blocks for at most schema.registry.timeout.ms. Threads that need the same schema share one request. For a
/// short time after a failure, calls repeat it after a pause of 20 ms, so a retry loop neither spins nor floods the
/// registry. Threading: thread-safe.
class RegistryClient {
 public:
  using Found = Result<std::shared_ptr<const ResolvedSchema>>;

  /// Sends nothing. Ignores the keys of Kafka's clients. Fails with InvalidClientConfig.
  [[nodiscard]] static Result<std::shared_ptr<RegistryClient>> create(const Config& config, RegistrySeams seams = {});
  RegistryClient(RegistrySettings settings, RegistrySeams seams);

  /// Returns a record's schema, and caches it. Only SerializationFailed blames the record: there is no such schema.
  /// `subject` is the record's topicSubject(). The same number may mean another schema for another subject.
  ///
  /// A miss proves nothing about a record that arrives later, because the id may have been assigned since. A cached
  /// miss therefore counts only if it is newer than `receivedAt`, or if the registry is far from assigning that id.
  /// Otherwise the client asks again, at most every 10 ms. `receivedAt` defaults to now; pass the time at which poll()
  /// returned, and all its records share a miss.
  ///
  /// An interrupted call fails with Wakeup within about 20 ms. Another thread that waits for it then asks by itself.
  [[nodiscard]] Found schemaOf(const SchemaId& id, std::string_view subject = {},
                               std::optional<TimePoint> receivedAt = {}, IsInterrupted isInterrupted = {});
  /// Registers or finds the schema to write with. Each call asks the registry, so keep the result. Its source is empty
  /// if settings.usesOwnSchema(), unless it needsSource. Refuses a schema with rules.
  [[nodiscard]] Found writerSchema(const WriterRequest& request);
  /// Starts requests that bypass the cache: `client.call().resolve(schema)`.
  [[nodiscard]] RegistryCall call() { return RegistryCall(connection_); }

  /// Makes all current and later requests fail with Cancelled, within about 20 ms. A signal handler may call it.
  void cancel() noexcept { connection_.cancel(); }
  [[nodiscard]] const RegistryConnection& connection() const noexcept { return connection_; }

 private:
  struct Lookup;
  struct Query;

  Found share(const Query& query);
  /// Returns a lookup that answers the query, or null once the caller has the right to make one.
  std::shared_ptr<const Lookup> awaitTurn(const Query& query, TimePoint deadline, TimePoint& notBefore);
  void remember(const Query& query, Lookup lookup, int status);
  [[nodiscard]] bool isPastKnownIds(const SchemaId& id) const noexcept;
  bool isFarFromAssigned(const Query& query, RegistryCall& call);

  RegistryConnection connection_;
  std::atomic<std::int32_t> highestId_ = 0;
  Mutex mutex_;
  CondVar finished_;
  std::set<std::string> running_ KLAMM_GUARDED_BY(mutex_);
  LruCache<Lookup> successes_ KLAMM_GUARDED_BY(mutex_);
  LruCache<Lookup> failures_ KLAMM_GUARDED_BY(mutex_);             ///< separate, so that garbage cannot evict schemas
  std::shared_ptr<const Lookup> outage_ KLAMM_GUARDED_BY(mutex_);  ///< a failure that is repeated for all keys
  std::string lastUnavailable_ KLAMM_GUARDED_BY(mutex_);
};

}  // namespace klamm::serdes
