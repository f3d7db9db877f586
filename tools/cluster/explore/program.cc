#include "cluster/explore/program.h"

#include <klamm/admin.h>
#include <klamm/consumer.h>
#include <sys/wait.h>

#include <algorithm>
#include <map>
#include <optional>
#include <set>
#include <thread>
#include <utility>

#include "base/format.h"
#include "common/tools.h"

namespace klamm::tools {
namespace {

using explore::Failure;

constexpr std::uint64_t kMaxOutputMib = 64;
constexpr Millis kCommandPollInterval{2};
constexpr Millis kLagInterval{20};
constexpr Millis kLagTimeout{1000};
constexpr int kLastProbes = 50;
/// How long a command's children may outlive it. After SIGTERM, a shell ends at once while its child shuts down.
constexpr Millis kTimeForChildren{100};
constexpr Millis kTimeForChildrenToStop{10'000};

struct Lag {
  std::string reason = {};  ///< a clause that says why a group is not done, or empty
  /// Set if all lag is in these topics, which the program writes itself and has never committed.
  explore::Topics ownTopics = {};
};

/// Finds out whether groups have committed all their input.
class LagProbe {
 public:
  explicit LagProbe(Config client) : config_(std::move(client)) {}

  [[nodiscard]] Lag lagOf(const std::vector<std::string>& groups, explore::Trial& trial) {
    try {
      std::map<std::string, OffsetMap> committed;  // read before all ends, because one group may feed another
      for (const std::string& group : groups) {
        if (trial.topicsOf(group).empty()) return {formatted("group {} had read no topic", group)};
        committed[group] =
            admin_.listConsumerGroupOffsets({{group, std::nullopt}}, {.timeout = kLagTimeout}).values.at(group).get();
        if (committed[group].empty()) committed[group] = startOffsetsOf(group);
      }
      return lagAfter(committed, trial);
    } catch (const KafkaException& error) {  // a node may be restarting
      return {formatted("the lag could not be read ({})", error.what())};
    }
  }

 private:
  using Reader = Consumer<std::string, std::string>;

  [[nodiscard]] Lag lagAfter(const std::map<std::string, OffsetMap>& committed, explore::Trial& trial) {
    Lag lag;
    for (const auto& [group, offsets] : committed) {
      for (const std::string& topic : trial.topicsOf(group)) {
        if (!hasRecordsAfter(offsets, topic)) continue;
        lag.reason = formatted("group {} had not committed all of {}", group, topic);
        const bool hasCommit =
            std::ranges::any_of(offsets, [&](const auto& entry) { return entry.first.topic == topic; });
        if (hasCommit || offsets.empty() || !trial.mayBeChangelog(topic)) return {lag.reason};
        lag.ownTopics.insert(topic);
      }
    }
    return lag;
  }

  /// Returns nothing unless it is a share group.
  [[nodiscard]] OffsetMap startOffsetsOf(const std::string& group) {
    OffsetMap offsets;
    try {
      const auto listed = admin_.listShareGroupOffsets({{group, std::nullopt}}, {.timeout = kLagTimeout});
      for (const auto& [partition, info] : listed.values.at(group).get())
        offsets[partition].offset = info.startOffset.value_or(0);
    } catch (const UnsupportedVersionException&) {
      return {};
    }
    return offsets;
  }

  /// Reads the gap to the end, because a group never commits past a transaction's marker unless a record follows it.
  [[nodiscard]] bool hasRecordsAfter(const OffsetMap& committed, const std::string& topic) {
    const TimePoint deadline = systemClock().now() + kLagTimeout;
    std::map<TopicPartition, OffsetSpec> latest;
    for (const PartitionInfo& info : reader_.partitionsFor(topic, kLagTimeout))
      latest.emplace(TopicPartition{topic, info.partition}, OffsetSpec::latest());
    const auto ends = admin_.listOffsets(latest, {.timeout = kLagTimeout});
    for (const auto& [partition, end] : ends.values) {
      const std::int64_t offset = committed.contains(partition) ? committed.at(partition).offset : 0;
      if (offset >= end.get().offset) continue;
      if (unread_.contains(partition) && unread_[partition] >= offset) return true;
      reader_.assign({partition});
      reader_.seek(partition, offset);
      while (reader_.position(partition, kLagTimeout) < end.get().offset) {
        const auto records = reader_.poll(kCommandPollInterval);
        for (const auto& record : records) unread_[partition] = record.offset;
        if (!records.empty() || systemClock().now() >= deadline) return true;
      }
    }
    return false;
  }

  Config config_;
  Admin admin_{config_};
  Reader reader_{Config(config_)
                     .set("isolation.level", "read_committed")
                     .set("auto.offset.reset", "earliest")
                     .set("allow.auto.create.topics", "false")
                     .set("fetch.max.wait.ms", "20")};
  std::map<TopicPartition, std::int64_t> unread_;  ///< the latest record that has been seen
};

/// One start of the program.
class ProgramInstance {
 public:
  ProgramInstance(const Program& program, explore::Trial& trial) : program_(program), trial_(trial) {
    if (!program.untilCommitted.empty()) probe_.emplace(trial.client());
  }

  [[nodiscard]] Failure run(Millis timeout) {
    Failure failure = awaitCommand("program", tree_, {timeout, program_.limits.isCancelled}, [this] { return poll(); });
    if (failure.isFinal && probe_)
      failure.description += isStopping_ ? " although it got SIGTERM" : " while " + lag_.reason;
    if (failure.isFinal || trial_.isCrashDue()) return failure;
    const int status = tree_.state().status.value_or(0);
    if (isStopping_ && (WIFSIGNALED(status) ? WTERMSIG(status) == SIGTERM : WEXITSTATUS(status) == 128 + SIGTERM))
      failure.description.clear();
    awaitChildren();
    if (probe_ && !isStopping_ && !failure && !awaitNoLag())
      failure.description = "the program exited while " + lag_.reason;
    return failure;
  }

 private:
  /// Returns true if the program must crash now.
  bool poll() {
    if (probe_ && !isStopping_ && !trial_.isCrashDue() && systemClock().now() >= nextProbe_) stopIfDone();
    return trial_.isCrashDue();
  }

  void stopIfDone() {
    const Lag previous = std::exchange(lag_, probe_->lagOf(program_.untilCommitted, trial_));
    const TimePoint now = systemClock().now();
    nextProbe_ = now + kLagInterval;
    if (lag_.ownTopics != previous.ownTopics || trial_.isFaultLasting()) ownTopicsSince_ = now;
    if (lag_.reason.empty())
      stop(explore::StopReason::WithoutLag, "it has committed all its input");
    else if (!lag_.ownTopics.empty() && now - ownTopicsSince_ >= trial_.waitForFirstCommit(lag_.ownTopics))
      stop(explore::StopReason::WithChangelogLag,
           formatted("it has committed all but its own writes to {}", joinedWith(lag_.ownTopics, ", ")));
    else if (lag_.ownTopics.empty() && program_.separation != explore::Separation::None && trial_.hasGivenUpCommit())
      stop(explore::StopReason::WhenIdle, "it is idle, although " + lag_.reason);
  }

  void stop(explore::StopReason stopReason, const std::string& reason) {
    if (!trial_.allowsStop()) return;
    isStopping_ = true;
    trial_.addStop(stopReason, reason, lag_.ownTopics);
    tree_.terminate();
  }

  /// The last commit can take a moment to show.
  bool awaitNoLag() {
    for (int probes = 0; probes < kLastProbes && !trial_.isCrashDue() && !program_.limits.isCancelled(); ++probes) {
      lag_ = probe_->lagOf(program_.untilCommitted, trial_);
      if (lag_.reason.empty()) return true;
      std::this_thread::sleep_for(kLagInterval);
    }
    return false;
  }

  void awaitChildren() {
    const TimePoint deadline = systemClock().now() + (isStopping_ ? kTimeForChildrenToStop : kTimeForChildren);
    while (!tree_.await(kCommandPollInterval, [](const auto& state) { return state.isGone; })) {
      if (trial_.isCrashDue() || program_.limits.isCancelled()) return;
      if (systemClock().now() < deadline) continue;
      trial_.addEvent("the processes that the program has left behind are killed");
      trial_.note("The program left processes behind, which were killed.");
      return;
    }
  }

  const Program& program_;
  explore::Trial& trial_;
  std::optional<LagProbe> probe_;
  ProcessTree tree_{program_.launch};
  Lag lag_;
  TimePoint ownTopicsSince_ = {};
  TimePoint nextProbe_ = {};
  bool isStopping_ = false;
};

}  // namespace

Failure awaitCommand(std::string_view name, ProcessTree& tree, const CommandLimits& limits,
                     const std::function<bool()>& isEnough) {
  const TimePoint deadline = systemClock().now() + limits.timeout;
  const auto hasFlooded = [](const ProcessTree::State& state) { return state.printedBytes > kMaxOutputMib << 20U; };
  while (!tree.await(kCommandPollInterval, [&](const auto& state) { return state.status || hasFlooded(state); })) {
    if (limits.isCancelled()) throw ToolError("it was interrupted");
    if (isEnough && isEnough()) return {};
    if (systemClock().now() >= deadline)
      return {.description = explore::hangOf(name, limits.timeout), .output = tree.state().output, .isFinal = true};
  }
  const ProcessTree::State state = tree.state();
  if (hasFlooded(state))
    return {.description = formatted("the {} printed more than {} MiB", name, kMaxOutputMib),
            .output = state.output,
            .isFinal = true};
  const int status = state.status.value_or(0);
  if (WIFSIGNALED(status)) return {formatted("the {} died of signal {}", name, WTERMSIG(status)), state.output};
  return {status == 0 ? "" : formatted("the {} exited with code {}", name, WEXITSTATUS(status)), state.output};
}

Failure Program::run(explore::Trial& trial) const {
  return trial.supervise(separation, limits.timeout,
                         [&](Millis timeout) { return ProgramInstance(*this, trial).run(timeout); });
}

}  // namespace klamm::tools
