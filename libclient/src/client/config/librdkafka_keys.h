#pragma once
// Translates the librdkafka keys that Klamm applies, as the table in foreign_keys.h says.

#include <klamm/config.h>

#include <string>
#include <vector>

#include "base/config_providers.h"
#include "base/result.h"

namespace klamm::client {

/// Renames one client's keys early, so that a tool can then add its defaults. Leaves the keys for TLS and logins,
/// because their checks and defaults depend on librdkafka's names. Logs the warnings. Fails if two keys conflict.
[[nodiscard]] Status renameLibrdkafkaKeys(ConfigEntries& entries, ClientKind client);

/// Drops the keys that librdkafka applies only to other clients. Java's key may apply to more: the admin client has
/// retries too.
void dropKeysOfOtherClients(ConfigEntries& entries, ClientKind client);

/// Replaces librdkafka's keys and values with Kafka's. Leaves those that Kafka cannot express: partitioner and
/// message.timeout.ms, which the producer reads, and the three ssl.*.location keys, which tls_files.h reads. Fails with
/// InvalidClientConfig and all problems, but still translates the other keys.
[[nodiscard]] Status translateLibrdkafkaKeys(ConfigEntries& entries, std::vector<std::string>& warnings);

}  // namespace klamm::client
