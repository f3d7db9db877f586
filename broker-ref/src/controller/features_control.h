#pragma once
// Sets a cluster's initial feature levels and updates them (KIP-584, KIP-778).

#include <cstddef>
#include <vector>

#include "controller/voters_control.h"
#include "protocol/57_update_features.h"

namespace klamm::broker::controller {

/// Returns the first records of a cluster, or none if the image already has feature levels. `formatted` holds the
/// SCRAM users and the levels chosen at format time; each level is limited to what this broker supports. If it has no
/// levels, a cluster with several voters enables eligible leader replicas.
[[nodiscard]] Result<RecordList> bootstrapRecords(const ControlContext& context, const std::vector<Buffer>& formatted);

/// Applies a request's feature updates atomically. Every registered node must support a new level. kraft.version is
/// stored with the voters. Threading: one thread.
class FeatureUpdate : public VoterChange<protocol::UpdateFeaturesRequest> {
 public:
  FeatureUpdate(const ControlContext& context, const Request& request);

 private:
  [[nodiscard]] Status updateAll(const ControlContext& context, const Request& request);
  [[nodiscard]] Status update(const ControlContext& context, const Request::FeatureUpdateKey& wanted);
};

}  // namespace klamm::broker::controller
