#pragma once
// Translates the librdkafka keys that Klamm applies. config_hints.h has advice for the others.

#include <string>
#include <string_view>
#include <vector>

#include "base/config_providers.h"
#include "base/result.h"

namespace klamm::client {

/// Returns true for a librdkafka key that Klamm applies.
[[nodiscard]] bool isLibrdkafkaKey(std::string_view name) noexcept;

/// Renames the keys that only have another name in Kafka. Leaves a key that conflicts with Kafka's.
void renameLibrdkafkaKeys(ConfigEntries& entries);

/// Replaces librdkafka's keys and values with Kafka's. Leaves those that Kafka cannot express: partitioner, which the
/// producer reads, and the three ssl.*.location keys, which tls_files.h reads. Fails with InvalidClientConfig and all
/// problems, but still translates the other keys.
[[nodiscard]] Status translateLibrdkafkaKeys(ConfigEntries& entries, std::vector<std::string>& warnings);

}  // namespace klamm::client
