#include "sim/clients/workload/admin_app.h"

#include "sim/clients/workload/clients.h"

namespace klamm::sim {
namespace {

constexpr Millis kTimeout{3000};

}  // namespace

void AdminApp::run() {
  context_.world.sleep(app_.begins);
  Admin admin(configOf(context_, app_));
  for (int i = 0; context_.activeWriters > 0 && !context_.isOver(); ++i) {
    manageTopic(admin, "extra-" + std::to_string(i));
    context_.world.sleep(Millis(random_->below(500)));
  }
  context_.within(app_.time("request.timeout.ms"), app_.name, "close()", [&] { admin.close(); });
}

template <class T>
bool AdminApp::succeeds(const std::string& call, T future) {
  const Millis begun = context_.world.sinceStart();
  const Duration began = context_.awake();
  // Waiting on a future would block the OS thread, and with it the whole simulation.
  while (future.wait_for(Millis(0)) != std::future_status::ready) {
    context_.world.sleep(context_.awake() - began < Millis(5) ? Millis(1) : Millis(10));
    if (context_.awake() > began + kTimeout + Context::kSlack) {
      context_.reportViolation("an admin call takes longer than its time limit", call);
      return false;
    }
  }
  try {
    (void)future.get();
    return true;
  } catch (const KafkaException& error) {
    context_.world.trace().logEvent("{}: {} fails: {}", app_.name, call, error.what());
    if (begun > context_.healthyAt)
      context_.reportViolation("an admin call fails after the cluster has recovered", call);
    return false;
  }
}

void AdminApp::manageTopic(Admin& admin, const std::string& topic) {
  const NewTopic wanted{.name = topic, .partitions = 2, .replicationFactor = 1};
  if (!succeeds("createTopics()", admin.createTopics({wanted}, {.timeout = kTimeout}).all)) return;
  if (context_.cluster.image().topic(topic) == nullptr) {
    context_.reportViolation("a created topic does not exist", topic);
    return;
  }
  context_.world.sleep(context_.plan.brokersLearnWithin);
  if (succeeds("createPartitions()", admin.createPartitions({{topic, {.totalCount = 5}}}, {.timeout = kTimeout}).all) &&
      context_.cluster.image().topic(topic)->partitions.size() != 5) {
    context_.reportViolation("created partitions do not exist", topic);
    return;
  }
  context_.world.sleep(context_.plan.brokersLearnWithin);
  (void)succeeds("describeTopics()", admin.describeTopics({topic}, {.timeout = kTimeout}).all);
  (void)succeeds("listOffsets()", admin.listOffsets({{{topic, 0}, OffsetSpec::latest()}}, {.timeout = kTimeout}).all);
  // Use the id, because a broker may still handle a timed-out CreateTopics and create another topic with this name.
  const Uuid id = context_.cluster.image().topic(topic)->id;
  if (succeeds("deleteTopics()", admin.deleteTopics({topic}, {.timeout = kTimeout}).all) &&
      context_.cluster.image().topic(id) != nullptr)
    context_.reportViolation("a deleted topic exists", topic);
}

}  // namespace klamm::sim
