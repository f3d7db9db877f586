#pragma once
// Non-blocking name resolution.

#include <compare>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "base/mutex.h"
#include "net/address.h"
#include "net/loop.h"

namespace klamm::net {

/// Resolves each name on a detached thread. A hung lookup can safely outlive the resolver and its loop. Concurrent
/// requests for a name share one lookup, so there is at most one thread per name.
///
/// Threading: the loop's thread; destroyed there or after the loop has stopped.
class Resolver {
 public:
  Resolver(Loop& loop, LookUp lookUp) : loop_(loop), lookUp_(std::move(lookUp)) {}
  ~Resolver();
  Resolver(const Resolver&) = delete;
  Resolver& operator=(const Resolver&) = delete;

  using Callback = std::function<void(Result<std::vector<SocketAddress>>)>;
  /// Resolves a host and calls back later on the loop's thread. Calls back immediately if the host is numeric or no
  /// thread can be started. Never calls back after the resolver is destroyed.
  void resolve(const std::string& host, std::uint16_t port, Callback callback);

 private:
  struct Lookup;
  struct HostAndPort {
    std::string host;
    std::uint16_t port;
    friend std::strong_ordering operator<=>(const HostAndPort&, const HostAndPort&) = default;
  };
  static bool postResult(const std::shared_ptr<Lookup>& lookup) noexcept;
  static void deliverResult(const std::shared_ptr<Lookup>& lookup);

  Loop& loop_;
  LookUp lookUp_;
  std::map<HostAndPort, std::shared_ptr<Lookup>> running_;
};

}  // namespace klamm::net
