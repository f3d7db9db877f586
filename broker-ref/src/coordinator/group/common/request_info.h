#pragma once
// The sender and version of a request.

#include <cstdint>
#include <string>

#include "coordinator/common/coordinator_result.h"

namespace klamm::broker::coordinator {

/// Threading: value type.
struct RequestInfo {
  std::int16_t version = 0;  ///< the request's API version
  std::string clientId = {};
  std::string clientHost = {};  ///< "/127.0.0.1": an address as Java prints it
  BatchProducer producer = {};  ///< set only for TxnOffsetCommit
};

}  // namespace klamm::broker::coordinator
