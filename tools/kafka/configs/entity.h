#pragma once
// Reads the options of klamm configs that select topics, brokers and other entities.

#include <klamm/admin_types.h>

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "common/arguments.h"

namespace klamm::tools {

/// The entities of one type that a command line selects. Threading: value type.
struct ConfigEntity {
  std::optional<ConfigResource::Type> type = {};  ///< absent for users, clients and ips
  std::string_view typeName = {};                 ///< as in --entity-type, such as "topics"
  std::optional<std::string> name = {};           ///< absent: all of this type; empty: the defaults of this type

  /// Returns the type's name in the singular.
  [[nodiscard]] std::string_view noun() const { return typeName.substr(0, typeName.size() - 1); }
};

/// Returns one entity, or a user and a client. Throws UsageError if the options conflict, or do not suit --describe or
/// --alter.
[[nodiscard]] std::vector<ConfigEntity> configEntitiesOf(const Arguments& arguments);

}  // namespace klamm::tools
