#pragma once
// Advice about the keys and values of librdkafka and of old Kafka clients.

#include <klamm/config.h>

#include <string>
#include <string_view>

namespace klamm::client {

/// What to tell the user about a key that Kafka 4.4 does not have. Threading: value type.
struct KeyHint {
  std::string advice = {};  ///< such as "use linger.ms"; empty if no other client has the key
  bool isUnsafe = false;    ///< ignoring the key would change delivery or security
};

/// Returns the hint for a key that is set in `config`.
[[nodiscard]] KeyHint hintForKey(const Config& config, std::string_view name, ClientKind client);

/// Returns Kafka's spelling of a value that only librdkafka accepts, or an empty string.
[[nodiscard]] std::string_view kafkaValue(std::string_view name, std::string_view value);

}  // namespace klamm::client
