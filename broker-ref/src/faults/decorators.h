#pragma once
// Injects the fault table's faults into a node's links, disk and requests. Each function requires a node that has a
// fault table.

#include <atomic>
#include <memory>

#include "faults/fault_table.h"
#include "log/disk.h"
#include "net/transport.h"
#include "server/request_hook.h"

namespace klamm::broker::faults {

/// Adds link faults to the connections that `transport` accepts.
[[nodiscard]] std::unique_ptr<net::Transport> withLinkFaults(std::unique_ptr<net::Transport> transport,
                                                             FaultContext node);

/// Adds disk faults. Delays end when `isEnding` is set.
[[nodiscard]] std::unique_ptr<log::Disk> withDiskFaults(std::unique_ptr<log::Disk> disk, FaultContext node,
                                                        const std::atomic<bool>& isEnding);

/// Returns the hook for request faults. Destroy it after the loop has stopped.
[[nodiscard]] std::unique_ptr<server::RequestHook> makeRequestFaults(net::Loop& loop, FaultContext node);

}  // namespace klamm::broker::faults
