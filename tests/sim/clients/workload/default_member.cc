#include "sim/clients/workload/default_member.h"

#include <algorithm>

#include "sim/clients/workload/apps.h"
#include "sim/clients/workload/clients.h"

namespace klamm::sim {
namespace {

/// No member or fault begins earlier, so every broker knows the topic and its ends by then.
constexpr Millis kGroupBegins{800};

}  // namespace

void addDefaultMembers(Draw& draw, Plan& plan) {
  plan.hasDefaultMembers = true;
  plan.isCooperative = draw.onceIn(2);
  plan.minWriteTime = draw.time(3000, 7000);
  std::erase_if(plan.apps, [](const App& app) { return app.kind != AppKind::Writer; });
  for (int i = draw.between(1, 3); i > 0; --i) {
    addApp(draw, plan, AppKind::Member, "member-" + std::to_string(i));
    App& member = plan.apps.back();
    member.begins = kGroupBegins + draw.time(1, draw.onceIn(2) ? 50 : 2000);
    member.config.erase("enable.auto.commit");
    member.config["auto.commit.interval.ms"] = {draw.oneOf({"100", "5000", "5000"}), "5000"};
  }
  // Otherwise hardly any client would notice a new partition before the run ends.
  for (App& app : plan.apps) app.config["metadata.max.age.ms"] = {"1000", "1000"};

  std::erase_if(plan.faults, [](const Fault& fault) { return fault.kind == FaultKind::Recreate; });
  for (Fault& fault : plan.faults) fault.at += kGroupBegins;
  for (int i = draw.between(1, 4); i > 0; --i) {
    plan.faults.push_back({.kind = draw.onceIn(2) ? FaultKind::AddPartitions : FaultKind::Retention,
                           .at = kGroupBegins + draw.time(1, 5000),
                           .seed = draw.nextSeed()});
  }
}

StartHistory::StartHistory(Context& context) : context_(context) {
  if (!context.plan.hasDefaultMembers) return;
  context.cluster.onCommit = [this](const ObservedCommit& commit) { stored(commit); };
  context.world.in(kGroupBegins, [this] {
    for (std::int32_t i = 0; i < context_.plan.partitions; ++i) oldEnds_[i] = logOf(i).highWatermark();
  });
}

void StartHistory::stored(const ObservedCommit& commit) {
  if (!firstNew_) firstNew_ = static_cast<std::int32_t>(topic().partitions.size());
  arrive(commit.member, commit.partition, commit.offset);
}

void StartHistory::read(const std::string& member, std::int32_t partition, std::int64_t offset) {
  arrive(member, partition, offset);
  reached_[partition] = std::max(reached_[partition], offset + 1);
}

void StartHistory::arrive(const std::string& member, std::int32_t partition, std::int64_t offset) {
  const auto report = [&](const char* invariant, std::int64_t expected) {
    context_.reportViolation(invariant,
                             formatted("{}: offset {} of partition {}, not {}", member, offset, partition, expected));
  };
  if (offset < oldEnds_[partition]) report("a new group replays records", oldEnds_[partition]);

  // The group chooses where it begins in an older partition.
  const bool isNew = firstNew_ && partition >= *firstNew_;
  const std::int64_t reached = reached_.try_emplace(partition, isNew ? 0 : offset).first->second;
  const std::int64_t expected = std::max(reached, logOf(partition).start());
  if (offset > expected) report("an existing group skips records", expected);
}

std::int32_t StartHistory::unreadPartition() const {
  for (std::int32_t i = 0; i < context_.plan.partitions; ++i) {
    const auto reached = reached_.find(i);
    if (reached == reached_.end() || std::max(reached->second, logOf(i).start()) < logOf(i).highWatermark()) return i;
  }
  return -1;
}

void DefaultMember::run() {
  context_.world.sleep(app_.begins);
  while (!isDone()) runOnce();
}

bool DefaultMember::isDone() const {
  return context_.isOver() || (context_.activeWriters == 0 && history_.unreadPartition() < 0);
}

void DefaultMember::runOnce() {
  World& world = context_.world;
  Consumer<std::string, std::string> consumer(configOf(context_, app_).set("group.id", StartHistory::kGroup));
  consumer.subscribe({Context::kTopic});
  const Millis stopsAt = world.sinceStart() + draw_.time(100, 3000);
  while (!isDone() && (context_.activeWriters == 0 || world.sinceStart() < stopsAt)) {
    for (const auto& record : consumer.poll(draw_.time(1, 200)))
      history_.read(app_.name, record.partition, record.offset);

    // A member may have begun to crash just before the last writer ended.
    const Millis overdue = std::max(context_.writtenAt, context_.healthyAt) + 2 * context_.plan.groupRecovery();
    if (context_.activeWriters == 0 && world.sinceStart() > overdue && !isDone())
      context_.reportViolation("a group does not read a partition on a healthy cluster",
                               formatted("partition {}", history_.unreadPartition()));
  }
  if (isDone()) return;

  // A member that has left its group cannot commit when it closes, so the group sees a crash.
  if (draw_.onceIn(2)) world.sleep(app_.time("max.poll.interval.ms") + Context::kSlack);
  consumer.close(app_.time("request.timeout.ms"));
  world.sleep(draw_.time(0, 1500));
}

}  // namespace klamm::sim
