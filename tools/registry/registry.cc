#include <klamm/registry.h>

#include <list>

#include "base/mutex.h"
#include "base/process.h"
#include "base/thread.h"
#include "base/time_limit.h"
#include "registry/api.h"
#include "registry/store.h"

namespace klamm {

using registry::Code;
using registry::errorResponse;
namespace http = broker::http;

/// Connects the HTTP server, the API and the store. Each request has its own thread, but only one may use the store at
/// a time. So the requests that need the cluster take turns, in order of arrival. The others are served from memory.
class [[gnu::visibility("hidden")]] EmbeddedRegistry::Service {
 public:
  Service(const Config& config, const EmbeddedRegistryOptions& options)
      : timeout_(options.timeout), store_(config, options.topic, [this](std::string_view record) {
          const MutexLock lock(stateMutex_);
          return state_.apply(record);
        }) {
    if (timeout_ <= Millis(0)) throwError({ErrorCode::InvalidClientConfig, "the registry's timeout must be positive"});
    store_.setDeadline(after(systemClock().now(), timeout_));
    store_.open();
    const http::ServerOptions serverOptions{
        .purpose = "the schema registry",
        .host = options.host,
        .port = options.port,
        .allowedHosts = options.allowedHosts,
        .threads = http::kMaxConnections,
        .maxBodyBytes = 2 * registry::kMaxRecordBytes,
        .headers = {{"X-Content-Type-Options", "nosniff"}, {"Cross-Origin-Resource-Policy", "same-origin"}},
        .allowsPutAndDelete = true};
    auto server = http::Server::open(serverOptions, [this](const http::Request& request) { return handle(request); });
    if (!server) throwError(server.error());
    server_ = *std::move(server);
    watcher_ = startThread([this] { watch(); });
  }
  ~Service() {
    store_.stop();
    {
      const MutexLock lock(queueMutex_);
      isStopped_ = true;
      stopped_.notifyAll();
    }
    watcher_.join();
  }

  [[nodiscard]] std::string url() const { return server_->url(); }

 private:
  /// While the cluster is down, only this many requests may wait. That leaves connections for lookups of known ids.
  static constexpr std::size_t kMaxStalled = http::kMaxConnections / 2;
  static constexpr Millis kStalledAfter{2000};
  static constexpr Millis kWatchInterval{500};
  static constexpr Millis kWatchIntervalAfterRefusal{5000};

  /// A request's place in the queue.
  class Turn {
   public:
    explicit Turn(Service& service) : service_(service) {}
    ~Turn() {
      const MutexLock lock(service_.queueMutex_);
      service_.queue_.remove(this);
      service_.queueChanged_.notifyAll();
    }

    [[nodiscard]] bool await(TimePoint deadline) {
      const MutexLock lock(service_.queueMutex_);
      auto& queue = service_.queue_;
      if (queue.empty()) service_.lastProgress_ = systemClock().now();
      const bool isSurplus = queue.size() >= kMaxStalled;
      queue.push_back(this);
      const auto isFirst = [this]() KLAMM_REQUIRES(service_.queueMutex_) { return service_.queue_.front() == this; };
      for (;;) {
        const TimePoint end = isSurplus ? std::min(deadline, service_.lastProgress_.load() + kStalledAfter) : deadline;
        if (systemClock().now() >= end) return false;
        if (service_.queueChanged_.waitUntil(service_.queueMutex_, end, isFirst)) return true;
      }
    }

   private:
    Service& service_;
  };

  [[nodiscard]] bool awaitStop(Millis limit) {
    const MutexLock lock(queueMutex_);
    return stopped_.waitUntil(queueMutex_, systemClock().now() + limit,
                              [this]() KLAMM_REQUIRES(queueMutex_) { return isStopped_; });
  }

  /// Reads the topic periodically. Otherwise an idle registry would miss the others' changes, and would not restore a
  /// deleted topic in time.
  void watch() {
    for (Millis pause = kWatchInterval; !awaitStop(pause);) {
      pause = kWatchInterval;
      try {
        const TimePoint deadline = after(systemClock().now(), timeout_);
        Turn turn(*this);
        if (!turn.await(deadline)) continue;
        store_.setDeadline(deadline);
        store_.watch();
      } catch (const IllegalStateException&) {
        pause = kWatchIntervalAfterRefusal;
      } catch (const std::exception&) {  // the next request reports a failure that lasts
      }
    }
  }

  http::Response handle(const http::Request& request) {
    {
      const MutexLock lock(stateMutex_);
      if (auto response = registry::respondFromMemory(state_, request)) return *std::move(response);
    }
    const TimePoint deadline = after(systemClock().now(), timeout_);
    Turn turn(*this);
    if (!turn.await(deadline))
      return errorResponse(Code::Busy, "Earlier requests are waiting for the cluster; try again");
    store_.setDeadline(deadline);
    try {
      http::Response response = handleInTurn(request);
      lastProgress_ = systemClock().now();
      return response;
    } catch (const TimeoutException& failure) {
      return errorResponse(Code::TimedOut, failure.what());
    } catch (const KafkaException& failure) {
      return errorResponse(Code::StoreFailed, failure.what());
    }
  }

  /// If another registry stores a change first, append() fails, and the request is handled again with the new state.
  http::Response handleInTurn(const http::Request& request) {
    store_.catchUp();
    for (bool isConfirmed = false;; isConfirmed = true) {
      registry::ApiResult result = registry::respond(state_, request);
      if (result.response.status == 404 && !isConfirmed)
        store_.confirmEnd();  // a wrong "not found" could make a client skip a good record
      else if (result.record.empty() || store_.append(result.record))
        return std::move(result.response);
    }
  }

  const Millis timeout_;
  Mutex stateMutex_;
  registry::State state_;  ///< reading needs the turn or the mutex, and writing needs both
  Mutex queueMutex_;
  CondVar queueChanged_;
  std::list<const Turn*> queue_ KLAMM_GUARDED_BY(queueMutex_);
  CondVar stopped_;
  bool isStopped_ KLAMM_GUARDED_BY(queueMutex_) = false;
  std::atomic<TimePoint> lastProgress_ = TimePoint();
  registry::Store store_;
  std::unique_ptr<http::Server> server_;
  Thread watcher_;
};

EmbeddedRegistry::EmbeddedRegistry(const Config& config, const EmbeddedRegistryOptions& options)
    : service_(std::make_unique<Service>(config, options)) {}

EmbeddedRegistry::~EmbeddedRegistry() = default;

std::string EmbeddedRegistry::url() const { return service_->url(); }

}  // namespace klamm
