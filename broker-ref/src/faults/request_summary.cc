#include "faults/request_summary.h"

#include <algorithm>
#include <initializer_list>
#include <type_traits>
#include <utility>

#include "image/cluster_image.h"

namespace klamm::broker::faults {
namespace {

template <class T>
[[nodiscard]] bool isAmong(T value, std::initializer_list<std::type_identity_t<T>> values) {
  return std::find(values.begin(), values.end(), value) != values.end();
}

/// Recognises a topic or group by the name of its field and of the enclosing list.
class SummaryReader final : public protocol::ConstVisitor {
 public:
  [[nodiscard]] RequestSummary read(protocol::ConstMessage request) {
    request.info->ops->read(request.object, *this);
    if (!isKeyAGroup_) found_.groups.clear();
    if (isTransactional_ && found_.detail.empty()) found_.detail = "transactional";
    return std::move(found_);
  }

 private:
  using Field = protocol::Field;
  using Resource = image::ConfigResourceType;

  [[nodiscard]] bool isTopic(std::string_view field) const {
    if (field == "resourceName") return resource_ == Resource::Topic;
    return isAmong(field, {"", "name", "topic", "topicName"}) &&
           isAmong(list_, {"topics", "topicData", "topicNames", "topicPartitions", "v3AndBelowTopics"});
  }
  [[nodiscard]] bool isGroup(std::string_view field) const {
    if (field == "resourceName") return resource_ == Resource::Group;
    return isAmong(field.empty() ? list_ : field,
                   {"groupId", "groupIds", "groups", "groupsNames", "key", "coordinatorKeys"});
  }

  void text(const Field& field, const std::string* value) override {
    if (value == nullptr || value->empty()) return;
    if (field.name == "transactionalId") isTransactional_ = true;
    if (isTopic(field.name)) found_.topics.push_back(*value);
    if (isGroup(field.name)) found_.groups.push_back(*value);
  }
  void uuid(const Field& field, const Uuid& value) override {
    if (field.name == "topicId" && value != Uuid()) found_.topicIds.push_back(value);
  }
  void number(const Field& field, protocol::NumberKind, std::int64_t value) override {
    if (field.name == "resourceType") resource_ = static_cast<Resource>(value);
    if (field.name == "committed") found_.detail = value != 0 ? "commit" : "abort";
    if (field.name == "memberEpoch" && value == 0) found_.detail = "join";
    if (field.name == "memberEpoch" && value < 0 && list_.empty()) found_.detail = "leave";
    if (field.name == "acks" && value >= 0) found_.detail = "acks=" + std::to_string(value);
    if (field.name == "committedOffset")
      found_.detail += (found_.detail.empty() ? "offset " : "/") + std::to_string(value);
    if (field.name == "keyType") isKeyAGroup_ = value == 0;
    if (list_ == "acknowledgementBatches" && field.name == "lastOffset") found_.detail += "-" + std::to_string(value);
    if (list_ == "acknowledgementBatches" && field.name == "firstOffset")
      found_.detail += (found_.detail.empty() ? "acknowledge " : "/") + std::to_string(value);
  }
  void array(const Field& field, const protocol::ConstArray* list) override {
    const std::string_view outer = std::exchange(list_, field.name);
    for (std::size_t i = 0; list != nullptr && i < list->size; ++i)
      list->element(static_cast<const std::byte*>(list->first) + i * list->stride, *this);
    list_ = outer;
  }
  void structure(const Field&, const protocol::ConstStruct* value) override {
    if (value != nullptr) value->ops->read(value->object, *this);
  }
  void float64(const Field&, double) override {}
  void bytes(const Field&, const Buffer*) override {}
  void records(const Field&, const BufferChain*) override {}

  RequestSummary found_;
  std::string_view list_;
  Resource resource_ = Resource::Broker;
  bool isKeyAGroup_ = true;
  bool isTransactional_ = false;
};

[[nodiscard]] bool namesTopicsAndGroups(protocol::ApiKey api) {
  using enum protocol::ApiKey;
  return isAmong(api, {OffsetCommit, OffsetFetch, OffsetDelete, TxnOffsetCommit, DescribeConfigs, AlterConfigs,
                       IncrementalAlterConfigs}) ||
         isAmong(api, {ShareFetch, ShareAcknowledge, InitializeShareGroupState, ReadShareGroupState,
                       WriteShareGroupState, DeleteShareGroupState, ReadShareGroupStateSummary,
                       DescribeShareGroupOffsets, AlterShareGroupOffsets, DeleteShareGroupOffsets});
}

}  // namespace

RequestSummary summarize(protocol::ConstMessage request) { return SummaryReader().read(request); }

bool namesTopics(protocol::ApiKey api) {
  using enum protocol::ApiKey;
  return namesTopicsAndGroups(api) ||
         isAmong(api,
                 {Produce, Fetch, ListOffsets, Metadata, OffsetForLeaderEpoch, AddPartitionsToTxn, WriteTxnMarkers}) ||
         isAmong(api, {CreateTopics, DeleteTopics, DeleteRecords, CreatePartitions, DescribeTopicPartitions,
                       DescribeProducers, DescribeLogDirs, AlterReplicaLogDirs, ElectLeaders,
                       AlterPartitionReassignments, ListPartitionReassignments, AlterPartition, AssignReplicasToDirs});
}

bool namesGroups(protocol::ApiKey api) {
  using enum protocol::ApiKey;
  return namesTopicsAndGroups(api) ||
         isAmong(api,
                 {FindCoordinator, JoinGroup, SyncGroup, Heartbeat, LeaveGroup, ConsumerGroupHeartbeat, AddOffsetsToTxn,
                  DescribeGroups, ConsumerGroupDescribe, DeleteGroups, ShareGroupHeartbeat, ShareGroupDescribe});
}

}  // namespace klamm::broker::faults
