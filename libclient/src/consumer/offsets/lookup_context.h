#pragma once
// The dependencies of the classes that look up and check offsets.

#include <functional>

#include "base/clock.h"
#include "base/logging.h"
#include "client/metadata/metadata.h"
#include "client/network/network_client.h"

namespace klamm::consumer {

/// Threading: the I/O thread.
struct LookupContext {
  client::NetworkClient& network;
  client::Metadata& metadata;
  const Clock& clock;
  const Log& log;
  std::function<void()> changed = {};  ///< tells the driver that run() has work to do
};

}  // namespace klamm::consumer
