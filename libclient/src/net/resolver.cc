#include "net/resolver.h"

#include <chrono>
#include <exception>
#include <new>
#include <thread>
#include <utility>

#include "base/process.h"

namespace klamm::net {

namespace {

/// Exceptions must not escape from a library thread.
Result<std::vector<SocketAddress>> lookUpSafely(const LookUp& lookUp, const std::string& host, std::uint16_t port) {
  try {
    return lookUp(host, port);
  } catch (const std::exception& error) {
    return fail(ErrorCode::ResolveFailed, error.what());
  }
}

}  // namespace

/// State shared by the lookup thread and the resolver.
struct Resolver::Lookup {
  HostAndPort hostAndPort = {};
  std::vector<Callback> callbacks;  ///< loop thread only
  Mutex mutex;
  Resolver* resolver KLAMM_GUARDED_BY(mutex) = nullptr;  ///< null once the resolver has gone
  Result<std::vector<SocketAddress>> result KLAMM_GUARDED_BY(mutex) = fail(ErrorCode::ResolveFailed);
};

Resolver::~Resolver() {
  for (auto& [hostAndPort, lookup] : running_) {
    MutexLock lock(lookup->mutex);
    lookup->resolver = nullptr;
  }
}

void Resolver::resolve(const std::string& host, std::uint16_t port, Callback callback) {
  if (auto numeric = numericAddress(host, port); !numeric.empty()) {
    callback(std::move(numeric));
    return;
  }
  HostAndPort hostAndPort{host, port};
  if (const auto at = running_.find(hostAndPort); at != running_.end()) {
    at->second->callbacks.push_back(std::move(callback));
    return;
  }
  auto lookup = std::make_shared<Lookup>();
  lookup->hostAndPort = hostAndPort;
  lookup->callbacks.push_back(std::move(callback));
  {
    MutexLock lock(lookup->mutex);
    lookup->resolver = this;
  }
  running_.emplace(std::move(hostAndPort), lookup);
  try {
    startThread([lookup, lookUp = lookUp_] {
      auto result = lookUpSafely(lookUp, lookup->hostAndPort.host, lookup->hostAndPort.port);
      {
        const MutexLock lock(lookup->mutex);
        lookup->result = std::move(result);
      }
      constexpr std::chrono::milliseconds kUntilMemoryIsFreed{10};
      while (!postResult(lookup)) std::this_thread::sleep_for(kUntilMemoryIsFreed);
    }).detach();
  } catch (const std::exception& error) {  // the thread did not start, so later callers must not wait for it
    {
      const MutexLock lock(lookup->mutex);
      lookup->result = fail(ErrorCode::ResolveFailed, error.what());
    }
    deliverResult(lookup);
  }
}

/// Posts the result to the loop, unless the resolver is gone. Returns false if out of memory.
bool Resolver::postResult(const std::shared_ptr<Lookup>& lookup) noexcept {
  const MutexLock lock(lookup->mutex);  // keeps the loop alive during post()
  try {
    if (lookup->resolver != nullptr) lookup->resolver->loop_.post([lookup] { deliverResult(lookup); });
    return true;
  } catch (const std::bad_alloc&) {
    return false;
  }
}

void Resolver::deliverResult(const std::shared_ptr<Lookup>& lookup) {
  Result<std::vector<SocketAddress>> result = fail(ErrorCode::ResolveFailed);
  {
    MutexLock lock(lookup->mutex);
    if (lookup->resolver == nullptr) return;
    result = std::move(lookup->result);
    lookup->resolver->running_.erase(lookup->hostAndPort);
  }
  for (Callback& callback : lookup->callbacks) callback(result);
}

}  // namespace klamm::net
