// The admin calls that return a klamm_results_t: offsets, settings, ACLs and the cluster.

#include <variant>

#include "admin.h"
#include "admin/acls.h"
#include "admin/cluster.h"
#include "admin/delete_records.h"
#include "admin/group_offsets.h"
#include "admin/list_offsets.h"
#include "admin/share_offsets.h"
#include "partitions.h"
#include "results.h"

using namespace klamm;

namespace {

template <class Row>
const Row* rowAt(const klamm_results_t* results, std::size_t index, std::size_t row) {
  if (index >= klamm_results_count(results) || row >= results->items[index].rows.size()) return nullptr;
  return std::get_if<Row>(&results->items[index].rows[row]);
}

/// Maps each partition of the list to `valueOf(entry)`.
template <class ValueOf>
auto byPartition(const klamm_partitions_t* list, ValueOf valueOf) {
  c::require(c::isA(list), "the partitions are not a valid handle");
  std::map<TopicPartition, decltype(valueOf(list->rows[0]))> values;
  for (const c::PartitionRow& row : list->rows) {
    const bool isNew = values.try_emplace({row.topic, row.partition}, valueOf(row)).second;
    c::require(isNew, "a partition appears twice");
  }
  return values;
}

/// Returns the argument of the calls that list a group's offsets. A null list selects all partitions.
auto selectionOf(const char* group, const klamm_partitions_t* partitions) {
  c::require(group != nullptr, "the group is NULL");
  c::require(partitions == nullptr || c::isA(partitions), "the partitions are not a valid handle");
  std::map<std::string, std::optional<TopicPartitions>> request = {{group, std::nullopt}};
  if (partitions != nullptr) request[group] = c::partitionsIn(*partitions);
  return request;
}

template <class Enum>
Enum enumOf(std::int32_t value, Enum first, Enum last, const char* problem) {
  c::require(value >= static_cast<std::int32_t>(first) && value <= static_cast<std::int32_t>(last), problem);
  return static_cast<Enum>(value);
}

std::optional<std::string> optionalText(const char* text) {
  return text != nullptr ? std::optional<std::string>(text) : std::nullopt;
}

ConfigResource resourceOf(const klamm_config_resource_t& given) {
  using Type = ConfigResource::Type;
  c::require(given.name != nullptr, "the name of a resource is NULL");
  c::require(given.reserved == 0, "reserved is not 0");
  for (const Type type : {Type::Topic, Type::Broker, Type::BrokerLogger, Type::ClientMetrics, Type::Group})
    if (given.type == static_cast<std::int32_t>(type)) return {type, given.name};
  throwError({ErrorCode::IllegalArgument, "the type of a resource is unknown"});
}

AlterConfigOp changeOf(const klamm_alter_config_op_t& given) {
  using Type = AlterConfigOp::Type;
  c::require(given.name != nullptr, "the name of a setting is NULL");
  c::require(given.reserved == 0, "reserved is not 0");
  return {given.name, optionalText(given.value),
          enumOf(given.type, Type::Set, Type::Subtract, "the type of a change is unknown")};
}

std::vector<AclBindingFilter> filtersOf(const klamm_acl_t* given, std::size_t count) {
  std::vector<AclBindingFilter> filters;
  for (const klamm_acl_t& acl : c::structsIn(given, count)) {
    auto& [pattern, entry] = filters.emplace_back();
    pattern.resourceType = enumOf(acl.resource_type, ResourceType::Any, ResourceType::User, "resource_type is unknown");
    pattern.name = optionalText(acl.resource_name);
    pattern.patternType = enumOf(acl.pattern_type, PatternType::Any, PatternType::Prefixed, "pattern_type is unknown");
    entry.principal = optionalText(acl.principal);
    entry.host = optionalText(acl.host);
    entry.operation = enumOf(acl.operation, AclOperation::Any, AclOperation::TwoPhaseCommit, "operation is unknown");
    entry.permissionType =
        enumOf(acl.permission_type, AclPermissionType::Any, AclPermissionType::Allow, "permission_type is unknown");
  }
  return filters;
}

}  // namespace

size_t klamm_results_count(const klamm_results_t* results) { return c::isA(results) ? results->items.size() : 0; }

const klamm_result_t* klamm_results_at(const klamm_results_t* results, size_t index) {
  return index < klamm_results_count(results) ? &results->items[index].view : nullptr;
}

const klamm_partition_t* klamm_results_offset(const klamm_results_t* results, size_t index, size_t row) {
  return rowAt<c::PartitionRow>(results, index, row);
}

size_t klamm_results_metadata_size(const klamm_results_t* results, size_t index, size_t row) {
  const auto* found = rowAt<c::PartitionRow>(results, index, row);
  return found != nullptr ? found->metadataSize : 0;
}

const klamm_share_partition_offset_info_t* klamm_results_share_offset(const klamm_results_t* results, size_t index,
                                                                      size_t row) {
  return rowAt<klamm_share_partition_offset_info_t>(results, index, row);
}

const klamm_config_entry_t* klamm_results_config(const klamm_results_t* results, size_t index, size_t row) {
  return rowAt<klamm_config_entry_t>(results, index, row);
}

const klamm_acl_t* klamm_results_acl(const klamm_results_t* results, size_t index, size_t row) {
  return rowAt<klamm_acl_t>(results, index, row);
}

const klamm_node_t* klamm_results_node(const klamm_results_t* results, size_t index, size_t row) {
  return rowAt<klamm_node_t>(results, index, row);
}

const klamm_cluster_t* klamm_results_cluster(const klamm_results_t* results) {
  return c::isA(results) && results->cluster ? &*results->cluster : nullptr;
}

void klamm_results_free(klamm_results_t* results) {
  if (c::isA(results)) delete results;
}

int32_t klamm_admin_list_consumer_group_offsets(klamm_admin_t* admin, const char* group,
                                                const klamm_partitions_t* partitions,
                                                const klamm_admin_options_t* options, klamm_results_t** results,
                                                klamm_error_t** error) {
  return c::adminCall(admin, options, results, error, [&](c::AdminCall& call) {
    const auto request = selectionOf(group, partitions);
    const auto fill = [](c::ItemResult& item, const auto&, const OffsetMap& offsets) {
      for (const auto& [partition, offset] : offsets) item.add(partition, offset);
    };
    return call.runForEach<OffsetMap, std::string>({group}, results, fill, &admin::listConsumerGroupOffsets, request);
  });
}

int32_t klamm_admin_alter_consumer_group_offsets(klamm_admin_t* admin, const char* group,
                                                 const klamm_partitions_t* offsets,
                                                 const klamm_admin_options_t* options, klamm_results_t** results,
                                                 klamm_error_t** error) {
  return c::adminCall(admin, options, results, error, [&](c::AdminCall& call) {
    c::require(group != nullptr, "the group is NULL");
    const OffsetMap request = byPartition(offsets, [](const c::PartitionRow& row) {
      c::require(row.offset >= 0, "an offset is negative");
      return c::offsetIn(row);
    });
    return call.runForEach<admin::Nothing>(c::partitionsIn(*offsets), results, c::kNoValue,
                                           &admin::alterConsumerGroupOffsets, group, request);
  });
}

int32_t klamm_admin_delete_consumer_group_offsets(klamm_admin_t* admin, const char* group,
                                                  const klamm_partitions_t* partitions,
                                                  const klamm_admin_options_t* options, klamm_results_t** results,
                                                  klamm_error_t** error) {
  return c::adminCall(admin, options, results, error, [&](c::AdminCall& call) {
    c::require(group != nullptr, "the group is NULL");
    byPartition(partitions, c::offsetIn);  // validates the list
    const TopicPartitions request = c::partitionsIn(*partitions);
    return call.runForEach<admin::Nothing>(request, results, c::kNoValue, &admin::deleteConsumerGroupOffsets, group,
                                           request);
  });
}

int32_t klamm_admin_list_share_group_offsets(klamm_admin_t* admin, const char* group,
                                             const klamm_partitions_t* partitions, const klamm_admin_options_t* options,
                                             klamm_results_t** results, klamm_error_t** error) {
  return c::adminCall(admin, options, results, error, [&](c::AdminCall& call) {
    using Outcomes = admin::Outcomes<std::string, ShareGroupOffsets>;
    const auto request = selectionOf(group, partitions);
    const auto finish = [name = std::string(group), results](const Outcomes& outcomes) -> Status {
      const auto& outcome = outcomes.at(name);
      if (outcome.error) return fail(outcome.error);
      auto list = std::make_unique<klamm_results>();
      Error first;
      for (const auto& [partition, at] : outcome.value) {
        if (!at.startOffset && !at.error) continue;
        if (!first) first = at.error;
        c::ItemResult& item = list->add(partition, at.error);
        item.add(klamm_share_partition_offset_info_t{.struct_size = sizeof(klamm_share_partition_offset_info_t),
                                                     .topic = item.keep(partition.topic),
                                                     .partition = partition.partition,
                                                     .leader_epoch = at.leaderEpoch.value_or(-1),
                                                     .start_offset = at.startOffset.value_or(-1),
                                                     .lag = at.lag.value_or(-1)});
      }
      if (results != nullptr) *results = list.release();
      return toStatus(std::move(first));
    };
    return call.run<Outcomes>(finish, &admin::listShareGroupOffsets, request);
  });
}

int32_t klamm_admin_alter_share_group_offsets(klamm_admin_t* admin, const char* group,
                                              const klamm_partitions_t* offsets, const klamm_admin_options_t* options,
                                              klamm_results_t** results, klamm_error_t** error) {
  return c::adminCall(admin, options, results, error, [&](c::AdminCall& call) {
    c::require(group != nullptr, "the group is NULL");
    const auto request = byPartition(offsets, [](const klamm_partition_t& row) {
      c::require(row.offset >= 0, "an offset is negative");
      return row.offset;
    });
    return call.runForEach<admin::Nothing>(c::partitionsIn(*offsets), results, c::kNoValue,
                                           &admin::alterShareGroupOffsets, group, request);
  });
}

int32_t klamm_admin_delete_share_group_offsets(klamm_admin_t* admin, const char* group, const char* const* topics,
                                               size_t count, const klamm_admin_options_t* options,
                                               klamm_results_t** results, klamm_error_t** error) {
  return c::adminCall(admin, options, results, error, [&](c::AdminCall& call) {
    c::require(group != nullptr, "the group is NULL");
    const std::vector<std::string> names = valueOrThrow(c::namesOf(topics, count));
    return call.runForEach<admin::Nothing>(names, results, c::kNoValue, &admin::deleteShareGroupOffsets, group, names);
  });
}

int32_t klamm_admin_list_offsets(klamm_admin_t* admin, const klamm_partitions_t* times,
                                 const klamm_admin_options_t* options, klamm_results_t** results,
                                 klamm_error_t** error) {
  return c::adminCall(admin, options, results, error, [&](c::AdminCall& call) {
    const auto request = byPartition(times, [](const klamm_partition_t& row) { return OffsetSpec{row.timestamp}; });
    const auto fill = [](c::ItemResult& item, const TopicPartition& partition, const ListedOffset& found) {
      item.add(partition, {.offset = found.offset, .leaderEpoch = found.leaderEpoch}, found.timestamp);
    };
    return call.runForEach<ListedOffset>(c::partitionsIn(*times), results, fill, &admin::listOffsets, request);
  });
}

int32_t klamm_admin_delete_records(klamm_admin_t* admin, const klamm_partitions_t* offsets,
                                   const klamm_admin_options_t* options, klamm_results_t** results,
                                   klamm_error_t** error) {
  return c::adminCall(admin, options, results, error, [&](c::AdminCall& call) {
    const auto request = byPartition(offsets, [](const klamm_partition_t& row) { return RecordsToDelete{row.offset}; });
    const auto fill = [](c::ItemResult& item, const TopicPartition& partition, const DeletedRecords& deleted) {
      item.add(partition, {.offset = deleted.lowWatermark});
    };
    return call.runForEach<DeletedRecords>(c::partitionsIn(*offsets), results, fill, &admin::deleteRecords, request);
  });
}

int32_t klamm_admin_describe_configs(klamm_admin_t* admin, const klamm_config_resource_t* resources, size_t count,
                                     const klamm_admin_options_t* options, klamm_results_t** results,
                                     klamm_error_t** error) {
  return c::adminCall(admin, options, results, error, [&](c::AdminCall& call) {
    std::vector<ConfigResource> request;
    for (const auto& given : c::structsIn(resources, count)) request.push_back(resourceOf(given));
    const auto fill = [](c::ItemResult& item, const auto&, const std::vector<ConfigEntry>& entries) {
      for (const ConfigEntry& entry : entries)
        item.add(klamm_config_entry_t{.struct_size = sizeof(klamm_config_entry_t),
                                      .name = item.keep(entry.name),
                                      .value = item.keep(entry.value),
                                      .source = item.keep(toString(entry.source)),
                                      .is_read_only = entry.isReadOnly,
                                      .is_sensitive = entry.isSensitive});
    };
    return call.runForEach<std::vector<ConfigEntry>>(request, results, fill, &admin::describeConfigs, request);
  });
}

int32_t klamm_admin_incremental_alter_configs(klamm_admin_t* admin, const klamm_config_resource_t* resources,
                                              size_t count, const klamm_admin_options_t* options,
                                              klamm_results_t** results, klamm_error_t** error) {
  return c::adminCall(admin, options, results, error, [&](c::AdminCall& call) {
    std::vector<ConfigResource> keys;
    std::map<ConfigResource, std::vector<AlterConfigOp>> request;
    for (const auto& given : c::structsIn(resources, count)) {
      keys.push_back(resourceOf(given));
      auto& changes = request[keys.back()];
      for (const auto& change : c::structsIn(given.changes, given.change_count)) changes.push_back(changeOf(change));
    }
    return call.runForEach<admin::Nothing>(keys, results, c::kNoValue, &admin::incrementalAlterConfigs, request);
  });
}

int32_t klamm_admin_create_acls(klamm_admin_t* admin, const klamm_acl_t* acls, size_t count,
                                const klamm_admin_options_t* options, klamm_results_t** results,
                                klamm_error_t** error) {
  return c::adminCall(admin, options, results, error, [&](c::AdminCall& call) {
    std::vector<AclBinding> request;
    for (const auto& [pattern, entry] : filtersOf(acls, count)) {
      c::require(pattern.name && entry.principal && entry.host, "resource_name, principal or host of an ACL is NULL");
      AclBinding& acl = request.emplace_back();
      acl.pattern = {pattern.resourceType, *pattern.name, pattern.patternType};
      acl.entry = {.principal = *entry.principal,
                   .host = *entry.host,
                   .operation = entry.operation,
                   .permissionType = entry.permissionType};
    }
    return call.runForEach<admin::Nothing>(request, results, c::kNoValue, &admin::createAcls, request);
  });
}

int32_t klamm_admin_describe_acls(klamm_admin_t* admin, const klamm_acl_t* filter, const klamm_admin_options_t* options,
                                  klamm_results_t** results, klamm_error_t** error) {
  return c::adminCall(admin, options, results, error, [&](c::AdminCall& call) {
    const auto fill = [](klamm_results& list, const auto& acls) { list.items.emplace_back().add(acls); };
    return call.runForOne<std::vector<AclBinding>>(results, fill, &admin::describeAcls, filtersOf(filter, 1)[0]);
  });
}

int32_t klamm_admin_delete_acls(klamm_admin_t* admin, const klamm_acl_t* filters, size_t count,
                                const klamm_admin_options_t* options, klamm_results_t** results,
                                klamm_error_t** error) {
  return c::adminCall(admin, options, results, error, [&](c::AdminCall& call) {
    const std::vector<AclBindingFilter> request = filtersOf(filters, count);
    const auto fill = [](c::ItemResult& item, const auto&, const auto& acls) { item.add(acls); };
    return call.runForEach<std::vector<AclBinding>>(request, results, fill, &admin::deleteAcls, request);
  });
}

int32_t klamm_admin_describe_cluster(klamm_admin_t* admin, const klamm_admin_options_t* options,
                                     klamm_results_t** results, klamm_error_t** error) {
  return c::adminCall(admin, options, results, error, [&](c::AdminCall& call) {
    const auto fill = [](klamm_results& list, const ClusterDescription& cluster) {
      c::ItemResult& item = list.items.emplace_back();
      list.cluster = {.struct_size = sizeof(klamm_cluster_t),
                      .cluster_id = item.keep(cluster.clusterId),
                      .controller = cluster.controller ? cluster.controller->id : -1,
                      .reserved = 0};
      for (const Node& node : cluster.nodes)
        item.add(klamm_node_t{.struct_size = sizeof(klamm_node_t),
                              .host = item.keep(node.host),
                              .rack = item.keep(node.rack),
                              .id = node.id,
                              .port = node.port});
    };
    return call.runForOne<ClusterDescription>(results, fill, &admin::describeCluster);
  });
}
