#pragma once
// Reads ranges of offsets without a group. RecordSearcher and `klamm tail` are built on it.

#include <klamm/consumer.h>

#include <chrono>
#include <functional>

#include "inspect/page_builder.h"

namespace klamm::tools::inspect {

using ViewConsumer = Consumer<std::string_view, std::string_view>;

/// Returns `config` for a consumer that joins no group, commits nothing and creates no topic.
[[nodiscard]] Config readerConfig(const Config& config, bool isReadCommitted);
/// Adds defaults for reading small windows: small responses, and no long poll that would delay the next window.
[[nodiscard]] Config pagingConfig(const Config& config);

struct ReadTimeouts {
  Millis idleTime{0};  ///< gives up on the remaining partitions after this long without a response
  std::chrono::steady_clock::time_point deadline = std::chrono::steady_clock::time_point::max();
};

/// What a search has left to read.
struct ReadPlan {
  OffsetRanges ranges = {};
  std::map<std::int32_t, std::string> failures = {};  ///< why a partition could not be read
  OffsetRanges unstable = {};  ///< from the last stable offset to the high watermark, where they differ

  /// Return a few sentences, however many partitions are affected.
  [[nodiscard]] std::vector<std::string> failureNotes() const;
  [[nodiscard]] std::vector<std::string> transactionNotes() const;
};

/// What a read does if retention overtakes it. Throw means OffsetOutOfRangeException.
enum class DeletedRecords { Skip, Throw };

/// Threading: one thread at a time.
class TopicReader {
 public:
  /// Returns false to stop reading.
  using OnRecord = std::function<bool(const RecordView&)>;

  explicit TopicReader(Config config, DeletedRecords deleted = DeletedRecords::Skip)
      : config_(std::move(config)), deleted_(deleted) {}

  /// Looks up the offsets that a search covers. Asks each leader separately, so that a silent one fails only its own
  /// partitions. Throws like RecordSearcher::search().
  [[nodiscard]] ReadPlan plan(const Search& search, const ReadTimeouts& timeouts);
  /// Reads one page, and removes what it has searched from `plan`. The page has no notes on `plan`.
  [[nodiscard]] Page readPage(const Search& search, const RecordFilter& filter, ReadPlan& plan,
                              const ReadTimeouts& timeouts);
  /// Passes on all records of `plan` as they arrive, and adds the partitions that fail to it.
  void readAll(const Search& search, ReadPlan& plan, const ReadTimeouts& timeouts, const OnRecord& onRecord);
  /// Returns the consumer for a search's isolation level.
  [[nodiscard]] ViewConsumer& consumer(bool isReadCommitted);

 private:
  Config config_;
  DeletedRecords deleted_;
  std::optional<ViewConsumer> consumers_[2];
};

}  // namespace klamm::tools::inspect
