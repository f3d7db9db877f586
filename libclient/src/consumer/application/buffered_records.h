#pragma once
// Tells a poll that waits for a number of records when to take them.

#include <cstddef>

#include "consumer/state/consumer_shared.h"

namespace klamm::consumer {

/// Returns true if the unpaused partitions have `count` records buffered. Also returns true if waiting is of no use: no
/// more is fetched until a poll makes room, or that poll would stop early, at an error or after records that were put
/// back. Records of aborted transactions count, so a poll may find fewer. Threading: the application's thread.
[[nodiscard]] bool isWorthTaking(const ConsumerShared& shared, const FetchSettings& settings, std::size_t count)
    KLAMM_REQUIRES(shared.mutex);

}  // namespace klamm::consumer
