#pragma once
// The release of Apache Kafka that introduced each version of the requests that clients send.

#include <cstdint>
#include <string>

#include "protocol/api_key.h"

namespace klamm::protocol {

/// Returns the brokers that support this version, such as "Kafka 2.4 or later". Returns an empty string for a version
/// that is older than Kafka 2.1, or unknown.
[[nodiscard]] std::string releasesWith(ApiKey api, std::int16_t version);

}  // namespace klamm::protocol
