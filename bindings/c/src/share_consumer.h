#pragma once

#include <klamm.h>
#include <klamm/detail/share_backend.h>

#include <memory>

#include "handle.h"

/// Implements klamm_share_consumer_t. Threading: as ShareConsumerBackend.
struct klamm_share_consumer : klamm::c::Handle<klamm::c::HandleKind::ShareConsumer> {
  int callbackDepth = 0;  // used only by the calling thread
  std::unique_ptr<klamm::detail::ShareConsumerBackend> backend = {};
};
