#pragma once

#include <klamm.h>
#include <klamm/health.h>

#include "base/result.h"

namespace klamm::c {

/// Implements the end of each klamm_..._health().
[[nodiscard]] Status outputHealth(Health health, klamm_health_t** out);

}  // namespace klamm::c
