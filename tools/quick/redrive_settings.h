#pragma once
// The command line of klamm redrive.

#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <utility>

#include "common/client_config.h"
#include "inspect/record_search.h"

namespace klamm::tools {

/// Threading: value type.
struct RedriveSettings {
  std::string topic = {};
  std::set<std::string, std::less<>> origins = {};  ///< empty: any
  std::optional<std::string> to = {};
  std::string group = {};
  inspect::Search filters = {};
  std::int64_t firstOffset = 0;
  bool hasStart = false;  ///< the operator has said where to start, and so accepts repeats from there
  std::set<std::pair<std::int32_t, std::int64_t>> skipped = {};  ///< partition and offset
  std::int64_t maxRecords = INT64_MAX;
  bool isDryRun = false;
  PropertyMap properties = {};
};

/// Throws UsageError.
[[nodiscard]] RedriveSettings redriveSettings(const Arguments& arguments);

}  // namespace klamm::tools
