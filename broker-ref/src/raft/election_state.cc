// Converts the quorum-state file to and from JSON, in the format of Java's FileQuorumStateStore, so that either broker
// can use the other's directory. The functions are pure, and run on any thread.
//
// Version 0 lists the static voters (KIP-595). Version 1 is for dynamic voters, which the log holds, and adds the
// directory id of the candidate that got the vote (KIP-853).
//
// Every kind of damage fails with MalformedResponse. MetadataLog relies on that code to tell a lost vote from a read
// error.

#include "raft/election_state.h"

#include <nlohmann/json.hpp>

#include "base/format.h"

namespace klamm::broker::raft {

std::string ElectionState::toJson() const {
  // Only static voters are listed, so an empty list means dynamic ones.
  if (voters.empty()) {
    const nlohmann::ordered_json json{{"leaderId", leaderId},
                                      {"leaderEpoch", leaderEpoch},
                                      {"votedId", voted.id},
                                      {"votedDirectoryId", voted.directory.toString()},
                                      {"data_version", 1}};
    return json.dump();
  }

  // clusterId and appliedOffset are unused, but belong to version 0.
  nlohmann::ordered_json list = nlohmann::ordered_json::array();
  for (const std::int32_t voter : voters) list.push_back({{"voterId", voter}});
  const nlohmann::ordered_json json{{"clusterId", ""},     {"leaderId", leaderId}, {"leaderEpoch", leaderEpoch},
                                    {"votedId", voted.id}, {"appliedOffset", 0},   {"currentVoters", list},
                                    {"data_version", 0}};
  return json.dump();
}

Result<ElectionState> ElectionState::fromJson(std::string_view text) {
  const auto json = nlohmann::json::parse(text, nullptr, false);
  // A missing field gets no default: the node would forget its vote or epoch without noticing.
  const auto number = [&json](const char* name, std::int32_t lowest) -> Result<std::int32_t> {
    const auto found = json.find(name);
    if (found == json.end() || !found->is_number_integer()) {
      return fail(ErrorCode::MalformedResponse, formatted("quorum-state: {} is missing or not a number", name));
    }
    const auto value = found->get<std::int64_t>();
    if (value < lowest || value > INT32_MAX)
      return fail(ErrorCode::MalformedResponse, formatted("quorum-state: {} is out of range", name));
    return static_cast<std::int32_t>(value);
  };

  // A syntax error also gives a value that is not an object.
  if (!json.is_object()) return fail(ErrorCode::MalformedResponse, "quorum-state: not a JSON object");
  ElectionState state;
  KLAMM_TRY_ASSIGN(const std::int32_t version, number("data_version", 0));
  if (version != 0 && version != 1)
    return fail(ErrorCode::MalformedResponse, formatted("quorum-state: unknown data_version {}", version));

  // An id of -1 means that there is no leader, or no vote.
  KLAMM_TRY_ASSIGN(state.leaderId, number("leaderId", -1));
  KLAMM_TRY_ASSIGN(state.leaderEpoch, number("leaderEpoch", 0));
  KLAMM_TRY_ASSIGN(state.voted.id, number("votedId", -1));
  // Only version 1 has the directory id. A value that is not a string fails like a malformed id.
  if (const auto directory = json.find("votedDirectoryId"); directory != json.end()) {
    const auto id = Uuid::parse(directory->is_string() ? directory->get<std::string>() : std::string());
    if (!id) return fail(ErrorCode::MalformedResponse, "quorum-state: votedDirectoryId is not a valid id");
    state.voted.directory = *id;
  }

  // Only version 0 lists the voters.
  const auto voters = json.find("currentVoters");
  if (voters == json.end() || !voters->is_array()) return state;
  for (const auto& voter : *voters) {
    if (!voter.is_object() || !voter.contains("voterId") || !voter["voterId"].is_number_integer()) {
      return fail(ErrorCode::MalformedResponse, "quorum-state: a voter has no voterId");
    }
    state.voters.push_back(voter["voterId"].get<std::int32_t>());
  }
  return state;
}

}  // namespace klamm::broker::raft
