// WriteShareGroupState: v0-1
// * A partition's leader stores the outcomes of records. An older leader epoch or state epoch is rejected
// * A partition's entries after the tenth are stored together. Each still has its own result
// Version notes:
// * v1: the number of finished records after the start offset (KIP-1226)

#include <algorithm>
#include <map>
#include <utility>

#include "handlers/repeated_entries.h"
#include "handlers/share_request.h"

namespace klamm::broker::handlers {
namespace {

using coordinator::ShareKey;
using coordinator::SummarizeState;
using coordinator::WriteState;
using WriteDone = coordinator::Respond<coordinator::StateResult<WriteState>>;
using StateSummary = coordinator::StateResult<SummarizeState>;

struct StateWrite {
  WriteState::PartitionData data = {};
  WriteDone done = {};
};

/// Joins writes to one partition. The result is the same as with separate writes, because the coordinator keeps the
/// highest progress and combines batches in any order. Threading: the loop.
class JoinedWrite {
 public:
  /// Stays below the coordinator's limit for one write.
  [[nodiscard]] bool hasRoomFor(const StateWrite& write) const {
    constexpr std::size_t kMaxBatches = 25'000;
    return data_.stateBatches.size() + write.data.stateBatches.size() <= kMaxBatches;
  }

  void add(StateWrite write) {
    if (waiting_.empty())
      data_ = std::move(write.data);
    else
      join(write.data);
    waiting_.push_back(std::move(write.done));
  }

  /// Stores the writes, if there are any, and starts over.
  void submit(BrokerContext& broker, const ShareKey& key) {
    if (waiting_.empty()) return;
    auto done = [waiting = std::exchange(waiting_, {})](const coordinator::StateResult<WriteState>& result) mutable {
      for (WriteDone& report : waiting) report(result);
    };
    broker.shares->coordinator().serve<WriteState>(key, data_, std::move(done));
    data_ = {};
  }

 private:
  void join(const WriteState::PartitionData& next) {
    data_.stateEpoch = std::min(data_.stateEpoch, next.stateEpoch);
    data_.leaderEpoch = std::min(data_.leaderEpoch, next.leaderEpoch);
    if (std::pair(next.startOffset, next.deliveryCompleteCount) >
        std::pair(data_.startOffset, data_.deliveryCompleteCount)) {
      data_.startOffset = next.startOffset;
      data_.deliveryCompleteCount = next.deliveryCompleteCount;
    }
    data_.stateBatches.insert(data_.stateBatches.end(), next.stateBatches.begin(), next.stateBatches.end());
  }

  WriteState::PartitionData data_;
  std::vector<WriteDone> waiting_;
};

/// Joins the writes whose epochs are current. Passes on the others separately, so that only they are rejected.
Steps writeTogether(BrokerContext* broker, ShareKey key, std::vector<StateWrite> writes, StateSummary stored) {
  JoinedWrite joined;
  for (StateWrite& write : writes) {
    co_yield {};
    const bool isCurrent = write.data.stateEpoch >= std::max(stored.stateEpoch, 0) &&
                           write.data.leaderEpoch >= std::max(stored.leaderEpoch, 0);
    if (!isCurrent) {
      broker->shares->coordinator().serve<WriteState>(key, write.data, std::move(write.done));
      continue;
    }
    if (!joined.hasRoomFor(write)) joined.submit(*broker, key);
    joined.add(std::move(write));
  }
  joined.submit(*broker, key);
}

/// Each write makes the coordinator combine all of the partition's batches again. This dispatcher therefore holds back
/// the entries of a partition that the request names often, and joins them. Threading: the loop.
class WriteDispatcher {
 public:
  explicit WriteDispatcher(BrokerContext& broker) : broker_(broker) {}

  void add(const ShareKey& key, const WriteState::PartitionData& data, WriteDone done) {
    std::size_t& count = counts_[key.partition];
    ++count;
    if (count <= kFewRepetitions) return broker_.shares->coordinator().serve<WriteState>(key, data, std::move(done));
    groupId_ = key.group;
    heldBack_[key.partition].push_back({.data = data, .done = std::move(done)});
  }

  void finish() {
    for (auto& [partition, writes] : heldBack_) {
      const ShareKey key{.group = groupId_, .partition = partition};
      auto held = std::make_unique<std::vector<StateWrite>>(std::move(writes));
      // If the summary has an error, its epochs are zero. The joined write then reports its own error.
      auto write = [broker = &broker_, key, held = std::move(held)](const StateSummary& stored) {
        broker->slices.run(writeTogether(broker, key, std::move(*held), stored));
      };
      broker_.shares->coordinator().serve<SummarizeState>(key, {}, std::move(write));
    }
  }

 private:
  BrokerContext& broker_;
  coordinator::SharedId groupId_;
  std::map<coordinator::PartitionId, std::size_t> counts_;
  std::map<coordinator::PartitionId, std::vector<StateWrite>> heldBack_;
};

using WriteShareGroupState = ShareStateHandler<WriteState, WriteDispatcher>;

}  // namespace

KLAMM_HANDLER(WriteShareGroupState)

}  // namespace klamm::broker::handlers
