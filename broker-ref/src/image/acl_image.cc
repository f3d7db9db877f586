#include "image/acl_image.h"

#include <algorithm>
#include <iterator>

namespace klamm::broker::image {
namespace {

template <class Enum>
[[nodiscard]] bool selects(Enum filter, Enum value) {
  return filter == Enum::Any || filter == value;
}

[[nodiscard]] bool covers(const Acl& acl, std::string_view name) {
  return acl.pattern == PatternType::Prefixed ? name.starts_with(acl.name) : acl.name == name || acl.name == kWildcard;
}

[[nodiscard]] bool isAclBefore(const AclImage::AclPtr& a, const AclImage::AclPtr& b) {
  const auto order = static_cast<const Acl&>(*a) <=> static_cast<const Acl&>(*b);
  return order != 0 ? order < 0 : a->id < b->id;
}

}  // namespace

protocol::AccessControlEntryRecord StoredAcl::toRecord() const {
  protocol::AccessControlEntryRecord record;
  record.id = id;
  writePattern(record);
  writeEntry(record);
  return record;
}

bool AclFilter::matches(const Acl& acl) const {
  const bool matchesPattern = pattern == PatternType::Match
                                  ? !name || covers(acl, *name)
                                  : selects(pattern, acl.pattern) && (!name || *name == acl.name);
  return matchesPattern && selects(type, acl.type) && selects(operation, acl.operation) &&
         selects(permission, acl.permission) && (!principal || *principal == acl.principal) &&
         (!host || *host == acl.host);
}

void AclChanges::add(const protocol::AccessControlEntryRecord& record) {
  removed.insert(record.id);
  added[record.id] = std::make_shared<const StoredAcl>(StoredAcl{Acl::from(record, record.patternType), record.id});
}

void AclChanges::remove(const Uuid& id) {
  added.erase(id);
  removed.insert(id);
}

AclImage::AclImage(const AclImage& base, const AclChanges& changes) {
  acls_.reserve(base.acls_.size() + changes.added.size());
  std::copy_if(base.acls_.begin(), base.acls_.end(), std::back_inserter(acls_),
               [&](const AclPtr& acl) { return !changes.removed.contains(acl->id); });
  const auto kept = std::ssize(acls_);
  for (const auto& [id, acl] : changes.added) acls_.push_back(acl);
  std::sort(acls_.begin() + kept, acls_.end(), isAclBefore);
  std::inplace_merge(acls_.begin(), acls_.begin() + kept, acls_.end(), isAclBefore);
  for (std::size_t i = 0; i < acls_.size(); ++i) {
    const Acl& acl = *acls_[i];
    const Pattern* last = patterns_.empty() ? nullptr : &patterns_.back();
    if (last == nullptr || last->type != acl.type || last->pattern != acl.pattern || last->name != acl.name)
      patterns_.push_back({.type = acl.type, .pattern = acl.pattern, .name = acl.name, .first = i, .count = 0});
    ++patterns_.back().count;
  }
}

bool AclImage::contains(const Acl& acl) const {
  const auto found = std::lower_bound(acls_.begin(), acls_.end(), acl, [](const AclPtr& stored, const Acl& wanted) {
    return static_cast<const Acl&>(*stored) < wanted;
  });
  return found != acls_.end() && static_cast<const Acl&>(**found) == acl;
}

const AclImage::Pattern* AclImage::floor(ResourceType type, PatternType pattern, std::string_view name) const {
  const auto after = std::partition_point(patterns_.begin(), patterns_.end(), [&](const Pattern& stored) {
    if (stored.type != type) return stored.type < type;
    return stored.pattern != pattern ? stored.pattern < pattern : stored.name <= name;
  });
  if (after == patterns_.begin()) return nullptr;
  const Pattern& found = *std::prev(after);
  return found.type == type && found.pattern == pattern ? &found : nullptr;
}

AclImage::Range AclImage::of(ResourceType type, PatternType pattern, std::string_view name) const {
  const Pattern* found = floor(type, pattern, name);
  return found != nullptr && found->name == name ? all().subspan(found->first, found->count) : Range();
}

/// The nearest pattern need not be a prefix: "fooa" sorts between "f" and "foobar". Any remaining prefix of the name is
/// also a prefix of that pattern, so the search goes on with the part that they share.
AclImage::Range AclImage::ofLongestPrefix(ResourceType type, std::string_view name) const {
  while (const Pattern* found = floor(type, PatternType::Prefixed, name)) {
    if (name.starts_with(found->name)) return all().subspan(found->first, found->count);
    const auto differs = std::mismatch(name.begin(), name.end(), found->name.begin(), found->name.end()).first;
    name = name.substr(0, static_cast<std::size_t>(differs - name.begin()));
  }
  return {};
}

}  // namespace klamm::broker::image
