#include "coordinator/share/share_records.h"

#include <fmt/format.h>

#include <algorithm>
#include <set>
#include <tuple>

#include "base/text.h"
#include "protocol/records/share_snapshot_key.h"
#include "protocol/records/share_update_key.h"
#include "protocol/records/share_update_value.h"
#include "protocol/stored_record.h"

namespace klamm::broker::coordinator {
namespace {

template <class To, class From>
To convertUpdate(const From& from) {
  To to{.snapshotEpoch = from.snapshotEpoch,
        .leaderEpoch = from.leaderEpoch,
        .startOffset = from.startOffset,
        .deliveryCompleteCount = from.deliveryCompleteCount};
  appendBatches(from.stateBatches, to.stateBatches);
  return to;
}

}  // namespace

std::string ShareKey::toString() const {
  return fmt::format("{}:{}:{}", group.text(), partition.topic.toString(), partition.index);
}

std::optional<ShareKey> ShareKey::parse(std::string_view text) {
  const std::size_t second = text.rfind(':');
  const std::size_t first = text.substr(0, second).rfind(':');
  if (first == std::string_view::npos || trimmed(text.substr(0, first)).empty()) return std::nullopt;
  const auto topic = Uuid::parse(text.substr(first + 1, second - first - 1));
  const auto index = parseDecimal<std::int32_t>(text.substr(second + 1));
  if (!topic || !index) return std::nullopt;
  return ShareKey{std::string(text.substr(0, first)), {*topic, *index}};
}

std::vector<StateBatch> combineBatches(const std::vector<StateBatch>& batches, std::int64_t startOffset) {
  using Rank = std::pair<std::int16_t, std::int8_t>;
  std::vector<std::tuple<std::int64_t, bool, Rank>> edges;  // true: a batch begins at that offset
  for (const StateBatch& batch : batches) {
    const std::int64_t first = std::max(batch.firstOffset, startOffset);
    if (first > batch.lastOffset || batch.lastOffset == INT64_MAX) continue;
    edges.emplace_back(first, true, Rank(batch.deliveryCount, batch.deliveryState));
    edges.emplace_back(batch.lastOffset + 1, false, Rank(batch.deliveryCount, batch.deliveryState));
  }
  std::sort(edges.begin(), edges.end());
  std::vector<StateBatch> out;
  std::multiset<Rank> open;
  std::int64_t from = 0;
  for (const auto& [offset, begins, rank] : edges) {
    if (!open.empty() && offset > from) {
      const Rank top = *open.rbegin();
      if (out.empty() || out.back().lastOffset + 1 != from ||
          Rank(out.back().deliveryCount, out.back().deliveryState) != top)
        out.push_back({from, from, top.second, top.first});
      out.back().lastOffset = offset - 1;
    }
    from = offset;
    begins ? open.insert(rank) : open.erase(open.find(rank));
  }
  return out;
}

Result<EncodedRecord> serialize(const ShareStateRecord& record) {
  const protocol::ShareSnapshotKey key{record.key.group.text(), record.key.partition.topic, record.key.partition.index};
  const std::int16_t type = record.isUpdate ? protocol::ShareUpdateKey::kApiKey : protocol::ShareSnapshotKey::kApiKey;
  EncodedRecord stored;
  KLAMM_TRY_ASSIGN(stored.key, protocol::encodeStored(protocol::asMessage(key), type, 0));  // both have the same fields
  if (!record.value) return stored;
  KLAMM_TRY_ASSIGN(stored.value, record.isUpdate ? protocol::encodeVersioned(
                                                       convertUpdate<protocol::ShareUpdateValue>(*record.value), 0)
                                                 : protocol::encodeVersioned(*record.value, 0));
  return stored;
}

Result<std::optional<ShareStateRecord>> deserializeShareState(const Buffer& key, const std::optional<Buffer>& value) {
  KLAMM_TRY_ASSIGN(const std::int16_t type, protocol::storedPrefix(key));
  const bool isUpdate = type == protocol::ShareUpdateKey::kApiKey && value;
  if (!isUpdate && type != protocol::ShareSnapshotKey::kApiKey) return std::optional<ShareStateRecord>();
  KLAMM_TRY_ASSIGN(const auto fields, protocol::decode<protocol::ShareSnapshotKey>(key.slice(sizeof(type)), 0));
  ShareStateRecord record{.key = {fields.groupId, {fields.topicId, fields.partition}}, .isUpdate = isUpdate};
  if (isUpdate) {
    KLAMM_TRY_ASSIGN(const auto update, protocol::decodeVersioned<protocol::ShareUpdateValue>(*value));
    record.value = convertUpdate<ShareState>(update);
  } else if (value) {
    KLAMM_TRY_ASSIGN(record.value, protocol::decodeVersioned<ShareState>(*value));
  }
  return record;
}

}  // namespace klamm::broker::coordinator
