#pragma once
// The snapshot at offset 0 that bootstraps a new cluster's metadata.

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "base/buffer.h"
#include "base/result.h"
#include "protocol/records/user_scram_credential_record.h"
#include "protocol/records/voters_record.h"

namespace klamm::broker::raft {

/// The snapshot's path within the metadata directory.
inline constexpr const char* kInitialSnapshot = "__cluster_metadata-0/00000000000000000000-0000000000.checkpoint";

/// The settings chosen by kafka-storage format. Threading: value type.
struct InitialMetadata {
  /// All feature levels, including metadata.version and kraft.version. Level 0 is the same as absent.
  /// Without any, the first controller chooses the defaults.
  std::map<std::string, std::int16_t, std::less<>> levels = {};
  std::optional<protocol::VotersRecord> voters = {};            ///< only with kraft.version 1
  std::vector<protocol::UserScramCredentialRecord> users = {};  ///< see scram_record.h
};

/// Returns the levels to store as metadata records: metadata.version, then the rest by name. Excludes kraft.version.
[[nodiscard]] std::vector<std::pair<std::string, std::int16_t>> storedLevels(const InitialMetadata& metadata);

/// Returns the content of the file, as Apache Kafka 4.4 writes it:
///
///     control batch: SnapshotHeader [KRaftVersion] [KRaftVoters]
///     batch:         a FeatureLevelRecord for each of storedLevels(), then a UserScramCredentialRecord for each user
///     control batch: SnapshotFooter
[[nodiscard]] Result<std::string> initialSnapshot(const InitialMetadata& metadata, std::int64_t nowMillis);

}  // namespace klamm::broker::raft
