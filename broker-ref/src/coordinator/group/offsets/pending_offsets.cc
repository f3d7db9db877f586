#include "coordinator/group/offsets/pending_offsets.h"

#include <algorithm>
#include <iterator>

#include "base/check.h"

namespace klamm::broker::coordinator {

void PendingOffsets::add(const OffsetRecord& record, std::int64_t producerId) {
  // Share the id with the group's other offsets, because each record that is loaded from the log has its own copy.
  const auto first = byKey_.lower_bound({.group = record.group});
  const bool isKnown = first != byKey_.end() && first->first.group == record.group;
  const Key key{isKnown ? first->first.group : record.group, record.topic, record.partition};
  std::vector<PendingOffset>& all = byKey_[key];
  const bool isFirst = byProducer_[producerId].insert(key).second;
  if (!isFirst) {
    // Search from the end, because a request that repeats the partition has just added its offset there.
    const auto isOwn = [&](const PendingOffset& pending) { return pending.producerId == producerId; };
    const auto own = std::find_if(all.rbegin(), all.rend(), isOwn);
    if (own != all.rend()) all.erase(std::prev(own.base()));
  }
  all.push_back(
      {producerId, {.group = key.group, .topic = record.topic, .partition = record.partition, .value = record.value}});
}

void PendingOffsets::supersede(const OffsetRecord& record) {
  if (byKey_.empty()) return;
  const auto found = byKey_.find({record.group, record.topic, record.partition});
  if (found == byKey_.end()) return;
  std::vector<PendingOffset>& all = found->second;
  for (auto pending = all.rbegin(); pending != all.rend() && !pending->isSuperseded; ++pending)
    pending->isSuperseded = true;
  KLAMM_CHECK(all.empty() || all.front().isSuperseded);  // the superseded ones come first
  if (!record.value) byKey_.erase(found);
}

std::vector<OffsetRecord> PendingOffsets::end(std::int64_t producerId, bool isCommit) {
  std::vector<OffsetRecord> committed;
  const auto keys = byProducer_.extract(producerId);
  if (!keys) return committed;
  for (const Key& key : keys.mapped()) {
    std::vector<PendingOffset>& all = byKey_[key];
    const auto own =
        std::find_if(all.begin(), all.end(), [&](const auto& pending) { return pending.producerId == producerId; });
    if (own != all.end()) {
      if (isCommit && !own->isSuperseded) {
        committed.push_back(std::move(own->record));
        for (auto earlier = all.begin(); earlier != own; ++earlier) earlier->isSuperseded = true;
      }
      all.erase(own);
    }
    if (all.empty()) byKey_.erase(key);
  }
  return committed;
}

bool PendingOffsets::has(const std::string& group, const std::string& topic, std::int32_t partition) const {
  return !byKey_.empty() && byKey_.contains({group, topic, partition});
}

bool PendingOffsets::has(const std::string& group) const {
  const auto first = byKey_.lower_bound({.group = group});
  return first != byKey_.end() && first->first.group.text() == group;
}

void PendingOffsets::collectTombstones(const std::string& group, std::vector<CoordinatorRecord>& out) const {
  for (auto it = byKey_.lower_bound({.group = group}); it != byKey_.end() && it->first.group.text() == group; ++it)
    out.emplace_back(OffsetRecord{it->first.group, it->first.topic, it->first.partition});
}

}  // namespace klamm::broker::coordinator
