#pragma once
// Notifies the application when a group member gains or loses partitions.

#include <klamm/detail/cxx23.h>

#include <klamm/callback.h>
#include <klamm/detail/export.h>
#include <klamm/record.h>

#include <memory>
#include <utility>

namespace klamm {

/// Pass a listener to subscribe(). Its methods may call the consumer to read positions, seek and commit.
///
///     onPartitionsRevoked   the member gives up these partitions: the last chance to commit processed records
///     onPartitionsAssigned  the member has gained these partitions, and has not fetched from them yet
///     onPartitionsLost      the member was evicted or timed out: other members may already own the partitions
///
/// An eager member gives up all of its partitions before each rebalance. With a cooperative assignor or with
/// group.protocol=consumer, the lists have only the partitions that move, and assignment() returns all of them. The
/// assigned list may be empty, and so may an eager member's revoked list.
///
/// An exception from a listener propagates out of the call that ran it. The consumer remains usable. If
/// WakeupException ends onPartitionsAssigned(), the next poll() calls it again before it reads those partitions.
///
/// The consumer's destructor calls the listener too. Declare everything that the listener uses before the consumer, or
/// call close() while it still exists.
/// Threading: runs inside poll(), unsubscribe() and close() on the application's thread, never on the I/O thread.
class KLAMM_EXPORT RebalanceListener {
 public:
  virtual ~RebalanceListener() = default;
  virtual void onPartitionsRevoked(const TopicPartitions& partitions) = 0;
  virtual void onPartitionsAssigned(const TopicPartitions& partitions) = 0;
  virtual void onPartitionsLost(const TopicPartitions& partitions) { onPartitionsRevoked(partitions); }
};

/// A RebalanceListener made of lambdas. Set the ones that you need, in this order:
///
///     consumer.subscribe({"orders"}, {.onPartitionsRevoked = [&](const auto&) { consumer.commitSync(processed); },
///                                     .onPartitionsLost = [&](const auto&) { processed.clear(); }});
///
/// Without onPartitionsLost, lost partitions are passed to onPartitionsRevoked, where a commit then throws.
/// Threading: as RebalanceListener.
struct RebalanceCallbacks {
  Callback<void(const TopicPartitions&)> onPartitionsRevoked = {};
  Callback<void(const TopicPartitions&)> onPartitionsAssigned = {};
  Callback<void(const TopicPartitions&)> onPartitionsLost = {};
};

/// Keeps revoked partitions from moving to another member; see Consumer::extendRevocation(). The revocation continues
/// once every copy is released or destroyed. Threading: value type. It may outlive the consumer.
class RevocationToken {
 public:
  RevocationToken() noexcept = default;
  explicit RevocationToken(std::shared_ptr<const void> hold) noexcept : hold_(std::move(hold)) {}

  void release() noexcept { hold_.reset(); }
  /// Returns false if the token is released, or if the revocation could not be extended.
  [[nodiscard]] explicit operator bool() const noexcept { return hold_ != nullptr; }

 private:
  std::shared_ptr<const void> hold_;
};

namespace detail {

/// Adapts RebalanceCallbacks. Threading: as RebalanceListener.
class CallbackListener final : public RebalanceListener {
 public:
  explicit CallbackListener(RebalanceCallbacks callbacks) : callbacks_(std::move(callbacks)) {}
  void onPartitionsRevoked(const TopicPartitions& partitions) override;
  void onPartitionsAssigned(const TopicPartitions& partitions) override;
  void onPartitionsLost(const TopicPartitions& partitions) override;

 private:
  RebalanceCallbacks callbacks_;
};

// Implementation details follow.

inline void CallbackListener::onPartitionsRevoked(const TopicPartitions& partitions) {
  if (callbacks_.onPartitionsRevoked) callbacks_.onPartitionsRevoked(partitions);
}

inline void CallbackListener::onPartitionsAssigned(const TopicPartitions& partitions) {
  if (callbacks_.onPartitionsAssigned) callbacks_.onPartitionsAssigned(partitions);
}

inline void CallbackListener::onPartitionsLost(const TopicPartitions& partitions) {
  if (callbacks_.onPartitionsLost) {
    callbacks_.onPartitionsLost(partitions);
    return;
  }
  onPartitionsRevoked(partitions);
}

}  // namespace detail
}  // namespace klamm
