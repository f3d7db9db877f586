#pragma once
// The loop of a table's thread.

#include <list>
#include <optional>
#include <string>

#include "consumer/application/reading_access.h"
#include "reading/read_ends.h"
#include "reading/table_shared.h"
#include "reading/topic_lookup.h"

namespace klamm::reading {

/// Polls all the time, and measures its progress in *rounds*. A round looks up the topic's partitions and high
/// watermarks, and ends when the positions have reached them. A waiter starts a round, and so does a timer.
///
/// Invariants:
/// - A waiter succeeds only at the end of a round that began after its call.
/// - A *load* reads the topic from its beginning into separate rows, which replace the shared ones when it is complete.
/// - If the rows may no longer match the log, the only remedy is a new load.
///
/// Threading: the table's thread. Call the consumer's wakeup() after adding a waiter or setting `ending`.
class TableFollower {
 public:
  TableFollower(consumer::NetworkConsumer& consumer, TableShared& shared, std::string topic, Millis reloadAfter);

  /// Runs until `ending` is set, which it does itself after a fatal error. Then fails the remaining waiters.
  void run() noexcept;

 private:
  /// Returns false if the table is ending.
  [[nodiscard]] bool takeWaiters();
  /// Does the work that is due, and waits if there is none.
  [[nodiscard]] Status step();
  [[nodiscard]] Status lookUp(TimePoint now);
  [[nodiscard]] Status onFound(const TopicLookup& found);
  [[nodiscard]] Result<bool> applyRecords();
  void finishRound();
  void onError(const Error& error);
  void loadAgain(const std::string& reason);
  void expireWaiters(TimePoint now);
  void checkLag(TimePoint now);
  [[nodiscard]] std::string whyPending() const;

  consumer::NetworkConsumer& consumer_;
  consumer::ReadingAccess access_;
  TableShared& shared_;
  const std::string topic_;
  const Millis reloadAfter_;
  const Duration lookupInterval_;

  consumer::TopicShape assigned_;  ///< has no partitions until a load's first lookup has ended
  std::optional<TableRows> loading_ = TableRows();
  bool hasReadBacklog_ = false;  ///< the load has finished its first round
  std::optional<TopicLookup> lookup_;
  std::optional<ReadEnds> ends_;
  TimePoint lookUpAt_ = {};
  TimePoint resumeAt_ = {};  ///< the end of the backoff after an error
  TimePoint checkLagAt_ = {};
  BootTime caughtUpAt_ = {};
  Error lastError_;  ///< since the last round that has ended
  bool hasWarnedOfNullKey_ = false;

  std::list<TableWaiter> waitersOfRound_;  ///< they came before the round began
  std::list<TableWaiter> laterWaiters_;
  detail::FetchedRecords polled_;
};

}  // namespace klamm::reading
