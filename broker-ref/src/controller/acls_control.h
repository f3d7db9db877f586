#pragma once
// Creating and deleting ACLs.

#include <map>
#include <set>

#include "controller/control.h"
#include "image/acl_image.h"
#include "protocol/30_create_acls.h"
#include "protocol/31_delete_acls.h"

namespace klamm::broker::controller {

/// Maximum number of ACLs that one request may create or delete, as in Kafka. A request beyond it changes nothing.
inline constexpr std::size_t kMaxAclsPerRequest = 10'000;

/// Creating an ACL that exists succeeds and writes nothing. See control.h for how changes are used.
class AclCreation {
 public:
  using Request = protocol::CreateAclsRequest;
  AclCreation(const ControlContext& context, const Request& request) : context_(context), request_(request) {}
  bool step();
  ControllerResult<protocol::CreateAclsResponse> outcome;

 private:
  [[nodiscard]] Status create(const image::Acl& acl);
  void rejectAll(const Error& error);

  const ControlContext& context_;
  const Request& request_;
  std::set<image::Acl> created_;
};

/// An ACL that several filters match is listed under each of them, as long as such repetitions stay within ten times
/// the size of the deleted ACLs, plus 500 KB. After that, only the first filter that matches an ACL lists it.
class AclDeletion {
 public:
  using Request = protocol::DeleteAclsRequest;
  using MatchingAcl = protocol::DeleteAclsResponse::DeleteAclsMatchingAcl;
  AclDeletion(const ControlContext& context, const Request& request) : context_(context), request_(request) {}
  bool step();
  ControllerResult<protocol::DeleteAclsResponse> outcome;

 private:
  [[nodiscard]] Status remove(const image::AclFilter& filter, std::vector<MatchingAcl>& listed);
  /// Lists an ACL that an earlier filter has listed.
  void listAgain(MatchingAcl acl, std::vector<MatchingAcl>& listed);

  const ControlContext& context_;
  const Request& request_;
  std::set<Uuid> deleted_;
  std::map<image::AclFilter, std::size_t> firstResults_;  ///< the index of each filter's first entry
  std::ptrdiff_t spareBytes_ = 500'000;                   ///< for listing an ACL again
};

}  // namespace klamm::broker::controller
