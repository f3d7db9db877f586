#pragma once
// Translates the librdkafka keys that Klamm applies, as the table in foreign_keys.h says.

#include <string>
#include <vector>

#include "base/config_providers.h"
#include "base/result.h"

namespace klamm::client {

/// Runs the part of translateLibrdkafkaKeys() that only changes names and spellings. Fails if two keys conflict.
[[nodiscard]] Status renameLibrdkafkaKeys(ConfigEntries& entries, std::vector<std::string>& warnings);

/// Replaces librdkafka's keys and values with Kafka's. Leaves those that Kafka cannot express: partitioner and
/// message.timeout.ms, which the producer reads, and the three ssl.*.location keys, which tls_files.h reads. Fails with
/// InvalidClientConfig and all problems, but still translates the other keys.
[[nodiscard]] Status translateLibrdkafkaKeys(ConfigEntries& entries, std::vector<std::string>& warnings);

}  // namespace klamm::client
