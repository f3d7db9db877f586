#include "cluster/own_console.h"

#include "base/format.h"

namespace klamm::tools {

broker::faults::Injector::Listener faultRecorder(ui::Timeline& timeline) {
  return [&timeline](std::string_view command, std::int64_t time) {
    timeline.add({.time = time, .after = time, .kind = "fault", .text = formatted("{:.300}", command)});
  };
}

PropertyMap consoleClient(const Arguments& arguments, const std::string& servers,
                          const std::vector<std::string>& clientFiles) {
  std::string file = clientFiles.empty() ? "" : clientFiles.front();
  for (const std::string& other : clientFiles)
    if (other.ends_with("/client-admin.properties")) file = other;
  file = arguments.textOr("ui-config", file);
  PropertyMap properties = file.empty() ? PropertyMap() : readPropertiesFile(file);
  properties["bootstrap.servers"] = servers;
  // Otherwise the console would use up the request faults that are meant for the application.
  properties["client.id"] = broker::faults::kInjectorClientId;
  return properties;
}

std::vector<ui::OwnNode> ownNodes(const broker::faults::FaultTable& faultTable, broker::faults::Nodes& nodes) {
  using broker::faults::Slot;
  constexpr const char* kStates[] = {"stopped", "starting", "running", "paused"};  // in the order of NodeState
  std::vector<ui::OwnNode> own;
  for (Slot slot = 1; slot <= faultTable.nodes; ++slot) {
    own.push_back({faultTable.ids[slot], kStates[static_cast<std::size_t>(nodes.state(slot))]});
    for (Slot other = 1; other <= faultTable.nodes; ++other)
      if (other != slot && (faultTable.links[slot][other].isCut || faultTable.links[other][slot].isCut))
        own.back().cutFrom.push_back(faultTable.ids[other]);
  }
  return own;
}

}  // namespace klamm::tools
