#pragma once
// Reads the options of klamm acls that select resources and access control entries.

#include <klamm/admin_types.h>

#include <map>
#include <set>
#include <string>
#include <string_view>

#include "common/arguments.h"

namespace klamm::tools {

using AclEntries = std::set<AccessControlEntry>;
/// With --list and --remove, a pattern may also have the type Any or Match.
using AclsByPattern = std::map<ResourcePattern, AclEntries>;

// These throw UsageError.

/// Returns the values of an option that takes principals.
[[nodiscard]] std::set<std::string> principalsOf(const Arguments& arguments, std::string_view option);
/// Returns the resources in --topic, --group and so on.
[[nodiscard]] std::set<ResourcePattern> patternsOf(const Arguments& arguments);
/// Returns the entries to add or remove. A pattern has none if the options name no principal.
[[nodiscard]] AclsByPattern selectedAcls(const Arguments& arguments);

}  // namespace klamm::tools
