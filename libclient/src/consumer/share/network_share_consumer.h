#pragma once
// The application thread's half of a share consumer.

#include <klamm/detail/share_backend.h>

#include <atomic>
#include <cstdint>
#include <memory>
#include <new>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <thread>
#include <vector>

#include "base/health_board.h"
#include "base/process.h"
#include "base/result.h"
#include "consumer/common/unfinished_records.h"
#include "consumer/share/held_records.h"
#include "consumer/share/share_consumer_driver.h"

namespace klamm::consumer {

/// Threading: see ShareConsumerBackend.
class NetworkShareConsumer final : public detail::ShareConsumerBackend {
 public:
  NetworkShareConsumer(ShareSettings settings, std::unique_ptr<client::Client> client);
  ~NetworkShareConsumer() override;
  /// Does nothing in a forked child, because the resources belong to the parent.
  static void operator delete(NetworkShareConsumer* backend, std::destroying_delete_t);

  Status subscribe(std::vector<std::string> topics) override;
  Status unsubscribe() override { return subscribe({}); }
  Result<std::vector<std::string>> subscription() override;
  Status poll(Millis timeout, detail::SharedResult& out, const detail::PollOptions& options) override;
  Status acknowledge(std::string_view topic, std::int32_t partition, std::int64_t offset,
                     AcknowledgeType type) override;
  Result<AcknowledgementResults> commitSync(const WaitLimit& limit) override;
  Status commitAsync() override;
  Status setAcknowledgementCommitCallback(AcknowledgementCommitCallback callback) override;
  Result<std::optional<Millis>> acquisitionLockTimeoutMs() override;
  Result<Metrics> metrics() override;
  [[nodiscard]] Health health() const override { return healthOf(client_->log()); }
  void wakeup() noexcept override;
  Status close(Millis timeout) override;
  Result<int> readyDescriptor() override;
  /// Points to the ReadySignal, which the simulation waits on.
  [[nodiscard]] std::weak_ptr<const void> lifetime() const noexcept override { return ready_; }
  Status commitWithRetries(ApiTimeout timeout, AcknowledgementResultsCallback callback) override;
  Status closeAsync(Millis timeout, DoneCallback callback) override;

 private:
  class Guard;

  /// Returns when poll() next has work. It decides both how long poll() waits and when the descriptor is readable.
  [[nodiscard]] TimePoint dueAt() const KLAMM_REQUIRES(shared_.mutex);
  void rearm() noexcept;
  /// Waits until poll() has work or `deadline` has come. May return earlier.
  void awaitWork(TimePoint deadline);
  void postRun();

  [[nodiscard]] Status beginPoll(TimePoint now);
  [[nodiscard]] Status awaitRecords(TimePoint now, TimePoint deadline, detail::FetchedRecords& out,
                                    const detail::PollOptions& options);
  [[nodiscard]] Status pollOnce(detail::FetchedRecords& out, const detail::PollOptions& options);
  [[nodiscard]] Status take(detail::FetchedRecords& out, const detail::PollOptions& options);
  [[nodiscard]] Status takeError();
  /// Applies the results of acknowledgements, and passes them to the callback.
  void takeResults();
  void invokeCallback(const Acknowledgements& result);
  /// Accepts the `finished` records of the last poll in implicit mode.
  void accept(Finished finished) noexcept;
  void prepareCommit();
  /// Hands the acknowledgements to the driver. With `isPoll`, also joins the group and asks for records if necessary.
  void submit(bool isPoll, const std::shared_ptr<ShareCommit>& commit = nullptr);
  [[nodiscard]] Status startCommit(ApiTimeout timeout, AcknowledgementResultsCallback callback);
  [[nodiscard]] Result<AcknowledgementResults> commitWithoutWaiting();

  void beginClose(Millis timeout);
  /// Completes the close, unless that takes until after `until`.
  void runClose(TimePoint until);

  const ShareSettings settings_;
  const OwningProcess owningProcess_;
  std::shared_ptr<ReadySignal> ready_;  ///< null until readyDescriptor()
  std::unique_ptr<client::Client> client_;
  const Clock& clock_;
  ShareConsumerShared shared_;
  ShareConsumerDriver driver_;

  std::atomic<std::thread::id> callingThread_{};
  std::set<std::string> topics_;
  bool wasSubscribed_ = false;  ///< at the last poll
  HeldRecords held_;
  UnfinishedRecords unfinished_;
  std::vector<Acknowledgements> unsent_;
  bool isRunDue_ = false;  ///< postRun() has run out of memory
  AcknowledgementCommitCallback callback_;
  std::optional<TimePoint> pollBegunAt_;
  TimePoint readyBy_ = TimePoint::max();  ///< see PollOptions::readyWithin
  std::optional<TimePoint> closeBy_;      ///< set once closing has begun
  bool isClosed_ = false;
  std::vector<DoneCallback> closeCallbacks_;
};

}  // namespace klamm::consumer
