#pragma once

#include <klamm.h>
#include <klamm/detail/table_backend.h>

#include <memory>

#include "handle.h"

/// Implements klamm_table_t. Threading: thread-safe.
struct klamm_table : klamm::c::Handle<klamm::c::HandleKind::Table> {
  std::unique_ptr<klamm::detail::TableBackend> backend;
};
