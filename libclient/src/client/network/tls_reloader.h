#pragma once
// Gives a client's new connections the certificates that are on disk now.

#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "base/clock.h"
#include "base/logging.h"
#include "net/loop.h"
#include "security/blocking_calls.h"

namespace klamm::net {
class TlsContext;
}

namespace klamm::client {

/// Reads the files of a TLS context on another thread, and replaces the context if they have changed. If they are
/// unusable or the read hangs, it keeps the context and warns once. Threading: the loop.
class TlsReloader {
 public:
  /// How long a read counts as recent, and how long anyone waits for one.
  static constexpr std::chrono::seconds kInterval{1};

  /// Returns null if `context` is null or has no source.
  [[nodiscard]] static std::unique_ptr<TlsReloader> of(const std::shared_ptr<const net::TlsContext>& context,
                                                       net::Loop& loop, const Log& log);
  TlsReloader(std::shared_ptr<const net::TlsContext> context, net::Loop& loop, Log log);

  /// Returns true if a connection need not wait: the files were read recently, or the read hangs.
  [[nodiscard]] bool isFresh() const noexcept { return hangs_ || loop_.now() < freshUntil_; }
  /// Counts the replacements.
  [[nodiscard]] std::uint64_t generation() const noexcept { return generation_; }
  /// Calls `done` when the current read ends or hangs. Starts one if there is none. Requires !isFresh().
  void awaitRead(std::function<void()> done);
  /// The same, for a read that starts after this call. It may be called at any time.
  void awaitNewRead(std::function<void()> done);
  /// Drops the waiters without calling them.
  void shutDown() noexcept;

 private:
  void read();
  void notifyWaiters();
  void warnOnce(const std::string& reason);

  const std::shared_ptr<const net::TlsContext> context_;
  net::Loop& loop_;
  const Log log_;
  const std::shared_ptr<std::string> bytes_;  ///< of the context in use; only the running read touches them
  std::vector<std::function<void()>> waiters_;
  std::vector<std::function<void()>> nextWaiters_;  ///< for the read after the running one
  TimePoint freshUntil_ = TimePoint::min();
  net::TimerId timer_ = 0;
  std::uint64_t generation_ = 0;
  bool isReading_ = false;
  bool hangs_ = false;
  bool hasWarned_ = false;
  security::BlockingCalls calls_;
};

}  // namespace klamm::client
