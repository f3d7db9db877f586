#pragma once
// Changing the SCRAM credentials of users (KIP-554).

#include <cstddef>
#include <map>
#include <memory>
#include <string_view>
#include <vector>

#include "controller/control.h"
#include "protocol/51_alter_user_scram_credentials.h"
#include "raft/metadata_log.h"

namespace klamm::broker::controller {

/// Returns an image of everything in this node's log, committed or not. If the cluster has never run, it has the users
/// that the directory was formatted with. Use it only until an image commits, because it may be out of date.
[[nodiscard]] Result<std::shared_ptr<const image::ClusterImage>> imageOnDisk(raft::MetadataLog& metadata);

/// Implements AlterUserScramCredentials. A user that appears twice is rejected, even with different mechanisms.
/// Threading: one thread.
class ScramChange {
 public:
  using Request = protocol::AlterUserScramCredentialsRequest;
  ScramChange(const ControlContext& context, const Request& request) : context_(context), request_(request) {}
  bool step();
  ControllerResult<Request::Response> outcome;

 private:
  /// Keeps the user's first error.
  void note(std::string_view user, Result<RecordList> change);

  const ControlContext& context_;
  const Request& request_;
  std::size_t deleted_ = 0;
  std::size_t upserted_ = 0;
  std::map<std::string_view, Result<RecordList>> changes_;  ///< by user; not yet in the outcome
};

}  // namespace klamm::broker::controller
