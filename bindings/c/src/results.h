#pragma once

#include <klamm.h>
#include <klamm/detail/admin_backend.h>

#include <deque>
#include <optional>
#include <string>
#include <variant>
#include <vector>

#include "error.h"
#include "handle.h"
#include "names.h"
#include "partitions.h"

namespace klamm::c {

/// One item's C rows and the data they point to. Must not move once filled. Threading: one thread at a time.
struct ItemResult {
  using Row =
      std::variant<PartitionRow, klamm_config_entry_t, klamm_acl_t, klamm_node_t, klamm_share_partition_offset_info_t>;

  klamm_result_t seen = {sizeof seen, nullptr, 0, KLAMM_OK, 0};
  klamm_error error = {};
  Texts texts = {};
  std::vector<Row> rows = {};

  const char* keep(std::optional<std::string_view> text) { return texts.keep(text); }

  void add(const Row& row) {
    rows.push_back(row);
    seen.row_count = rows.size();
  }

  void add(const TopicPartition& partition, const OffsetAndMetadata& at, std::int64_t timestamp = -1) {
    const klamm_partition_t row{sizeof(klamm_partition_t),
                                keep(partition.topic),
                                partition.partition,
                                at.leaderEpoch.has_value(),
                                at.leaderEpoch.value_or(-1),
                                0,
                                at.offset,
                                timestamp,
                                texts.keepExact(at.metadata)};
    add(PartitionRow{row, at.metadata.size()});
  }

  void add(const std::vector<AclBinding>& acls) {
    for (const auto& [pattern, entry] : acls)
      add(klamm_acl_t{sizeof(klamm_acl_t), keep(pattern.name), keep(entry.principal), keep(entry.host),
                      static_cast<int32_t>(pattern.resourceType), static_cast<int32_t>(pattern.patternType),
                      static_cast<int32_t>(entry.operation), static_cast<int32_t>(entry.permissionType)});
  }
};

}  // namespace klamm::c

/// Implements klamm_results_t. Threading: one thread at a time.
struct klamm_results : klamm::c::Handle<klamm::c::Kind::Results> {
  std::deque<klamm::c::ItemResult> items = {};  // a deque keeps addresses stable
  std::optional<klamm_cluster_t> cluster = {};

  klamm::c::ItemResult& add(const auto& /*key*/, const klamm::Error& error) {
    klamm::c::ItemResult& item = items.emplace_back();
    if (!error) return item;
    item.seen.error = &(item.error = klamm::c::describe(error));
    item.seen.error_code = item.error.code;
    return item;
  }
};
