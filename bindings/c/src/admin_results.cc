// The admin calls that return a klamm_results_t: offsets, settings, ACLs and the cluster.

#include <deque>
#include <forward_list>
#include <variant>

#include "admin.h"
#include "partitions.h"

using namespace klamm;
using detail::AdminBackend;

namespace klamm::c {

/// One item's C rows and the data they point to. Must not move once filled. Threading: one thread at a time.
struct ItemResult {
  using Row = std::variant<klamm_partition_t, klamm_config_entry_t, klamm_acl_t, klamm_node_t>;

  klamm_result_t seen = {sizeof seen, nullptr, 0, KLAMM_OK, 0};
  klamm_error error = {};
  std::forward_list<std::string> texts = {};
  std::vector<Row> rows = {};

  const char* keep(std::optional<std::string_view> text) { return text ? texts.emplace_front(*text).c_str() : nullptr; }

  void add(const Row& row) {
    rows.push_back(row);
    seen.row_count = rows.size();
  }

  void add(const TopicPartition& partition, const OffsetAndMetadata& at, std::int64_t timestamp = -1) {
    add(klamm_partition_t{sizeof(klamm_partition_t), keep(partition.topic), partition.partition,
                          at.leaderEpoch.has_value(), at.leaderEpoch.value_or(-1), 0, at.offset, timestamp,
                          keep(at.metadata)});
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
struct klamm_results : c::Handle<c::Kind::Results> {
  std::deque<c::ItemResult> items = {};  // a deque keeps addresses stable
  std::optional<klamm_cluster_t> cluster = {};

  c::ItemResult& add(const auto& /*key*/, const Error& error) {
    c::ItemResult& item = items.emplace_back();
    if (!error) return item;
    item.seen.error = &(item.error = c::describe(error));
    item.seen.error_code = item.error.code;
    return item;
  }
};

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
  for (const klamm_partition_t& row : list->rows)
    c::require(values.try_emplace({row.topic, row.partition}, valueOf(row)).second, "a partition appears twice");
  return values;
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
  throwError(c::illegalArgument("the type of a resource is unknown"));
}

AlterConfigOp changeOf(const klamm_config_change_t& given) {
  using Type = AlterConfigOp::Type;
  c::require(given.name != nullptr, "the name of a setting is NULL");
  c::require(given.reserved == 0, "reserved is not 0");
  return {given.name, optionalText(given.value),
          enumOf(given.operation, Type::Set, Type::Subtract, "the operation of a change is unknown")};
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
  return index < klamm_results_count(results) ? &results->items[index].seen : nullptr;
}

const klamm_partition_t* klamm_results_offset(const klamm_results_t* results, size_t index, size_t row) {
  return rowAt<klamm_partition_t>(results, index, row);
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
    c::require(group != nullptr, "the group is NULL");
    c::require(partitions == nullptr || c::isA(partitions), "the partitions are not a valid handle");
    std::map<std::string, std::optional<TopicPartitions>> request = {{group, std::nullopt}};
    if (partitions != nullptr) request[group] = c::partitionsIn(*partitions);
    const auto fill = [](c::ItemResult& item, const auto&, const OffsetMap& offsets) {
      for (const auto& [partition, offset] : offsets) item.add(partition, offset);
    };
    return call.runForEach<OffsetMap, std::string>({group}, results, fill, &AdminBackend::listConsumerGroupOffsets,
                                                   request);
  });
}

int32_t klamm_admin_alter_consumer_group_offsets(klamm_admin_t* admin, const char* group,
                                                 const klamm_partitions_t* offsets,
                                                 const klamm_admin_options_t* options, klamm_results_t** results,
                                                 klamm_error_t** error) {
  return c::adminCall(admin, options, results, error, [&](c::AdminCall& call) {
    c::require(group != nullptr, "the group is NULL");
    const OffsetMap request = byPartition(offsets, [](const klamm_partition_t& row) {
      c::require(row.offset >= 0, "an offset is negative");
      return c::offsetIn(row);
    });
    return call.runForEach<detail::Nothing>(c::partitionsIn(*offsets), results, c::kNoValue,
                                            &AdminBackend::alterConsumerGroupOffsets, group, request);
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
    return call.runForEach<detail::Nothing>(request, results, c::kNoValue, &AdminBackend::deleteConsumerGroupOffsets,
                                            group, request);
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
    return call.runForEach<ListedOffset>(c::partitionsIn(*times), results, fill, &AdminBackend::listOffsets, request);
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
    return call.runForEach<DeletedRecords>(c::partitionsIn(*offsets), results, fill, &AdminBackend::deleteRecords,
                                           request);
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
        item.add(klamm_config_entry_t{sizeof(klamm_config_entry_t), item.keep(entry.name), item.keep(entry.value),
                                      item.keep(toString(entry.source)), entry.isReadOnly, entry.isSensitive});
    };
    return call.runForEach<std::vector<ConfigEntry>>(request, results, fill, &AdminBackend::describeConfigs, request);
  });
}

int32_t klamm_admin_incremental_alter_configs(klamm_admin_t* admin, const klamm_config_resource_t* resources,
                                              size_t count, const klamm_admin_options_t* options,
                                              klamm_results_t** results, klamm_error_t** error) {
  return c::adminCall(admin, options, results, error, [&](c::AdminCall& call) {
    std::vector<ConfigResource> keys;
    std::map<ConfigResource, std::vector<AlterConfigOp>> request;
    for (const auto& given : c::structsIn(resources, count)) {
      auto& changes = request[keys.emplace_back(resourceOf(given))];
      for (const auto& change : c::structsIn(given.changes, given.change_count)) changes.push_back(changeOf(change));
    }
    return call.runForEach<detail::Nothing>(keys, results, c::kNoValue, &AdminBackend::incrementalAlterConfigs,
                                            request);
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
      acl.entry = {*entry.principal, *entry.host, entry.operation, entry.permissionType};
    }
    return call.runForEach<detail::Nothing>(request, results, c::kNoValue, &AdminBackend::createAcls, request);
  });
}

int32_t klamm_admin_describe_acls(klamm_admin_t* admin, const klamm_acl_t* filter, const klamm_admin_options_t* options,
                                  klamm_results_t** results, klamm_error_t** error) {
  return c::adminCall(admin, options, results, error, [&](c::AdminCall& call) {
    const auto fill = [](klamm_results& list, const auto& acls) { list.items.emplace_back().add(acls); };
    return call.runForOne<std::vector<AclBinding>>(results, fill, &AdminBackend::describeAcls, filtersOf(filter, 1)[0]);
  });
}

int32_t klamm_admin_delete_acls(klamm_admin_t* admin, const klamm_acl_t* filters, size_t count,
                                const klamm_admin_options_t* options, klamm_results_t** results,
                                klamm_error_t** error) {
  return c::adminCall(admin, options, results, error, [&](c::AdminCall& call) {
    const std::vector<AclBindingFilter> request = filtersOf(filters, count);
    const auto fill = [](c::ItemResult& item, const auto&, const auto& acls) { item.add(acls); };
    return call.runForEach<std::vector<AclBinding>>(request, results, fill, &AdminBackend::deleteAcls, request);
  });
}

int32_t klamm_admin_describe_cluster(klamm_admin_t* admin, const klamm_admin_options_t* options,
                                     klamm_results_t** results, klamm_error_t** error) {
  return c::adminCall(admin, options, results, error, [&](c::AdminCall& call) {
    const auto fill = [](klamm_results& list, const ClusterDescription& cluster) {
      c::ItemResult& item = list.items.emplace_back();
      list.cluster = {sizeof(klamm_cluster_t), item.keep(cluster.clusterId),
                      cluster.controller ? cluster.controller->id : -1, 0};
      for (const Node& node : cluster.nodes)
        item.add(klamm_node_t{sizeof(klamm_node_t), item.keep(node.host), item.keep(node.rack), node.id, node.port});
    };
    return call.runForOne<ClusterDescription>(results, fill, &AdminBackend::describeCluster);
  });
}
