#pragma once
// Kafka's message formatters, for the console consumer's --formatter option.

#include <functional>
#include <string_view>

#include "kafka/console/record_formatter.h"

namespace klamm::tools {

/// Prints one record. Throws KafkaException if it cannot be printed.
using Formatter = std::function<void(const RecordFormatter::Record& record, Output& out)>;

/// Returns the formatter with this class name; the package is optional. Throws UsageError for a class that Kafka does
/// not have, or an unknown deserializer. `decoder` comes from takeDecoder(), and must outlive the formatter.
[[nodiscard]] Formatter formatterOf(std::string_view className, const PropertyMap& properties,
                                    schemas::Decoder* decoder = nullptr);

}  // namespace klamm::tools
