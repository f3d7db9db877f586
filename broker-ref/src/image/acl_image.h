#pragma once
// The cluster's access control lists, sorted for quick lookups.

#include <map>
#include <memory>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "base/uuid.h"
#include "image/acl.h"
#include "protocol/records/access_control_entry_record.h"

namespace klamm::broker::image {

/// Allows or denies one operation. The order of the members is the order of an AclImage. Threading: value type.
struct Acl {
  ResourceType type = {};
  PatternType pattern = {};
  std::string name = {};
  std::string principal = {};  ///< such as "User:alice"
  std::string host = {};       ///< an address, a subnet or the wildcard
  Operation operation = {};
  Permission permission = {};
  friend auto operator<=>(const Acl&, const Acl&) = default;

  /// Converts a record or a request's entry.
  template <class Wire>
  [[nodiscard]] static Acl from(const Wire& wire, std::int8_t patternType) {
    return {.type = ResourceType{wire.resourceType},
            .pattern = PatternType{patternType},
            .name = wire.resourceName,
            .principal = wire.principal,
            .host = wire.host,
            .operation = Operation{wire.operation},
            .permission = Permission{wire.permissionType}};
  }
  /// Sets the resource pattern of a record or a response's entry.
  template <class Wire>
  void writePattern(Wire& wire) const {
    wire.resourceType = static_cast<std::int8_t>(type);
    wire.resourceName = name;
    wire.patternType = static_cast<std::int8_t>(pattern);
  }
  /// Sets its other fields.
  template <class Wire>
  void writeEntry(Wire& wire) const {
    wire.principal = principal;
    wire.host = host;
    wire.operation = static_cast<std::int8_t>(operation);
    wire.permissionType = static_cast<std::int8_t>(permission);
  }
};

/// An ACL with the id by which the metadata log refers to it.
struct StoredAcl : Acl {
  Uuid id = {};
  [[nodiscard]] protocol::AccessControlEntryRecord toRecord() const;
};

/// Selects ACLs for DescribeAcls and DeleteAcls. Null and `Any` match every value. Threading: value type.
struct AclFilter {
  ResourceType type = ResourceType::Any;
  PatternType pattern = PatternType::Any;
  std::optional<std::string> name = {};
  std::optional<std::string> principal = {};
  std::optional<std::string> host = {};
  Operation operation = Operation::Any;
  Permission permission = Permission::Any;
  friend auto operator<=>(const AclFilter&, const AclFilter&) = default;

  template <class Wire>
  [[nodiscard]] static AclFilter from(const Wire& wire) {
    return {.type = ResourceType{wire.resourceTypeFilter},
            .pattern = PatternType{wire.patternTypeFilter},
            .name = wire.resourceNameFilter,
            .principal = wire.principalFilter,
            .host = wire.hostFilter,
            .operation = Operation{wire.operation},
            .permission = Permission{wire.permissionType}};
  }
  [[nodiscard]] bool matches(const Acl& acl) const;
};

/// The ACL records that have been replayed on top of an image.
struct AclChanges {
  std::map<Uuid, std::shared_ptr<const StoredAcl>> added = {};
  std::set<Uuid> removed = {};  ///< applies to the image only, not to `added`

  void add(const protocol::AccessControlEntryRecord& record);
  void remove(const Uuid& id);
  [[nodiscard]] bool empty() const noexcept { return added.empty() && removed.empty(); }
};

/// One state of the ACLs. A lookup takes logarithmic time. Threading: immutable.
class AclImage {
 public:
  using AclPtr = std::shared_ptr<const StoredAcl>;
  using Range = std::span<const AclPtr>;

  AclImage() = default;
  /// Applies `changes` to `base`. Both images share the ACLs that remain.
  AclImage(const AclImage& base, const AclChanges& changes);

  [[nodiscard]] Range all() const noexcept { return acls_; }
  [[nodiscard]] bool contains(const Acl& acl) const;
  /// Returns the ACLs of one resource pattern, sorted by principal.
  [[nodiscard]] Range of(ResourceType type, PatternType pattern, std::string_view name) const;
  /// Returns the ACLs of the longest prefixed pattern that covers `name`, or none.
  [[nodiscard]] Range ofLongestPrefix(ResourceType type, std::string_view name) const;

 private:
  /// A resource pattern, and the position of its ACLs.
  struct Pattern {
    ResourceType type;
    PatternType pattern;
    std::string_view name;  ///< owned by the first ACL
    std::size_t first;
    std::size_t count;
  };
  /// Returns the last pattern of this kind whose name is not greater than `name`, or null.
  [[nodiscard]] const Pattern* floor(ResourceType type, PatternType pattern, std::string_view name) const;

  std::vector<AclPtr> acls_;
  std::vector<Pattern> patterns_;
};

}  // namespace klamm::broker::image
