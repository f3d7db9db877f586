#pragma once
// What a registry knows. A subject, such as "orders-value", is a numbered list of versions, and each version is a
// schema. A schema has one id, however many subjects use it.
//
// The state is the result of replaying the registry's topic. Each record is one change, as JSON:
//
//   {"sequence":1, "action":"register",  "subject":"s", "version":1, "id":1, "schemaType":"AVRO", "schema":"...",
//                                                                                                 "references":[...]}
//   {"sequence":2, "action":"delete",    "subject":"s", "versions":[1]}          softly
//   {"sequence":3, "action":"purge",     "subject":"s", "versions":[1]}          permanently
//   {"sequence":4, "action":"configure", "subject":"s", "compatibility":"FULL", "normalize":true}
//   {"action":"reserve", "id":1002}                                              new schemas get higher ids
//
// The sequence counts the changes, so a gap shows that records were lost. An empty subject has the global settings.
// A reservation has no sequence, because it may come at any place and more than once; see history.h.

#include <klamm/serdes/schema.h>

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <tuple>

#include "base/result.h"

namespace klamm::registry {

inline constexpr std::int32_t kMaxId = INT32_MAX - 1;

/// A compatibility level. Backward means that a new schema can read the data of the latest version, and forward means
/// the reverse. A transitive level compares with all versions instead of only the latest.
struct CompatibilityLevel {
  std::string_view name;
  bool isBackward = false;
  bool isForward = false;
  bool isTransitive = false;
};

/// The first is the default.
inline constexpr CompatibilityLevel kLevels[] = {
    {.name = "BACKWARD", .isBackward = true},
    {.name = "BACKWARD_TRANSITIVE", .isBackward = true, .isTransitive = true},
    {.name = "FORWARD", .isForward = true},
    {.name = "FORWARD_TRANSITIVE", .isForward = true, .isTransitive = true},
    {.name = "FULL", .isBackward = true, .isForward = true},
    {.name = "FULL_TRANSITIVE", .isBackward = true, .isForward = true, .isTransitive = true},
    {.name = "NONE"}};

struct Settings {
  const CompatibilityLevel* level = nullptr;
  std::optional<bool> normalizes = {};

  /// Takes the values that are not set from `fallback`.
  [[nodiscard]] Settings withFallback(const Settings& fallback) const {
    return {level != nullptr ? level : fallback.level, normalizes ? normalizes : fallback.normalizes};
  }
  bool operator==(const Settings&) const = default;
};

struct Version {
  std::int32_t id = 0;
  bool isDeleted = false;
  std::set<std::int32_t> referrers = {};  ///< the ids of the schemas that refer to it
};
using Versions = std::map<std::int32_t, Version>;

struct SubjectVersion {
  std::string subject = {};
  std::int32_t version = 0;

  bool operator<(const SubjectVersion& other) const {
    return std::tie(subject, version) < std::tie(other.subject, other.version);
  }
};

struct StoredSchema {
  Schema schema = {};
  std::string guid = {};
  std::set<SubjectVersion> uses = {};  ///< never empty
  /// The GUID of its ParsedSchema::identity(), which may differ from the stored text. Filled in on first use.
  mutable std::string printedGuid = {};
};

/// Every id, use and reference in it exists. Threading: value type.
struct State {
  /// Applies the next record. Fails without an effect if the record is unknown or contradicts the earlier ones.
  [[nodiscard]] Status apply(std::string_view record);

  /// Also finds a softly deleted version. Returns null if there is none.
  [[nodiscard]] const Version* find(const std::string& subject, std::int32_t version) const;
  [[nodiscard]] bool isDeleted(const SubjectVersion& use) const {
    return subjects.at(use.subject).at(use.version).isDeleted;
  }
  /// Returns another version that refers to one of these, which must exist.
  [[nodiscard]] std::optional<SubjectVersion> referrerOf(const std::string& subject,
                                                         const std::set<std::int32_t>& versions,
                                                         bool includesDeleted) const;
  /// Returns the id of a schema's GUID, or else the next unused id.
  [[nodiscard]] std::int32_t idFor(const std::string& guid) const;
  [[nodiscard]] std::int32_t nextVersion(const std::string& subject) const;
  [[nodiscard]] Settings ownSettings(const std::string& subject) const;
  [[nodiscard]] Settings effectiveSettings(const std::string& subject) const;

  std::int32_t sequence = 0;
  std::int32_t lastId = 0;  ///< also counts schemas that were deleted permanently
  std::int32_t reservedId = 0;
  std::map<std::int32_t, StoredSchema> schemas = {};
  std::map<std::string, std::int32_t> idsByGuid = {};
  std::map<std::string, Versions> subjects = {};  ///< each has a version
  std::map<std::string, Settings> settings = {};
};

/// Returns the MD5 of a schema's type, text and references, as a UUID. Record headers hold it, so it must never change.
[[nodiscard]] std::string guidOf(const Schema& schema);

}  // namespace klamm::registry
