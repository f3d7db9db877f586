#include "raft/initial_snapshot.h"

#include "protocol/features.h"
#include "protocol/records/feature_level_record.h"
#include "protocol/stored_record.h"
#include "raft/snapshot.h"

namespace klamm::broker::raft {

std::vector<std::pair<std::string, std::int16_t>> storedLevels(const InitialMetadata& metadata) {
  std::vector<std::pair<std::string, std::int16_t>> levels;
  for (const auto& [name, level] : metadata.levels) {
    if (level == 0 || name == protocol::kKRaftVersionFeature) continue;
    levels.emplace(name == protocol::kMetadataVersionFeature ? levels.begin() : levels.end(), name, level);
  }
  return levels;
}

Result<std::string> initialSnapshot(const InitialMetadata& metadata, std::int64_t nowMillis) {
  Snapshot snapshot;
  const auto kraft = metadata.levels.find(protocol::kKRaftVersionFeature);
  if (kraft != metadata.levels.end()) snapshot.voters.kraftVersion = kraft->second;
  if (metadata.voters) snapshot.voters.voters = votersOf(*metadata.voters);
  for (const auto& [name, level] : storedLevels(metadata)) {
    protocol::FeatureLevelRecord record;
    record.name = name;
    record.featureLevel = level;
    KLAMM_TRY_ASSIGN(const Buffer value, protocol::encodeMetadata(record, /*version=*/0));
    snapshot.records.push_back(value);
  }
  for (const protocol::UserScramCredentialRecord& user : metadata.users) {
    KLAMM_TRY_ASSIGN(const Buffer value, protocol::encodeMetadata(user, /*version=*/0));
    snapshot.records.push_back(value);
  }
  return encodeSnapshot(snapshot, nowMillis);
}

}  // namespace klamm::broker::raft
