#pragma once
// Changing the SCRAM credentials of users (KIP-554).

#include <cstddef>
#include <map>
#include <memory>
#include <string_view>
#include <vector>

#include "controller/control.h"
#include "protocol/51_alter_user_scram_credentials.h"

namespace klamm::broker::controller {

/// Returns an image with the users that a directory was formatted with. Pass MetadataLog::initialRecords().
///
/// Controllers that log in to each other with SCRAM need these credentials to form the quorum that commits them. Use
/// this image only while the committed one is empty (its offset() is -1), because a user may have been deleted since.
[[nodiscard]] Result<std::shared_ptr<const image::ClusterImage>> bootstrapImage(const std::vector<Buffer>& formatted);

/// Implements AlterUserScramCredentials. A user that appears twice is rejected, even with different mechanisms.
/// Threading: one thread.
class ScramChange {
 public:
  using Request = protocol::AlterUserScramCredentialsRequest;
  ScramChange(const ControlContext& context, const Request& request) : context_(context), request_(request) {}
  bool step();
  Outcome<Request::Response> outcome;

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
