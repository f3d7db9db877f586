#pragma once

#include <klamm.h>
#include <klamm/config.h>

#include "handle.h"

/// Implements klamm_config_t. Threading: one thread at a time.
struct klamm_config : klamm::c::Handle<klamm::c::HandleKind::Config> {
  klamm::Config config = {};
};
