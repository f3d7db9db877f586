#pragma once
// Builds messages from Kafka's JSON, so that our encoders can be tested independently of our decoders.

#include <cstdint>
#include <string>

#include "protocol/codec.h"

namespace klamm::golden {

/// Fills a new `message` from Kafka's JSON. Records are in base64, and unknown tagged fields appear as "_tags":
/// [{"tag": 7, "data": "..."}]. Returns an error text for a wrong type or unknown name, or an empty string.
[[nodiscard]] std::string fillFromJson(protocol::MutableMessage message, const std::string& json);

}  // namespace klamm::golden
