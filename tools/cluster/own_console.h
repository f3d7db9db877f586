#pragma once
// The web console of a local cluster.

#include <string>
#include <vector>

#include "faults/injector.h"
#include "ui/console.h"

namespace klamm::tools {

/// Returns a listener that adds each fault to the timeline.
[[nodiscard]] broker::faults::Injector::Listener faultRecorder(ui::Timeline& timeline);

/// Returns the settings of the console and the registry: those of --ui-config, or else of the user admin, or else of
/// the first user.
[[nodiscard]] PropertyMap consoleClient(const Arguments& arguments, const std::string& servers,
                                        const std::vector<std::string>& clientFiles);

[[nodiscard]] std::vector<ui::OwnNode> ownNodes(const broker::faults::FaultTable& faultTable,
                                                broker::faults::Nodes& nodes);

}  // namespace klamm::tools
