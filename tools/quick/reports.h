#pragma once
// What status, top and lag show of a snapshot.

#include <string>

#include "inspect/snapshot.h"
#include "quick/layout.h"

namespace klamm::tools::quick {

struct ReportOptions {
  bool hasRates = false;
  bool hasInternalTopics = false;
  bool groupsDigits = false;  ///< 1,234,567
};

/// The rows that matter most come first, because a small screen cuts the others.
[[nodiscard]] Blocks clusterReport(const inspect::Snapshot& snapshot, const ReportOptions& options);
/// Has a row for each group.
[[nodiscard]] Blocks groupsReport(const inspect::Snapshot& snapshot, const ReportOptions& options);
/// Has a row for each partition of each group.
[[nodiscard]] Blocks lagReport(const inspect::Snapshot& snapshot, const ReportOptions& options);

/// Prints one line of ASCII. Unknown values are null. Returns false if the output is closed.
bool printJson(const inspect::Snapshot& snapshot, bool hasOnlyGroups);

}  // namespace klamm::tools::quick
