#pragma once
// Creating and deleting ACLs.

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
  Outcome<protocol::CreateAclsResponse> outcome;

 private:
  [[nodiscard]] Status create(const image::Acl& acl);
  [[nodiscard]] bool rejectAll(const Error& error);

  const ControlContext& context_;
  const Request& request_;
  std::set<image::Acl> created_;
};

/// An ACL that several filters match is listed under each of them.
class AclDeletion {
 public:
  using Request = protocol::DeleteAclsRequest;
  AclDeletion(const ControlContext& context, const Request& request) : context_(context), request_(request) {}
  bool step();
  Outcome<protocol::DeleteAclsResponse> outcome;

 private:
  [[nodiscard]] Status remove(const image::AclFilter& filter, protocol::DeleteAclsResponse::DeleteAclsFilterResult& to);

  const ControlContext& context_;
  const Request& request_;
  std::set<Uuid> deleted_;
  std::size_t listed_ = 0;
  std::ptrdiff_t spareBytes_ = 500'000;  ///< of text, for listing an ACL again
};

}  // namespace klamm::broker::controller
