#pragma once
// The result of a poll, as the application and its consumer share it. The application's loop leaves marks in it, from
// which the consumer learns what is finished.

#include <klamm/detail/export.h>
#include <klamm/detail/fetched_records.h>

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <exception>
#include <memory>
#include <mutex>
#include <utility>
#include <vector>

namespace klamm::detail {

/// What has happened to a result, apart from loops over it.
enum class ResultUse : std::uint8_t {
  InTransit,  ///< the application has not seen it yet, as while Asio holds it
  Seen,
  Thrown,  ///< an exception has destroyed it
};

/// Where a record lies in its partition. Threading: value type.
struct RecordPlace {
  std::int64_t offset = 0;
  std::int32_t leaderEpoch = -1;
};

/// Where a record's bytes lie in a result. Threading: value type.
struct RecordAddress {
  const TopicPartition* partition = nullptr;
  const RecordRun* run = nullptr;
  const std::byte* at = nullptr;
};

/// What operator[] keeps for a result. Each list is empty until it is needed, and then has an entry for each record.
/// Threading: any thread. The mutex guards the lists.
struct Subscripts {
  std::mutex mutex;
  std::vector<bool> wasShown = {};
  std::vector<RecordAddress> addresses = {};
  std::atomic<bool> isUsed = false;
};

/// Threading: the polling thread fills it. After that, any thread may read the records and set the marks.
struct PollResult {
  static constexpr std::uint64_t kHolder = 1;
  static constexpr std::uint64_t kIterator = std::uint64_t{1} << 32;

  FetchedRecords fetched = {};
  std::vector<RecordPlace> places = {};  ///< of each record if an interceptor has replaced them, and so the runs
  std::shared_ptr<void> built = {};      ///< see buildRecords(); a later poll reuses it
  bool isAsync = false;                  ///< see PollOptions::isAsync
  int exceptionsAtPoll = 0;
  std::atomic<ResultUse> use = ResultUse::Seen;
  std::atomic<std::size_t> indexed = 0;       ///< counts the records reached by a jump since the last step of a loop
  std::atomic<std::uint64_t> references = 0;  ///< the sum of kHolder and kIterator for each ResultReference
  Subscripts subscripts = {};

  void noteSeen() noexcept { changeUse(ResultUse::InTransit, ResultUse::Seen); }
  void noteDestroyed() noexcept {
    if (std::uncaught_exceptions() > exceptionsAtPoll) changeUse(ResultUse::Seen, ResultUse::Thrown);
  }
  [[nodiscard]] bool hasOneHolder() const noexcept { return references.load(std::memory_order_acquire) == kHolder; }
  [[nodiscard]] bool hasIterator() const noexcept { return references.load(std::memory_order_acquire) >= kIterator; }

 private:
  void changeUse(ResultUse from, ResultUse to) noexcept {
    if (use.load(std::memory_order_relaxed) == from) use.store(to, std::memory_order_relaxed);
  }
};

/// Notes that operator[] shows a record.
KLAMM_EXPORT void showRecord(PollResult& result, std::size_t index);
/// Finds a record that has not been decoded.
[[nodiscard]] KLAMM_EXPORT RecordAddress addressOf(PollResult& result, std::size_t index);

/// Shares a PollResult. Unlike with a std::shared_ptr, the consumer can count iterators apart from other holders, and
/// can safely reuse a result that another thread has released. Threading: value type.
template <std::uint64_t kWeight>
class ResultReference {
 public:
  ResultReference() noexcept = default;
  explicit ResultReference(PollResult* result) noexcept : result_(result) {
    if (result_ != nullptr) result_->references.fetch_add(kWeight, std::memory_order_relaxed);
  }
  ResultReference(const ResultReference& other) noexcept : ResultReference(other.result_) {}
  ResultReference(ResultReference&& other) noexcept : result_(std::exchange(other.result_, nullptr)) {}
  ResultReference& operator=(ResultReference other) noexcept {
    std::swap(result_, other.result_);
    return *this;
  }
  ~ResultReference() {
    if (result_ != nullptr) release(result_);
  }

  [[nodiscard]] PollResult* get() const noexcept { return result_; }
  PollResult* operator->() const noexcept { return result_; }
  explicit operator bool() const noexcept { return result_ != nullptr; }

 private:
  [[gnu::noinline]] static void release(PollResult* result) noexcept {
    if (result->references.fetch_sub(kWeight, std::memory_order_acq_rel) == kWeight) delete result;
  }

  PollResult* result_ = nullptr;
};

/// A poll's result. It is null if no position has advanced.
using SharedResult = ResultReference<PollResult::kHolder>;

/// The part of an iterator that leaves the marks. It must not go past the last record. Threading: one thread.
class LoopCursor {
 public:
  /// Leaves no marks.
  LoopCursor() noexcept = default;
  /// Starts at the first record at or after a partition of `result`.
  LoopCursor(PollResult& result, std::size_t partition) noexcept
      : result_(&result), partition_(result.fetched.partitions.data() + partition) {
    skipEmptyPartitions();
  }

  [[nodiscard]] bool leavesMarks() const noexcept { return partition_ != nullptr; }
  void reach() const noexcept {
    if (partition_ != nullptr) partition_->loop.reached.raise(index_ + 1);
  }
  void pass() noexcept {
    if (partition_ == nullptr) return;
    ++index_;
    partition_->loop.passed.raise(index_);
    if (index_ < partition_->count) [[likely]]
      return;
    ++partition_;
    index_ = 0;
    skipEmptyPartitions();
  }

 private:
  void skipEmptyPartitions() noexcept {
    const std::vector<PartitionRun>& all = result_->fetched.partitions;
    const PartitionRun* const end = all.data() + all.size();
    while (partition_ != end && partition_->count == 0) ++partition_;
    if (partition_ == end) partition_ = nullptr;
  }

  ResultReference<PollResult::kIterator> result_;
  const PartitionRun* partition_ = nullptr;
  std::size_t index_ = 0;  ///< within the partition
};

}  // namespace klamm::detail
