// Assignors that are written in C.

#include <map>
#include <string>
#include <utility>
#include <vector>

#include "client/config/config_table.h"
#include "config.h"
#include "consumer.h"
#include "names.h"
#include "sized.h"
#include "topics.h"

using namespace klamm;

/// Implements klamm_rebalance_t. Its rows point into the arguments of assign(). Threading: the polling thread.
struct klamm_rebalance : c::Handle<c::HandleKind::Rebalance> {
  struct Member {
    std::string id = {};
    std::vector<const char*> topics = {};
    std::unique_ptr<klamm_partitions> owned = {};
    klamm_subscription_t row = {};
  };
  std::vector<Member> members = {};
  c::StringPool texts = {};
  klamm_topics topics = {};
  std::map<std::int32_t, const char*> racks = {};
  MemberAssignments result = {};
};

namespace {

[[nodiscard]] std::vector<const char*> pointersTo(const std::vector<std::string>& texts) {
  std::vector<const char*> pointers;
  for (const std::string& text : texts) pointers.push_back(text.c_str());
  return pointers;
}

/// Throws IllegalArgumentException if the pointer and the size contradict each other.
[[nodiscard]] Bytes copyOf(const void* data, std::size_t size) {
  if (data == nullptr && size != 0)
    throwError({ErrorCode::IllegalArgument, "the assignor's data is NULL and its size is not 0"});
  if (size > INT32_MAX) throwError({ErrorCode::IllegalArgument, "the assignor's data is too large"});
  const auto* first = static_cast<const std::byte*>(data);
  return {first, first + size};
}

void addTopic(klamm_rebalance& rebalance, const std::string& name, const std::vector<PartitionInfo>& partitions) {
  TopicDescription topic;
  for (const PartitionInfo& info : partitions) {
    topic.partitions.push_back(
        {.partition = info.partition, .leader = info.leader, .replicas = info.replicas, .isr = info.inSyncReplicas});
    for (const Node& node : info.replicas) {
      if (!rebalance.racks.contains(node.id)) rebalance.racks[node.id] = rebalance.texts.keep(node.rack);
    }
  }
  rebalance.topics.add(name, {}).describe(topic);
}

void addMember(klamm_rebalance& rebalance, const std::string& id, const MemberSubscription& subscription) {
  klamm_rebalance::Member& member = rebalance.members.emplace_back();
  member.id = id;
  member.topics = pointersTo(subscription.topics);
  member.owned = c::listOf(subscription.ownedPartitions);
  klamm_subscription_t& row = member.row;
  row.struct_size = sizeof row;
  row.member_id = rebalance.texts.keep(id);
  row.group_instance_id = rebalance.texts.keep(subscription.groupInstanceId);
  row.rack_id = rebalance.texts.keep(subscription.rackId);
  row.topics = member.topics.data();
  row.topic_count = member.topics.size();
  row.user_data = subscription.userData.data();
  row.user_data_size = subscription.userData.size();
  row.owned_partitions = member.owned.get();
  row.generation_id = subscription.generationId;
}

/// Adapts C function pointers to a PartitionAssignor. Threading: as PartitionAssignor.
class CAssignor final : public PartitionAssignor {
 public:
  CAssignor(klamm_consumer& consumer, const klamm_assignor_t& functions)
      : consumer_(consumer), functions_(functions), name_(functions.name) {}

  [[nodiscard]] std::string_view name() const override { return name_; }
  [[nodiscard]] bool supportsCooperative() const override { return functions_.supports_cooperative != 0; }

  [[nodiscard]] Bytes subscriptionUserData(const std::vector<std::string>& topics) override {
    const void* data = nullptr;
    std::size_t size = 0;
    call("subscription_user_data", functions_.subscription_user_data, pointersTo(topics).data(), topics.size(), &data,
         &size);
    return copyOf(data, size);
  }

  [[nodiscard]] MemberAssignments assign(const PartitionsByTopic& topics, const MemberSubscriptions& members) override {
    klamm_rebalance rebalance;
    for (const auto& [name, partitions] : topics) addTopic(rebalance, name, partitions);
    for (const auto& [id, subscription] : members) addMember(rebalance, id, subscription);
    call("assign", functions_.assign, &rebalance);
    return std::move(rebalance.result);
  }

  void onAssignment(const MemberAssignment& assignment, const ConsumerGroupMetadata& member) override {
    call("on_assignment", functions_.on_assignment, c::listOf(assignment.partitions).get(), assignment.userData.data(),
         assignment.userData.size(), member.generationId);
  }

 private:
  template <class Function, class... Arguments>
  void call(const char* what, Function function, Arguments... arguments) {
    if (function == nullptr) return;
    const c::CallbackScope scope(consumer_);
    const std::int32_t code = function(arguments..., functions_.user);
    if (code == KLAMM_OK) return;
    throwError(
        {ErrorCode::IllegalState, "assignor '" + name_ + "' failed: " + what + " returned " + std::to_string(code)});
  }

  klamm_consumer& consumer_;
  const klamm_assignor_t functions_;
  const std::string name_;
};

}  // namespace

int32_t klamm_consumer_new_with_assignors(const klamm_config_t* config, const klamm_assignor_t* assignors, size_t count,
                                          klamm_consumer_t** consumer, klamm_error_t** error) {
  return c::guarded(config, error, [&]() -> Status {
    if (consumer == nullptr) return c::illegalArgument("the output pointer for the consumer is NULL");
    if (assignors == nullptr && count != 0) return c::illegalArgument("the assignors are NULL");
    auto created = std::make_unique<klamm_consumer>();
    std::vector<std::shared_ptr<PartitionAssignor>> adapters;
    for (std::size_t i = 0; i < count; ++i) {
      KLAMM_TRY(c::checkSized(assignors));
      const klamm_assignor_t& functions = assignors[i];
      if (functions.name == nullptr || functions.assign == nullptr)
        return c::illegalArgument("name or assign of an assignor is NULL");
      if (functions.reserved != 0) return c::illegalArgument("reserved is not 0");
      adapters.push_back(std::make_shared<CAssignor>(*created, functions));
    }
    created->log = client::logOf(config->config);
    KLAMM_TRY_ASSIGN(created->backend, detail::makeConsumerBackend(config->config, std::move(adapters)));
    *consumer = created.release();
    return {};
  });
}

size_t klamm_rebalance_member_count(const klamm_rebalance_t* rebalance) {
  return c::isA(rebalance) ? rebalance->members.size() : 0;
}

const klamm_subscription_t* klamm_rebalance_member(const klamm_rebalance_t* rebalance, size_t index) {
  return index < klamm_rebalance_member_count(rebalance) ? &rebalance->members[index].row : nullptr;
}

const klamm_topics_t* klamm_rebalance_topics(const klamm_rebalance_t* rebalance) {
  return c::isA(rebalance) ? &rebalance->topics : nullptr;
}

const char* klamm_rebalance_rack(const klamm_rebalance_t* rebalance, int32_t broker) {
  if (!c::isA(rebalance)) return nullptr;
  const auto found = rebalance->racks.find(broker);
  return found == rebalance->racks.end() ? nullptr : found->second;
}

int32_t klamm_rebalance_assign(klamm_rebalance_t* rebalance, size_t index, const klamm_partitions_t* partitions,
                               const void* data, size_t size, klamm_error_t** error) {
  return c::guarded(rebalance, error, [&]() -> Status {
    if (index >= rebalance->members.size()) return c::illegalArgument("the member's index is out of range");
    if (!c::isA(partitions)) return c::illegalArgument("the list is NULL");
    rebalance->result[rebalance->members[index].id] = {c::partitionsIn(*partitions), copyOf(data, size)};
    return {};
  });
}
