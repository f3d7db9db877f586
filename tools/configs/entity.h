#pragma once
// Reads the options of klamm configs that select topics, brokers and other entities.

#include <klamm/admin_types.h>

#include <optional>
#include <string>
#include <string_view>

#include "common/arguments.h"

namespace klamm::tools {

/// The entities that a command line selects. Threading: value type.
struct ConfigEntity {
  ConfigResource::Type type = ConfigResource::Type::Topic;
  std::string_view typeName = {};        ///< as in --entity-type, such as "topics"
  std::optional<std::string> name = {};  ///< absent: all of this type; empty: the defaults of all brokers

  /// Returns the type's name in the singular.
  [[nodiscard]] std::string_view noun() const { return typeName.substr(0, typeName.size() - 1); }
};

/// Throws UsageError if the options conflict, or do not suit --describe or --alter.
[[nodiscard]] ConfigEntity configEntityOf(const Arguments& arguments);

}  // namespace klamm::tools
