#include "coordinator/share/share_records.h"

#include <algorithm>
#include <set>

#include "base/format.h"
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

/// Where batches overlap, the greater one of these applies.
struct DeliveryProgress {
  std::int16_t count = 0;
  std::int8_t state = 0;
  friend auto operator<=>(const DeliveryProgress&, const DeliveryProgress&) = default;
};

/// The first offset of a batch, or the one after its last.
struct BatchEdge {
  std::int64_t offset = 0;
  bool begins = false;
  DeliveryProgress progress = {};
};

std::vector<BatchEdge> sortedEdges(const std::vector<StateBatch>& batches, std::int64_t startOffset) {
  std::vector<BatchEdge> edges;
  for (const StateBatch& batch : batches) {
    const std::int64_t first = std::max(batch.firstOffset, startOffset);
    if (first > batch.lastOffset || batch.lastOffset == INT64_MAX) continue;
    const DeliveryProgress progress{.count = batch.deliveryCount, .state = batch.deliveryState};
    edges.push_back({.offset = first, .begins = true, .progress = progress});
    edges.push_back({.offset = batch.lastOffset + 1, .begins = false, .progress = progress});
  }
  std::ranges::sort(edges, {}, &BatchEdge::offset);
  return edges;
}

/// Appends a batch, or extends the last one.
void appendOrExtend(std::vector<StateBatch>& batches, const StateBatch& next) {
  const bool extendsLast = !batches.empty() && batches.back().lastOffset + 1 == next.firstOffset &&
                           batches.back().deliveryState == next.deliveryState &&
                           batches.back().deliveryCount == next.deliveryCount;
  if (extendsLast)
    batches.back().lastOffset = next.lastOffset;
  else
    batches.push_back(next);
}

Result<Buffer> encodeStateValue(const ShareState& value, bool isUpdate) {
  if (isUpdate) return protocol::encodeVersioned(convertUpdate<protocol::ShareUpdateValue>(value), /*version=*/0);
  return protocol::encodeVersioned(value, /*version=*/0);
}

}  // namespace

std::string ShareKey::toString() const {
  return formatted("{}:{}:{}", group.text(), partition.topic.toString(), partition.index);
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
  std::vector<StateBatch> combined;
  std::multiset<DeliveryProgress> open;  // of the batches that contain `from`
  std::int64_t from = 0;
  for (const BatchEdge& edge : sortedEdges(batches, startOffset)) {
    if (!open.empty() && edge.offset > from) {
      const DeliveryProgress& latest = *open.rbegin();
      appendOrExtend(combined, {.firstOffset = from,
                                .lastOffset = edge.offset - 1,
                                .deliveryState = latest.state,
                                .deliveryCount = latest.count});
    }
    from = edge.offset;
    if (edge.begins)
      open.insert(edge.progress);
    else
      open.erase(open.find(edge.progress));
  }
  return combined;
}

Result<EncodedRecord> serialize(const ShareStateRecord& record) {
  const protocol::ShareSnapshotKey key{.groupId = record.key.group.text(),
                                       .topicId = record.key.partition.topic,
                                       .partition = record.key.partition.index};
  const std::int16_t type = record.isUpdate ? protocol::ShareUpdateKey::kApiKey : protocol::ShareSnapshotKey::kApiKey;
  EncodedRecord stored;
  KLAMM_TRY_ASSIGN(stored.key,
                   protocol::encodeStored(protocol::asMessage(key), type, /*version=*/0));  // both have the same fields
  if (!record.value) return stored;
  KLAMM_TRY_ASSIGN(stored.value, encodeStateValue(*record.value, record.isUpdate));
  return stored;
}

Result<std::optional<ShareStateRecord>> deserializeShareState(const Buffer& key, const std::optional<Buffer>& value) {
  KLAMM_TRY_ASSIGN(const std::int16_t type, protocol::storedPrefix(key));
  const bool isUpdate = type == protocol::ShareUpdateKey::kApiKey && value;
  if (!isUpdate && type != protocol::ShareSnapshotKey::kApiKey) return std::optional<ShareStateRecord>();
  KLAMM_TRY_ASSIGN(const auto fields,
                   protocol::decode<protocol::ShareSnapshotKey>(key.slice(sizeof(type)), /*version=*/0));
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
