#pragma once
// The admin client's types for ACLs, quotas and SCRAM users. Names follow Kafka's Java client. Threading: value types.

#include <klamm/detail/cxx23.h>

#include <klamm/detail/export.h>

#include <compare>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <variant>
#include <vector>

namespace klamm {

// ---- ACLs ----
// In these enums, Unknown stands for a value from a newer broker, and Any is only for filters.

enum class ResourceType : std::int8_t { Unknown, Any, Topic, Group, Cluster, TransactionalId, DelegationToken, User };

enum class PatternType : std::int8_t {
  Unknown,
  Any,       ///< selects the patterns of either type that have exactly this name
  Match,     ///< only for filters: selects all patterns that apply to the resource with this name
  Literal,   ///< the resource with this name, or all resources if the name is "*"
  Prefixed,  ///< all resources whose names start with this name
};

enum class AclOperation : std::int8_t {
  Unknown,
  Any,
  All,
  Read,
  Write,
  Create,
  Delete,
  Alter,
  Describe,
  ClusterAction,
  DescribeConfigs,
  AlterConfigs,
  IdempotentWrite,
  CreateTokens,
  DescribeTokens,
  TwoPhaseCommit,
};

enum class AclPermissionType : std::int8_t { Unknown, Any, Deny, Allow };

/// Return the name that Kafka's tools print, such as "TRANSACTIONAL_ID".
[[nodiscard]] KLAMM_EXPORT std::string_view toString(ResourceType type) noexcept;
[[nodiscard]] KLAMM_EXPORT std::string_view toString(PatternType type) noexcept;
[[nodiscard]] KLAMM_EXPORT std::string_view toString(AclOperation operation) noexcept;
[[nodiscard]] KLAMM_EXPORT std::string_view toString(AclPermissionType type) noexcept;

/// Selects resource patterns. The default selects all.
struct ResourcePatternFilter {
  ResourceType resourceType = ResourceType::Any;
  std::optional<std::string> name = {};  ///< absent: any name
  PatternType patternType = PatternType::Any;
  friend auto operator<=>(const ResourcePatternFilter&, const ResourcePatternFilter&) = default;
};

/// The resources that an ACL applies to.
struct ResourcePattern {
  /// The name of the only resource of type Cluster.
  static constexpr const char* kClusterName = "kafka-cluster";

  ResourceType resourceType = ResourceType::Unknown;
  std::string name = {};
  PatternType patternType = PatternType::Literal;
  [[nodiscard]] ResourcePatternFilter toFilter() const { return {resourceType, name, patternType}; }
  friend auto operator<=>(const ResourcePattern&, const ResourcePattern&) = default;
};

/// Selects access control entries. The default selects all.
struct AccessControlEntryFilter {
  std::optional<std::string> principal = {};  ///< absent: any principal; "User:*" selects only the wildcard
  std::optional<std::string> host = {};       ///< absent: any host; "*" selects only the wildcard
  AclOperation operation = AclOperation::Any;
  AclPermissionType permissionType = AclPermissionType::Any;
  friend auto operator<=>(const AccessControlEntryFilter&, const AccessControlEntryFilter&) = default;
};

/// Allows or denies one operation to a principal.
struct AccessControlEntry {
  std::string principal = {};  ///< such as "User:alice", or "User:*" for everyone
  std::string host = "*";      ///< the client's IP address, or "*" for all
  AclOperation operation = AclOperation::Unknown;
  AclPermissionType permissionType = AclPermissionType::Allow;
  [[nodiscard]] AccessControlEntryFilter toFilter() const {
    return {.principal = principal, .host = host, .operation = operation, .permissionType = permissionType};
  }
  friend auto operator<=>(const AccessControlEntry&, const AccessControlEntry&) = default;
};

/// Selects ACLs. The default selects all.
struct AclBindingFilter {
  ResourcePatternFilter patternFilter = {};
  AccessControlEntryFilter entryFilter = {};
  friend auto operator<=>(const AclBindingFilter&, const AclBindingFilter&) = default;
};

/// One ACL.
struct AclBinding {
  ResourcePattern pattern = {};
  AccessControlEntry entry = {};
  /// Returns a filter that selects only this ACL.
  [[nodiscard]] AclBindingFilter toFilter() const { return {pattern.toFilter(), entry.toFilter()}; }
  friend auto operator<=>(const AclBinding&, const AclBinding&) = default;
};

// ---- Quotas ----

/// The clients that a quota applies to: a user, a client id, a client id of one user, or an IP address.
struct ClientQuotaEntity {
  static constexpr const char* kUser = "user";
  static constexpr const char* kClientId = "client-id";
  static constexpr const char* kIp = "ip";

  /// Names by entity type. An absent name stands for the default of its type.
  std::map<std::string, std::optional<std::string>> entries = {};
  friend auto operator<=>(const ClientQuotaEntity&, const ClientQuotaEntity&) = default;
};

/// The quotas of one entity, by key.
using ClientQuotas = std::map<std::string, double>;

/// Selects entities by one of their entries.
struct ClientQuotaFilterComponent {
  enum class Match : std::int8_t {
    Exact,    ///< the entry has this name
    Default,  ///< the entry is the default of its type
    Any,      ///< the entity has an entry of this type
  };
  std::string entityType = {};
  Match match = Match::Any;
  std::optional<std::string> name = {};  ///< only for Exact

  [[nodiscard]] static ClientQuotaFilterComponent ofEntity(std::string entityType, std::string name) {
    return {std::move(entityType), Match::Exact, std::move(name)};
  }
  [[nodiscard]] static ClientQuotaFilterComponent ofDefaultEntity(std::string entityType) {
    return {std::move(entityType), Match::Default};
  }
  [[nodiscard]] static ClientQuotaFilterComponent ofEntityType(std::string entityType) {
    return {std::move(entityType), Match::Any};
  }
};

/// Selects the entities that match all components. The default selects all entities.
struct ClientQuotaFilter {
  std::vector<ClientQuotaFilterComponent> components = {};
  bool strict = false;  ///< omit entities that also have entries of other types
};

/// Changes to the quotas of one entity.
struct ClientQuotaAlteration {
  struct Op {
    /// producer_byte_rate, consumer_byte_rate, request_percentage or controller_mutation_rate. For an IP address,
    /// connection_creation_rate.
    std::string key = {};
    std::optional<double> value = {};  ///< absent: removes the quota
  };
  ClientQuotaEntity entity = {};
  std::vector<Op> ops = {};
};

// ---- SCRAM users ----

enum class ScramMechanism : std::int8_t { Unknown, ScramSha256, ScramSha512 };
/// Returns the mechanism's name, such as "SCRAM-SHA-256".
[[nodiscard]] KLAMM_EXPORT std::string_view toString(ScramMechanism mechanism) noexcept;

/// The part of a credential that is not secret.
struct ScramCredentialInfo {
  ScramMechanism mechanism = ScramMechanism::Unknown;
  std::int32_t iterations = 4096;  ///< from 4096 to 16384
  friend auto operator<=>(const ScramCredentialInfo&, const ScramCredentialInfo&) = default;
};

/// Sets a user's password for one mechanism, and creates the user if necessary.
struct UserScramCredentialUpsertion {
  std::string user = {};
  ScramCredentialInfo credentialInfo = {};
  std::string password = {};
  std::optional<std::string> salt = {};  ///< absent: a random salt
};

/// Deletes a user's password for one mechanism.
struct UserScramCredentialDeletion {
  std::string user = {};
  ScramMechanism mechanism = ScramMechanism::Unknown;
};

using UserScramCredentialAlteration = std::variant<UserScramCredentialUpsertion, UserScramCredentialDeletion>;

}  // namespace klamm
