#include "client/network/bootstrap_resolution.h"

#include "base/format.h"
#include "client/errors/cause.h"

namespace klamm::client {

void BootstrapResolution::onUnresolved(NodeId node, TimePoint now, const Error& reason) {
  if (hasResolved_ || failure_ || timeout_ <= Duration::zero()) return;
  if (!since_) since_ = now;
  unresolved_.insert(node);
  if (unresolved_.size() < count_ || now - *since_ < timeout_) return;
  failure_ = Error(ErrorCode::BootstrapResolutionFailed,
                   formatted("{} (tried for {} ms, bootstrap.resolve.timeout.ms)", causeOf(reason),
                             std::chrono::duration_cast<std::chrono::milliseconds>(timeout_).count()));
}

}  // namespace klamm::client
