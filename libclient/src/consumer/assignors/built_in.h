#pragma once
// The assignors that partition.assignment.strategy can name.

#include <klamm/assignor.h>

#include <memory>
#include <string>
#include <string_view>

namespace klamm::consumer {

/// Creates the assignor with this short name, such as "range", or Java class name. Returns null if there is none.
[[nodiscard]] std::shared_ptr<PartitionAssignor> makeBuiltInAssignor(std::string_view name);
/// Returns the short names, separated by commas.
[[nodiscard]] std::string builtInAssignorNames();

}  // namespace klamm::consumer
