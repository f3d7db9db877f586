// The --json output of status, top and lag.

#include <nlohmann/json.hpp>

#include "common/terminal.h"
#include "quick/reports.h"

namespace klamm::tools::quick {
namespace {

using ReportJson = nlohmann::ordered_json;

template <class T>
ReportJson orNull(const std::optional<T>& value) {
  return value ? ReportJson(*value) : ReportJson();
}

ReportJson orNull(const std::string& text) { return text.empty() ? ReportJson() : ReportJson(text); }

ReportJson orNull(const std::optional<inspect::TopicSchema>& schema) {
  return schema ? ReportJson{{"format", orNull(schema->format)}, {"version", orNull(schema->version)}} : ReportJson();
}

std::string asciiOf(const ReportJson& value) { return value.dump(-1, ' ', true, ReportJson::error_handler_t::replace); }

/// Writes an object piece by piece, because a tree of all partitions would take several times the snapshot's memory.
class JsonObjectWriter {
 public:
  JsonObjectWriter(Output& out, const ReportJson& fields) : out_(out) {
    std::string text = asciiOf(fields);
    text.pop_back();
    out_.write(text);
  }
  ~JsonObjectWriter() { out_.write("}"); }

  template <class Item, class Write>
  void addList(const std::string& name, const std::vector<Item>& items, Write write) {
    out_.write("," + asciiOf(name) + ":[");
    for (const Item& item : items) {
      if (&item != items.data()) out_.write(",");
      write(out_, item);
    }
    out_.write("]");
  }

 private:
  Output& out_;
};

void writeNode(Output& out, const inspect::NodeStatus& node) {
  out.write(asciiOf({{"id", node.id},
                     {"address", orNull(node.address)},
                     {"rack", orNull(node.rack)},
                     {"state", toString(node.state)},
                     {"error", orNull(node.error)},
                     {"broker", node.isBroker},
                     {"voter", node.isVoter},
                     {"leaders", node.leaders},
                     {"replicas", node.replicas}}));
}

void writePartition(Output& out, const inspect::PartitionStatus& partition) {
  std::vector<std::int32_t> replicas, inSync;
  for (const inspect::ReplicaStatus& replica : partition.replicas) {
    replicas.push_back(replica.node);
    if (replica.isInSync) inSync.push_back(replica.node);
  }
  out.write(asciiOf({{"partition", partition.partition},
                     {"leader", orNull(partition.leader)},
                     {"replicas", replicas},
                     {"isr", inSync},
                     {"health", toString(partition.health)},
                     {"start", orNull(partition.logStartOffset)},
                     {"end", orNull(partition.highWatermark)}}));
}

void writeTopic(Output& out, const inspect::TopicStatus& topic) {
  JsonObjectWriter object(out, {{"name", topic.name},
                                {"id", orNull(topic.id)},
                                {"internal", topic.isInternal},
                                {"health", toString(topic.health)},
                                {"records", orNull(topic.records)},
                                {"size", topic.isSizePartial ? ReportJson() : orNull(topic.size)},
                                {"keySchema", orNull(topic.keySchema)},
                                {"valueSchema", orNull(topic.valueSchema)},
                                {"rate", orNull(topic.rate)}});
  object.addList("partitions", topic.partitions, writePartition);
}

void writeGroup(Output& out, const inspect::GroupStatus& group) {
  JsonObjectWriter object(out, {{"id", group.id},
                                {"type", orNull(group.type)},
                                {"state", orNull(group.state)},
                                {"error", orNull(group.error)},
                                {"coordinator", orNull(group.coordinator)},
                                {"lag", orNull(group.lag)},
                                {"rate", orNull(group.rate)}});
  object.addList("findings", group.findings, [](Output& to, const inspect::Finding& finding) {
    to.write(asciiOf({{"kind", finding.kind}, {"text", finding.text}}));
  });
  object.addList("members", group.members, [](Output& to, const MemberDescription& member) {
    to.write(asciiOf({{"id", member.memberId},
                      {"instance", orNull(member.groupInstanceId)},
                      {"client", member.clientId},
                      {"host", member.host}}));
  });
  object.addList("partitions", group.partitions, [&](Output& to, const inspect::GroupPartition& consumed) {
    std::vector<std::string> members;
    members.reserve(consumed.members.size());
    for (const std::size_t index : consumed.members) members.push_back(group.members[index].memberId);
    ReportJson row{{"topic", consumed.partition.topic},
                   {"partition", consumed.partition.partition},
                   {"committed", orNull(consumed.committed)},
                   {"end", orNull(consumed.highWatermark)},
                   {"lag", orNull(consumed.lag)},
                   {"member", orNull(members.empty() || group.isShareGroup() ? "" : members.back())}};
    if (group.isShareGroup()) row["members"] = members;
    to.write(asciiOf(row));
  });
}

void writeSnapshot(Output& out, const inspect::Snapshot& snapshot, bool hasOnlyGroups) {
  JsonObjectWriter object(
      out, {{"timestamp", std::chrono::duration_cast<Millis>(snapshot.takenAt.time_since_epoch()).count()},
            {"error", orNull(snapshot.error)},
            {"warnings", snapshot.warnings},
            {"lacksGroups", snapshot.lacksGroups},
            {"cluster", orNull(snapshot.clusterId)},
            {"controller", orNull(snapshot.controller)}});
  if (!hasOnlyGroups) {
    object.addList("nodes", snapshot.nodes, writeNode);
    object.addList("topics", snapshot.topics, writeTopic);
  }
  object.addList("groups", snapshot.groups, writeGroup);
}

}  // namespace

bool printJson(const inspect::Snapshot& snapshot, bool hasOnlyGroups) {
  Output out;
  writeSnapshot(out, snapshot, hasOnlyGroups);
  out.write("\n");
  out.flush();
  return !out.failed();
}

}  // namespace klamm::tools::quick
