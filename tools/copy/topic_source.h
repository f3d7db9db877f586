#pragma once
// A topic as the source of a copy.

#include <memory>

#include "copy/cluster.h"

namespace klamm::tools::copy {

/// The contents end at the high watermarks of this moment. The source waits for the transactions that are open there.
/// `cluster` must outlive it.
[[nodiscard]] std::unique_ptr<Source> topicSource(Cluster& cluster, bool readsSettings, Permissions permissions);

}  // namespace klamm::tools::copy
