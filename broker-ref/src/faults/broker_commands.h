#pragma once
// Executes the commands that use the Kafka protocol. Each function makes one attempt, and fails with a
// retriable error if the caller should try again. Requests time out at `deadline`, but each gets at least 100 ms.

#include "faults/command.h"
#include "faults/fault_request.h"
#include "faults/nodes.h"

namespace klamm::broker::faults {

/// Takes the next step towards creating `command.topic`. Succeeds once every serving broker knows its leaders, except
/// for brokers with a cut link. Fails if the topic exists with other numbers than the command names.
[[nodiscard]] Status tryCreateTopic(const FaultTable& faultTable, Nodes& nodes, const Command& command,
                                    TimePoint deadline);

/// Returns the id of the leader with the highest epoch that any broker knows, unless that node has stopped.
[[nodiscard]] Result<std::int32_t> findLeader(const FaultTable& faultTable, Nodes& nodes, const Command& command,
                                              TimePoint deadline);

/// Returns the leader of the partition that stores `command.group`, as findLeader() does.
[[nodiscard]] Result<std::int32_t> findCoordinator(const FaultTable& faultTable, Nodes& nodes, const Command& command,
                                                   TimePoint deadline);

/// Returns the active controller with the highest epoch that any broker can reach.
[[nodiscard]] Result<std::int32_t> findController(const FaultTable& faultTable, Nodes& nodes, TimePoint deadline);

/// Makes a broker close the connections of `command.clientId`, or of all clients.
[[nodiscard]] Status tryDropConnections(FaultTable& faultTable, Nodes& nodes, Slot slot, const Command& command);

/// Makes the coordinator remove the members of `command.group`, or only those with `command.clientId`.
[[nodiscard]] Status tryExpireMembers(FaultTable& faultTable, Nodes& nodes, const Command& command,
                                      std::int64_t commandId, TimePoint deadline);

/// Gives every serving broker one task of `advance`. Succeeds if all are done, and know the same leaders.
[[nodiscard]] Status tryOnAllBrokers(FaultTable& faultTable, Nodes& nodes, Task task, TimePoint deadline);

/// Takes the next step towards making `command.node` the leader. Succeeds once every serving broker names that leader,
/// except for brokers with a cut link.
[[nodiscard]] Status tryMoveLeader(const FaultTable& faultTable, Nodes& nodes, const Command& command,
                                   TimePoint deadline);

}  // namespace klamm::broker::faults
