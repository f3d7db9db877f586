#pragma once
// A topic as the target of a copy. journal.h explains how it resumes.

#include <memory>

#include "copy/target_setup.h"

namespace klamm::tools::copy {

/// `cluster` and `source` must outlive the target.
[[nodiscard]] std::unique_ptr<Target> topicTarget(Cluster& cluster, const Contents& source, TargetOptions options);

}  // namespace klamm::tools::copy
