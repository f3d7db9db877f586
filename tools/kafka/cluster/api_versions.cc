#include "kafka/cluster/api_versions.h"

#include <algorithm>
#include <map>

#include "base/format.h"
#include "common/client_config.h"
#include "common/terminal.h"
#include "protocol/api_table.h"

namespace klamm::tools {
namespace {

std::string rangeText(const VersionRange& range) {
  return range.min == range.max ? std::to_string(range.min) : formatted("{} to {}", range.min, range.max);
}

std::string usableText(const VersionRange& range, const protocol::ApiInfo& api) {
  if (range.min > api.versions.last) return "[unusable: node too new]";
  if (range.max < api.versions.first) return "[unusable: node too old]";
  return formatted("[usable: {}]", std::min(range.max, api.versions.last));
}

/// Returns one line for each API that the node or this client knows, e.g. "Produce(0): 0 to 13 [usable: 13]".
std::string apiVersionsText(const std::map<std::int16_t, VersionRange>& versions) {
  std::map<std::int16_t, std::string> lines;
  for (const auto& [key, range] : versions) {
    const protocol::ApiInfo* api = protocol::findApi(key);
    lines[key] = api == nullptr ? formatted("UNKNOWN({}): {}", key, rangeText(range))
                                : formatted("{}({}): {} {}", api->name, key, rangeText(range), usableText(range, *api));
  }
  for (const protocol::ApiInfo& api : protocol::allApis()) {
    const auto key = static_cast<std::int16_t>(api.key);
    if ((api.listeners & protocol::kBrokerListener) != 0)
      lines.try_emplace(key, formatted("{}({}): UNSUPPORTED", api.name, key));
  }
  std::string text = "(\n";
  for (const auto& [key, line] : lines) text += formatted("\t{}{}\n", line, key == lines.rbegin()->first ? "" : ",");
  return text + ")";
}

}  // namespace

void printApiVersions(Admin& admin) {
  std::vector<Node> nodes = admin.describeCluster().get().nodes;
  std::sort(nodes.begin(), nodes.end(), [](const Node& a, const Node& b) { return a.id < b.id; });
  for (const Node& node : nodes) {
    std::string versions;
    try {
      versions = apiVersionsText(admin.describeFeatures({.nodeId = node.id}).get().apiVersions);
    } catch (const KafkaException& error) {
      versions = "ERROR: " + reasonOf(error);
    }
    print(formatted("{}:{} (id: {} rack: {} isFenced: {}) -> {}\n", node.host, node.port, node.id,
                    node.rack.value_or("null"), node.isFenced, versions));
  }
}

}  // namespace klamm::tools
