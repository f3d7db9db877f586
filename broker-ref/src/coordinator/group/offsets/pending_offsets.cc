#include "coordinator/group/offsets/pending_offsets.h"

#include <algorithm>
#include <iterator>

namespace klamm::broker::coordinator {

void PendingOffsets::add(const OffsetRecord& record, std::int64_t producerId) {
  // Share the id with the group's other offsets, because each record that is loaded from the log has its own copy.
  const auto first = byKey_.lower_bound({record.group, "", 0});
  const bool isKnown = first != byKey_.end() && std::get<0>(first->first) == record.group;
  const Key key{isKnown ? std::get<0>(first->first) : record.group, record.topic, record.partition};
  std::vector<Pending>& all = byKey_[key];
  const bool isFirst = byProducer_[producerId].insert(key).second;
  if (!isFirst) {
    // Search from the end, because a request that repeats the partition has just added its offset there.
    const auto isOwn = [&](const Pending& pending) { return pending.producerId == producerId; };
    const auto own = std::find_if(all.rbegin(), all.rend(), isOwn);
    if (own != all.rend()) all.erase(std::prev(own.base()));
  }
  all.push_back(
      {producerId,
       {.group = std::get<0>(key), .topic = record.topic, .partition = record.partition, .value = record.value}});
}

void PendingOffsets::supersede(const OffsetRecord& record) {
  if (byKey_.empty()) return;
  const auto found = byKey_.find({record.group, record.topic, record.partition});
  if (found == byKey_.end()) return;
  std::vector<Pending>& all = found->second;
  for (auto pending = all.rbegin(); pending != all.rend() && !pending->isSuperseded; ++pending)
    pending->isSuperseded = true;
  if (!record.value) byKey_.erase(found);
}

std::vector<OffsetRecord> PendingOffsets::end(std::int64_t producerId, bool isCommit) {
  std::vector<OffsetRecord> committed;
  const auto keys = byProducer_.extract(producerId);
  if (!keys) return committed;
  for (const Key& key : keys.mapped()) {
    std::vector<Pending>& all = byKey_[key];
    const auto own =
        std::find_if(all.begin(), all.end(), [&](const auto& one) { return one.producerId == producerId; });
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
  const auto first = byKey_.lower_bound({group, "", 0});
  return first != byKey_.end() && std::get<0>(first->first).text() == group;
}

void PendingOffsets::collectTombstones(const std::string& group, std::vector<CoordinatorRecord>& out) const {
  for (auto it = byKey_.lower_bound({group, "", 0}); it != byKey_.end() && std::get<0>(it->first).text() == group; ++it)
    out.emplace_back(OffsetRecord{std::get<0>(it->first), std::get<1>(it->first), std::get<2>(it->first)});
}

}  // namespace klamm::broker::coordinator
