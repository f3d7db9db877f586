#pragma once
// The Schema Registry's REST API, with authentication, failover and retries, and without a cache. The errors are:
//
//     RegistryUnavailable    no connection, a timeout, the status 408, 429 or 5xx, or a malformed response
//     RegistryAccessFailed   TLS, the status 401 or 403, a redirect, or a 4xx that is not a registry's
//     SerializationFailed    the registry understood the request and refused it
//     Cancelled              cancel() was called
//     Wakeup                 the caller was interrupted

#include <klamm/serdes/schema.h>

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/mutex.h"
#include "serdes/schema_source.h"
#include "serdes/settings.h"

namespace klamm::serdes {

inline constexpr std::int32_t kLatestVersion = -1;

/// Returns true if the caller no longer wants to wait. It may be null, and must not block.
using IsInterrupted = std::function<bool()>;

/// The rules of a schema that Klamm would have to run. Threading: value type.
struct DataRules {
  bool areKnown = false;                       ///< false if the response had no schema
  std::optional<std::string> forWriters = {};  ///< the name of the first one
  std::optional<std::string> forReaders = {};
};

/// The clock must outlive the client. Threading: value type.
struct RegistryEnvironment {
  const Clock* clock = &systemClock();
  HttpSender http = sendHttp;
  std::function<void(Duration)> sleep = {};  ///< replaces the real wait
};

/// The state that all calls to one registry share. Threading: thread-safe.
class RegistryConnection {
 public:
  RegistryConnection(RegistrySettings settings, RegistryEnvironment environment)
      : settings_(std::move(settings)), environment_(std::move(environment)) {}

  [[nodiscard]] const RegistrySettings& settings() const noexcept { return settings_; }
  [[nodiscard]] TimePoint now() const noexcept { return environment_.clock->now(); }
  /// Fails only if cancelled or interrupted, even if `time` has passed.
  [[nodiscard]] Status sleepUntil(TimePoint time, const IsInterrupted& isInterrupted) const;
  void cancel() noexcept { cancelled_ = true; }

 private:
  friend class RegistryCall;
  /// Returns the OAuth token. Fetches a new one if the current one is old, or equals `rejected`.
  Result<std::string> token(std::string_view rejected, Millis timeout, const IsInterrupted& isInterrupted);

  const RegistrySettings settings_;
  const RegistryEnvironment environment_;
  std::atomic<bool> cancelled_ = false;
  std::atomic<std::size_t> preferredServer_ = 0;
  Mutex mutex_;
  std::string token_ KLAMM_GUARDED_BY(mutex_);
  TimePoint renewTokenAt_ KLAMM_GUARDED_BY(mutex_);
};

/// Blocking requests that share one time limit, which starts at construction. Threading: one thread.
class RegistryCall {
 public:
  explicit RegistryCall(RegistryConnection& connection, IsInterrupted isInterrupted = {})
      : connection_(connection),
        isInterrupted_(std::move(isInterrupted)),
        deadline_(connection.now() + connection.settings().callTimeout) {}

  /// `serialized` asks for a Protobuf schema as a descriptor. The result's subject and version may be missing.
  /// A number is unique only within a context, which `subject` selects. If the registry refuses, asks again without it.
  Result<RegisteredSchema> byId(const SchemaId& id, std::string_view subject = {}, bool serialized = false);
  /// `query` is empty or starts with "?".
  Result<RegisteredSchema> version(std::string_view subject, std::int32_t version, std::string_view query = {});
  /// Older registries return no version.
  Result<RegisteredSchema> add(std::string_view subject, const Schema& schema, bool normalize);
  Result<RegisteredSchema> lookUp(std::string_view subject, const Schema& schema, bool normalize);
  /// Fetches the references, including soft-deleted ones. They are in the context of `subject`, unless they name one.
  Result<SchemaSource> resolve(const Schema& schema, std::string_view subject = {});
  /// Without a version, compares as a registration would. Empty means compatible.
  Result<std::vector<std::string>> incompatibilities(std::string_view subject, const Schema& schema,
                                                     std::optional<std::int32_t> version);
  Result<std::vector<std::string>> subjects();
  Result<std::vector<std::int32_t>> versions(std::string_view subject);
  /// Returns the deleted versions.
  Result<std::vector<std::int32_t>> remove(std::string_view subject, std::optional<std::int32_t> version,
                                           bool permanent);
  /// An empty subject means the registry's default.
  Result<std::string> compatibility(std::string_view subject);
  Result<std::string> setCompatibility(std::string_view subject, std::string_view level);

  [[nodiscard]] TimePoint deadline() const noexcept { return deadline_; }
  /// Describes the last successful response.
  [[nodiscard]] const DataRules& rules() const noexcept { return rules_; }
  /// These describe the last failure. They are 0 if there was no response.
  [[nodiscard]] int status() const noexcept { return outcome_.status; }
  [[nodiscard]] int errorCode() const noexcept { return outcome_.errorCode; }
  [[nodiscard]] bool schemaNotFound() const noexcept { return status() == 404 && errorCode() == 40403; }

 private:
  struct Request;
  struct Outcome {
    Error error = {};
    int status = 0;
    int errorCode = 0;
  };

  template <class T, class Parse>
  Result<T> fetch(Request request, const Parse& parse);
  Status send(const Request& request);
  Outcome tryEachServer(const Request& request);
  Outcome tryServer(const HttpRequest& server, const Request& request, TimePoint deadline);
  Outcome classifyResponse(const Request& request, const std::string& url, const HttpResponse& response,
                           const std::string& token) const;

  RegistryConnection& connection_;
  const IsInterrupted isInterrupted_;
  const TimePoint deadline_;
  Outcome outcome_;
  DataRules rules_;
};

}  // namespace klamm::serdes
