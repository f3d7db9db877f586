#pragma once
// The state that a table's thread shares with the application's threads.

#include <klamm/error.h>

#include <list>
#include <optional>
#include <string>

#include "base/clock.h"
#include "base/mutex.h"
#include "reading/table_rows.h"

namespace klamm::reading {

/// A call that waits for the table to catch up. Threading: value type.
struct TableWaiter {
  TimePoint deadline = {};
  Millis timeout = {};
  DoneCallback done = {};
};

/// No other lock is taken, and no callback runs, while `mutex` is held. Threading: any thread.
struct TableShared {
  mutable Mutex mutex;
  std::optional<TableRows> rows KLAMM_GUARDED_BY(mutex);  ///< absent until the first load is complete
  Error failure KLAMM_GUARDED_BY(mutex);                  ///< reads fail with it until the table catches up
  Error ending KLAMM_GUARDED_BY(mutex);                   ///< the table is closed or its thread has failed
  std::string whyLagging KLAMM_GUARDED_BY(mutex);         ///< set while the last round is too long ago
  std::list<TableWaiter> newWaiters KLAMM_GUARDED_BY(mutex);
};

}  // namespace klamm::reading
