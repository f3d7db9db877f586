#include "ui/pages.h"

#include <algorithm>
#include <set>

#include "base/text.h"
#include "schemas/registry_options.h"
#include "ui/json.h"

namespace klamm::tools::ui {
namespace {

using inspect::GroupStatus;
using inspect::Health;
using inspect::TopicStatus;

constexpr std::size_t kRowsPerPage = 25;
constexpr std::size_t kPartitionsPerPage = 12;
constexpr std::size_t kTrendPoints = 40;
constexpr std::size_t kShownEvents = 100;
constexpr std::size_t kNamesPerEvent = 3;
constexpr std::size_t kMembersPerPartition = 20;

Json nodeJson(const inspect::NodeStatus& node) {
  return {{"id", node.id},           {"address", node.address},       {"rack", orNull(node.rack)},
          {"error", node.error},     {"state", toString(node.state)}, {"isBroker", node.isBroker},
          {"isVoter", node.isVoter}, {"leaders", node.leaders},       {"replicas", node.replicas}};
}

Json partitionJson(const inspect::PartitionStatus& partition) {
  Json replicas = Json::array();
  for (const auto& replica : partition.replicas)
    replicas.push_back(
        {{"node", replica.node}, {"isInSync", replica.isInSync}, {"logEndOffset", exact(replica.logEndOffset)}});
  return {{"partition", partition.partition},
          {"leader", orNull(partition.leader)},
          {"leaderEpoch", orNull(partition.leaderEpoch)},
          {"health", toString(partition.health)},
          {"logStartOffset", exact(partition.logStartOffset)},
          {"highWatermark", exact(partition.highWatermark)},
          {"lastStableOffset", exact(partition.lastStableOffset)},
          {"replicas", std::move(replicas)}};
}

Json settingsJson(const TopicStatus& topic) {
  Json settings = Json::array();
  for (const ConfigEntry& entry : topic.configs)
    settings.push_back({{"name", entry.name},
                        {"value", entry.isSensitive ? Json() : orNull(entry.value)},
                        {"isOwn", entry.source == ConfigSource::DynamicTopicConfig}});
  return settings;
}

/// With a topic, leaves out what happened only to other topics.
Json eventsJson(const Timeline& timeline, const std::string& topic) {
  Json events = Json::array();
  for (const auto& event : timeline.events()) {
    std::vector<std::string> names;
    std::size_t count = 0;
    for (const TopicPartition& partition : event->partitions) {
      if (!topic.empty() && partition.topic != topic) continue;
      if (count < kNamesPerEvent) names.push_back(partition.toString());
      ++count;
    }
    if (count == 0 && !event->partitions.empty()) continue;
    events.push_back({{"time", event->time},
                      {"after", event->after},
                      {"kind", event->kind},
                      {"text", event->text},
                      {"partitions", names},
                      {"more", count - names.size()}});
    if (events.size() == kShownEvents) break;
  }
  return events;
}

/// Returns a group's lag on one topic, if it has commits there and all of their lags are known.
inspect::MaybeOffset lagOn(const GroupStatus& group, const std::string& topic) {
  inspect::MaybeOffset sum;
  for (const auto& partition : group.partitions) {
    if (partition.partition.topic != topic || !partition.countsForLag()) continue;
    if (!partition.lag || *partition.lag > INT64_MAX - sum.value_or(0)) return std::nullopt;
    sum = sum.value_or(0) + std::max<std::int64_t>(0, *partition.lag);
  }
  return sum;
}

class PageWriter {
 public:
  PageWriter(const PropertyMap& query, const PageSources& sources) : query_(query), sources_(sources) {}

  std::optional<std::string> write(std::string_view name) {
    if (name == "cluster") return write({.offsets = true, .groups = true}, &PageWriter::cluster);
    const bool listsTopics = (name == "topic" || name == "records") && parameter("topic").empty();
    if (listsTopics) return write({.offsets = true}, &PageWriter::topic);
    if (name == "topic") return write({.groups = true, .topic = parameter("topic")}, &PageWriter::topic);
    if (name == "records") return write({}, &PageWriter::records);
    if (name == "groups") return write({.groups = true}, &PageWriter::groups);
    return std::nullopt;
  }

 private:
  using Kind = Series::Kind;

  std::string write(const PageNeeds& needs, Json (PageWriter::*content)() const) {
    const SnapshotView view = sources_.collector.view(needs);
    snapshot_ = view.snapshot;
    Json json = {{"now", millisOf(std::chrono::system_clock::now())},
                 {"bootstrap", sources_.options.client.at("bootstrap.servers")},
                 {"allowsWrites", sources_.options.allowsWrites},
                 {"hasRegistry", sources_.options.client.contains(schemas::kRegistryUrl)},
                 {"error", view.error},
                 {"isPending", view.isPending},
                 {"hasGroups", !view.scope.groups},
                 {"events", eventsJson(sources_.timeline, needs.topic)},
                 {"nodes", Json::array()}};
    if (const auto& own = sources_.options.own) {
      for (const OwnNode& node : own->nodes())
        json["ownNodes"].push_back({{"id", node.id}, {"state", node.state}, {"cutFrom", node.cutFrom}});
    }
    if (!snapshot_) return textOf(json);
    json["takenAt"] = millisOf(snapshot_->takenAt);
    json["clusterId"] = snapshot_->clusterId;
    json["controller"] = orNull(snapshot_->controller);
    json["lacksGroups"] = snapshot_->lacksGroups;
    json["warnings"] = snapshot_->warnings;
    for (const auto& node : snapshot_->nodes) json["nodes"].push_back(nodeJson(node));
    json["content"] = (this->*content)();
    return textOf(json);
  }

  Json cluster() const {
    std::map<Health, std::size_t> partitions;
    std::size_t topics = 0;
    for (const TopicStatus& topic : snapshot_->topics) {
      if (!topic.isInternal) ++topics;
      for (const auto& partition : topic.partitions) ++partitions[partition.health];
    }
    Json health = Json::object();
    for (const auto& [state, count] : partitions) health[std::string(toString(state))] = count;
    const auto isStuck = [](const GroupStatus& group) { return !group.findings.empty() || !group.error.empty(); };
    return {{"topicCount", topics},
            {"partitionsByHealth", std::move(health)},
            {"groupCount", snapshot_->groups.size()},
            {"stuckGroupCount", std::ranges::count_if(snapshot_->groups, isStuck)},
            {"rates", chart({Kind::ClusterRate})},
            {"lags", chart({Kind::ClusterLag})},
            {"topics", topicList()}};
  }

  Json topic() const {
    const TopicStatus* found = snapshot_->topic(parameter("topic"));
    if (found == nullptr) return {{"topics", topicList()}};
    const std::string& subject = subjectOf(*found);
    std::set<std::int32_t> nodes;
    for (const auto& partition : found->partitions)
      for (const auto& replica : partition.replicas) nodes.insert(replica.node);
    Json replicaLags = Json::array();
    for (const std::int32_t node : nodes)
      replicaLags.push_back({{"node", node}, {"points", chart({Kind::ReplicaLag, subject, node})}});
    const auto isShown = [all = parameter("unhealthy").empty()](const auto& partition) {
      return all || partition.health != Health::Healthy;
    };
    const auto reads = [found](const GroupStatus& group) {
      return std::ranges::any_of(group.partitions, [found](const auto& p) { return p.partition.topic == found->name; });
    };
    const auto readerRow = [&](const GroupStatus& group) { return groupRow(group, lagOn(group, found->name)); };
    return {{"topic", topicRow(*found)},
            {"partitions", list(found->partitions, "page", isShown, partitionJson, kPartitionsPerPage)},
            {"groups", list(snapshot_->groups, "groupPage", reads, readerRow)},
            {"settings", settingsJson(*found)},
            {"rates", chart({Kind::TopicRate, subject})},
            {"lags", chart({Kind::TopicLag, subject})},
            {"replicaLags", std::move(replicaLags)}};
  }

  Json records() const {
    const TopicStatus* found = snapshot_->topic(parameter("topic"));
    return found != nullptr ? Json{{"topic", topicRow(*found)}} : Json{{"topics", topicList()}};
  }

  Json groups() const {
    const GroupStatus* found = query_.contains("group") ? snapshot_->group(parameter("group")) : nullptr;
    if (found != nullptr) return group(*found);
    const auto isShown = [this](const GroupStatus& group) { return matches(group.id); };
    const auto row = [this](const GroupStatus& group) { return groupRow(group, group.lag); };
    return {{"groups", list(snapshot_->groups, "page", isShown, row)}};
  }

  Json group(const GroupStatus& found) const {
    const auto all = [](const auto&) { return true; };
    const auto partitionRow = [&found](const inspect::GroupPartition& consumed) -> Json {
      Json members = Json::array();
      for (std::size_t i = 0; i < std::min(consumed.members.size(), kMembersPerPartition); ++i)
        members.push_back(inspect::memberName(found.members.at(consumed.members[i])));
      return {{"topic", consumed.partition.topic},
              {"partition", consumed.partition.partition},
              {"committed", exact(consumed.committed)},
              {"highWatermark", exact(consumed.highWatermark)},
              {"lag", exact(consumed.lag)},
              {"memberCount", consumed.members.size()},
              {"members", std::move(members)}};
    };
    const auto memberRow = [](const MemberDescription& member) -> Json {
      return {{"id", member.memberId},
              {"instanceId", orNull(member.groupInstanceId)},
              {"clientId", member.clientId},
              {"host", member.host},
              {"partitionCount", member.assignment.size()}};
    };
    return {{"group", groupRow(found, found.lag)},
            {"partitions", list(found.partitions, "page", all, partitionRow)},
            {"members", list(found.members, "memberPage", all, memberRow)},
            {"rates", chart({Kind::GroupRate, found.id})},
            {"lags", chart({Kind::GroupLag, found.id})}};
  }

  Json topicList() const {
    const auto isShown = [this, internal = !parameter("internal").empty(),
                          unhealthy = !parameter("unhealthy").empty()](const TopicStatus& topic) {
      return (unhealthy ? topic.health != Health::Healthy : internal || !topic.isInternal) && matches(topic.name);
    };
    return list(snapshot_->topics, "page", isShown, [this](const TopicStatus& topic) { return topicRow(topic); });
  }

  Json topicRow(const TopicStatus& topic) const {
    return {{"name", topic.name},
            {"id", topic.id},
            {"isInternal", topic.isInternal},
            {"health", toString(topic.health)},
            {"partitionCount", topic.partitions.size()},
            {"replicaCount", topic.partitions.empty() ? 0 : topic.partitions.front().replicas.size()},
            {"records", exact(topic.records)},
            {"size", orNull(topic.size)},
            {"isSizePartial", topic.isSizePartial},
            {"schema", topic.schemaText()},
            {"rate", orNull(topic.rate)},
            {"trend", chart({Kind::TopicRate, subjectOf(topic)}, kTrendPoints)}};
  }

  Json groupRow(const GroupStatus& group, inspect::MaybeOffset lag) const {
    Json findings = Json::array();
    for (const auto& finding : group.findings) findings.push_back(finding.text);
    if (findings.empty() && !group.error.empty()) findings.push_back(group.error);
    return {{"id", group.id},
            {"type", group.type},
            {"state", group.state},
            {"coordinator", orNull(group.coordinator)},
            {"memberCount", group.state.empty() ? Json() : Json(group.members.size())},
            {"lag", exact(lag)},
            {"findings", std::move(findings)},
            {"trend", chart({Kind::GroupLag, group.id}, kTrendPoints)}};
  }

  /// Returns the part of a list that the parameter `pageKey` selects, counting from 1.
  template <class Item, class IsShown, class Row>
  Json list(const std::vector<Item>& items, std::string_view pageKey, IsShown isShown, Row row,
            std::size_t size = kRowsPerPage) const {
    std::vector<const Item*> shown;
    for (const Item& item : items)
      if (isShown(item)) shown.push_back(&item);
    const std::size_t pages = std::max<std::size_t>(1, (shown.size() + size - 1) / size);
    const auto page = std::clamp<std::size_t>(parseDecimal<std::size_t>(parameter(pageKey)).value_or(1), 1, pages);
    Json rows = Json::array();
    for (std::size_t i = (page - 1) * size; i < std::min(page * size, shown.size()); ++i)
      rows.push_back(row(*shown[i]));
    return {{"rows", std::move(rows)}, {"total", shown.size()}, {"page", page}, {"pages", pages}, {"key", pageKey}};
  }

  Json chart(const Series& series, std::size_t count = SIZE_MAX) const {
    Json points = Json::array();
    for (const auto& [time, value] : sources_.collector.history().points(series, count))
      points.push_back(Json::array({time, orNull(value)}));
    return points;
  }

  std::string parameter(std::string_view name) const {
    const auto found = query_.find(name);
    return found == query_.end() ? "" : found->second;
  }
  bool matches(const std::string& name) const { return lowerCase(name).find(filter_) != std::string::npos; }

  const PropertyMap& query_;
  const PageSources& sources_;
  const std::string filter_ = lowerCase(parameter("filter"));
  std::shared_ptr<const inspect::Snapshot> snapshot_;
};

}  // namespace

std::optional<std::string> pageJson(std::string_view name, const PropertyMap& query, const PageSources& sources) {
  return PageWriter(query, sources).write(name);
}

}  // namespace klamm::tools::ui
