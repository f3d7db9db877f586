#pragma once
// The data of the console's pages. Long lists come in parts, so a response stays small on a large cluster.

#include <optional>
#include <string>
#include <string_view>

#include "ui/collector.h"
#include "ui/console.h"

namespace klamm::tools::ui {

struct PageSources {
  const ConsoleOptions& options;
  Collector& collector;
  const Timeline& timeline;
};

/// Returns the JSON of "cluster", "topic", "records" or "groups", and nullopt for any other name. Never waits for the
/// cluster.
[[nodiscard]] std::optional<std::string> pageJson(std::string_view name, const PropertyMap& query,
                                                  const PageSources& sources);

}  // namespace klamm::tools::ui
