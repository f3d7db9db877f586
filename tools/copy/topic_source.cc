#include "copy/topic_source.h"

#include "base/clock.h"
#include "base/format.h"
#include "common/terminal.h"
#include "copy/rules.h"

namespace klamm::tools::copy {
namespace {

Config readerConfig(const Cluster& cluster) {
  Config config{{"fetch.max.bytes", 8 << 20}};
  config.merge(cluster.config(ClientKind::Consumer));
  // In the target, an aborted record would count as committed.
  if (config.get(klamm::config::isolationLevel, ClientKind::Consumer) != "read_committed")
    say("A copy needs isolation.level=read_committed, and uses that instead.");
  config.set("isolation.level", "read_committed");
  return config;
}

/// Threading: one thread.
class TopicSource : public Source {
 public:
  TopicSource(Cluster& cluster, bool readsSettings, Permissions permissions)
      : cluster_(cluster),
        allowsGaps_(permissions.gaps),
        reader_(readerConfig(cluster),
                permissions.gaps ? inspect::DeletedRecords::Skip : inspect::DeletedRecords::Throw),
        search_{.topic = cluster.topic(), .isBackward = false, .isReadCommitted = true} {
    const auto found = cluster_.findTopic();
    if (!found)
      throw std::runtime_error(formatted("topic '{}' does not exist{}", cluster_.topic(), cluster_.suggestion()));
    contents_ = {.topic = cluster_.topic(),
                 .id = found->id,
                 .replicationFactor = found->replicationFactor,
                 .time = systemClock().wallMillis()};
    if (readsSettings) readSettings();
    findOffsets();
  }

  [[nodiscard]] const Contents& contents() const override { return contents_; }

  std::vector<std::string> read(const Position& from, const OnRecord& onRecord) override {
    if (hasOpenTransaction_) say("The source has an open transaction. The copy waits for its end.");
    try {
      auto problems = explain(cluster_.read(reader_, search_.isReadCommitted, from.offsets, contents_.end, onRecord));
      if (!allowsGaps_ && from.offsets != contents_.end &&
          mayHaveDroppedTombstones(contents_, from.time, systemClock().wallMillis()))
        problems.push_back(formatted(
            "Topic '{}' may have dropped tombstones that the copy lacks: its delete.retention.ms has passed. Raise "
            "that and copy to a new target, or add --resume --allow-gaps.",
            contents_.topic));
      return problems;
    } catch (const OffsetOutOfRangeException&) {
      return {formatted("Topic '{}' deleted records before they were copied. To go on without them, add --allow-gaps.",
                        contents_.topic)};
    }
  }

 private:
  void readSettings() {
    const auto entries = cluster_.describeSettings();
    if (!entries)
      throw std::runtime_error(formatted(
          "this login may not read the settings of topic '{}'. Grant it DescribeConfigs, or add --without-settings",
          contents_.topic));
    for (const ConfigEntry& entry : *entries) {
      if (!entry.value) continue;
      if (entry.source == ConfigSource::DynamicTopicConfig)
        contents_.settings[entry.name] = *entry.value;
      else if (isDecisive(entry.name))
        contents_.inherited[entry.name] = *entry.value;
    }
  }

  void findOffsets() {
    const inspect::ReadPlan plan = reader_.plan(search_, {cluster_.timeout()});
    if (!plan.failures.empty()) throw std::runtime_error(plan.failureNotes().front());
    hasOpenTransaction_ = !plan.unstable.empty();
    for (const auto& [partition, range] : plan.ranges) {
      contents_.begin.push_back(range.begin);
      contents_.end.push_back(plan.unstable.contains(partition) ? plan.unstable.at(partition).end : range.end);
    }
    // The first records are usually the oldest, so most copies that would expire are refused before they begin.
    for (const ListedOffset& first : cluster_.listOffsets(contents_.partitions(), OffsetSpec::forTimestamp(0)))
      if (first.timestamp >= 0) contents_.facts.oldest = std::min(contents_.facts.oldest, first.timestamp);
  }

  /// To the reader, a transaction that stays open looks like a silent leader.
  std::vector<std::string> explain(inspect::ReadPlan done) {
    if (done.failures.empty() || !hasOpenTransaction_) return done.failureNotes();
    inspect::ReadPlan current = reader_.plan(search_, {cluster_.timeout()});
    std::erase_if(current.unstable, [&](const auto& entry) {
      return !done.failures.contains(entry.first) || entry.second.begin >= done.ranges.at(entry.first).end;
    });
    for (const auto& [partition, range] : current.unstable) done.failures.erase(partition);
    std::vector<std::string> notes = done.failureNotes();
    for (std::string& note : current.transactionNotes()) notes.push_back(std::move(note));
    return notes;
  }

  Cluster& cluster_;
  const bool allowsGaps_;
  inspect::TopicReader reader_;
  const inspect::Search search_;
  Contents contents_;
  bool hasOpenTransaction_ = false;
};

}  // namespace

std::unique_ptr<Source> topicSource(Cluster& cluster, bool readsSettings, Permissions permissions) {
  return std::make_unique<TopicSource>(cluster, readsSettings, permissions);
}

}  // namespace klamm::tools::copy
