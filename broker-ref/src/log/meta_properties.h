#pragma once
// meta.properties, which identifies the node and cluster that own a log directory.

#include <cstdint>
#include <string>

#include "base/result.h"
#include "base/uuid.h"
#include "log/disk.h"

namespace klamm::broker::log {

/// Version 1 of the file:
///
///     #
///     #Sat Nov 21 10:36:49 UTC 2026
///     node.id=1
///     directory.id=stN7rU_S-GZODVJ7fx4YSg
///     version=1
///     cluster.id=qdlfAC-ITXaMp-6-C4sKSQ
struct MetaProperties {
  std::string clusterId = {};
  std::int32_t nodeId = -1;
  Uuid directoryId = {};
};

[[nodiscard]] std::string metaPropertiesPath(const std::string& directory);
[[nodiscard]] Result<MetaProperties> parseMetaProperties(const std::string& text, const std::string& path);
[[nodiscard]] std::string formatMetaProperties(const MetaProperties& properties, std::int64_t nowMillis);
/// Writes the file and makes the log directory's entry in its parent durable.
[[nodiscard]] Status writeMetaProperties(Disk& disk, const std::string& directory, const MetaProperties& properties,
                                         std::int64_t nowMillis);

}  // namespace klamm::broker::log
