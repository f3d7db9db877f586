#pragma once
// Feeds events to the Sender and performs its actions.

#include <atomic>
#include <functional>
#include <memory>

#include "base/mutex.h"
#include "producer/sender/sender.h"

namespace klamm::producer {

/// Owns the sender and its lock. Encodes, sends and runs callbacks without that lock. It has no thread:
///
///     application thread --- a batch is ready --------------------------> drive() --> NetworkClient::submit
///     I/O thread         --- response, timer, metadata --> callbacks ---> drive()
///
/// Only one thread drives at a time. A second caller asks it to run again and returns, so no thread waits for
/// another's write.
///
/// Threading: tick(), onMetadata(), abort(), failRemaining() and responses run on the I/O thread. Any thread may call
/// the other methods.
class SenderDriver {
 public:
  /// Requests a tick() no later than the given time. Called from any thread, with no locks held.
  using WakeAt = std::function<void(TimePoint)>;

  SenderDriver(RecordAccumulator& accumulator, client::NetworkClient& network, client::Metadata& metadata,
               const Clock& clock, Random& random, Log log, WakeAt wakeAt, TransactionDriver* transactions = nullptr);

  /// Sets a hook that runs after each drive(), and so after every event, with no locks held. Set it before first use.
  void onDriven(std::function<void()> hook) { onDriven_ = std::move(hook); }
  /// Sets a hook that runs on the I/O thread after batches have succeeded or failed. Set it before first use.
  void onCompleted(std::function<void()> hook) { onCompleted_ = std::move(hook); }

  /// Sends the batches that are ready. After a std::bad_alloc, tick() finishes the work.
  void drive();
  /// Like drive(), but leaves the work to the I/O thread if memory runs out.
  void driveOrDefer() noexcept;
  /// Makes the I/O thread drive.
  void deferDrive() noexcept;
  /// Runs the callbacks of all remaining records, after the client has failed. Allocates nothing.
  void failRemaining(const Error& error);
  /// Logs the failure of a record that has no callback, if it is the first.
  void reportUnobserved(std::string_view topic, const Error& error) noexcept;
  /// Returns the number of brokers that have had records to send.
  [[nodiscard]] std::size_t brokerCount() const noexcept { return brokerCount_.load(std::memory_order_relaxed); }
  /// With acks=0, sends each broker a last request, whose response shows that it has read all records. A response that
  /// arrived after close() would reset the connection, and the kernel would drop the records that it still held.
  /// Only the first call has an effect. The requests end by `deadline`.
  void sendLastRequests(TimePoint deadline) noexcept;
  [[nodiscard]] OutstandingWork& lastRequests() noexcept { return lastRequests_; }

  // See Sender.
  void tick();
  void onMetadata(const client::ClusterSnapshot& snapshot);
  void applyTopic(Topic& topic, const client::ClusterSnapshot& snapshot);
  void abort(const Error& error);
  /// Sends nothing more. Unlike abort(), it runs no callback, so a callback may call it.
  void stop(const Error& error) KLAMM_EXCLUDES(mutex_);
  [[nodiscard]] SendReport metrics() const;

 private:
  /// Calls `event(SenderActions&)`, performs the actions and drives. I/O thread only.
  template <class Event>
  void handle(Event&& event);
  void driveOnce();
  void updateMetadata(SenderActions& actions);
  void submit(const std::shared_ptr<DrainedRequest>& request);
  void encodeAndSend(const std::shared_ptr<DrainedRequest>& request);
  void onResponse(DrainedRequest& request, const Result<protocol::ProduceResponse>& result);
  void connect(client::NodeId broker);
  void changeLane(const client::LaneChange& change);
  void requestProducerId();
  void sendLastRequest(client::NodeId broker, TimePoint deadline);
  void applyLeaderHints(const protocol::ProduceResponse& response);
  void runCallbacks(Completion& completion) KLAMM_EXCLUDES(mutex_);

  RecordAccumulator& accumulator_;
  const ProducerSettings& settings_;
  client::NetworkClient& network_;
  client::Metadata& metadata_;
  const Clock& clock_;
  const Log log_;
  const WakeAt wakeAt_;
  std::function<void()> onDriven_;
  std::function<void()> onCompleted_;
  TransactionDriver* const transactions_;  ///< null without transactional.id
  std::atomic<std::uint32_t> driveRequests_ = 0;
  std::atomic<std::size_t> brokerCount_ = 0;
  std::atomic<bool> loggedUnobserved_ = false;
  std::atomic<bool> hasSentLastRequests_ = false;
  OutstandingWork lastRequests_;

  mutable Mutex mutex_;
  Sender sender_ KLAMM_GUARDED_BY(mutex_);
  /// Owned by the driving thread. After an exception, the next drive() finishes these actions.
  SenderActions drained_;
};

/// Logs the failure of a record that has no callback, unless `logged` is set. Then sets `logged`.
void logUnobservedFailure(const Log& log, std::string_view topic, const Error& error,
                          std::atomic<bool>& logged) noexcept;

}  // namespace klamm::producer
