#pragma once
// Keeps an OAuth server's keys current, so that a login never waits for the server.

#include <atomic>
#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>

#include "authentication/key_set.h"
#include "base/backoff.h"
#include "base/logging.h"
#include "base/mutex.h"
#include "base/thread.h"

namespace klamm::broker::authentication {

/// Decides when to fetch the keys. Threading: value type.
class KeySchedule {
 public:
  /// Tokens with unknown keys cause at most one fetch in this time, however many ids they name.
  static constexpr Duration kUnknownKeyInterval = std::chrono::seconds(10);

  /// The keys were first fetched at `now`.
  KeySchedule(Duration period, ExponentialBackoff retry, TimePoint now) noexcept
      : period_(period), retry_(retry), due_(now + period), unknownKeyAllowed_(now) {}

  [[nodiscard]] TimePoint due() const noexcept;
  /// The request stays pending, so forged tokens cannot keep the broker from learning a new key.
  void onUnknownKey() noexcept { hasUnknownKey_ = true; }
  void onFetchStarted(TimePoint now) noexcept;
  void onFetchEnded(TimePoint now, bool succeeded) noexcept;

 private:
  Duration period_;
  ExponentialBackoff retry_;
  TimePoint due_;
  TimePoint unknownKeyAllowed_;
  bool hasUnknownKey_ = false;
  std::int64_t failures_ = 0;
};

/// Fetches the keys on its own thread, and keeps the old ones while that fails. Threading: any thread.
class KeyRefresher {
 public:
  struct Source {
    std::string name = {};  ///< for messages
    /// Returns the JWKS. Gives up soon once `cancelled` is set.
    std::function<Result<std::string>(const std::atomic<bool>& cancelled)> fetch = {};
    Duration period = {};
    ExponentialBackoff retry = {};
  };

  /// Blocks until the first fetch ends. Fails with InvalidConfig if that fails.
  [[nodiscard]] static Result<std::unique_ptr<KeyRefresher>> start(Source source, Log log);
  /// Cancels a running fetch.
  ~KeyRefresher();

  [[nodiscard]] std::shared_ptr<const KeySet> keys() const;
  /// Asks for an early fetch, because the server may have a new key.
  void onUnknownKey();

 private:
  KeyRefresher(Source source, Log log);
  [[nodiscard]] Status refresh();
  /// Returns false when the thread must stop.
  [[nodiscard]] bool awaitDue();
  void run();

  const Source source_;
  const Log log_;
  std::string text_;  ///< what keys_ was parsed from; belongs to the thread that fetches
  std::atomic<bool> stopping_ = false;
  mutable Mutex mutex_;
  CondVar changed_;
  KeySchedule schedule_ KLAMM_GUARDED_BY(mutex_);
  std::shared_ptr<const KeySet> keys_ KLAMM_GUARDED_BY(mutex_);
  Thread thread_;
};

}  // namespace klamm::broker::authentication
