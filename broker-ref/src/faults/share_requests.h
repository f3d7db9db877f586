#pragma once
// What request faults must know about share sessions.

#include <vector>

#include "server/request_hook.h"
#include "share/share_services.h"

namespace klamm::broker::faults {

/// Returns true for a ShareFetch with acknowledgements. The faults for ShareAcknowledge apply to it too, because the
/// timing decides which of the two requests a client uses.
[[nodiscard]] bool isAcknowledgingFetch(const server::Dispatch& dispatch);

/// Returns the partitions that a ShareFetch reads without naming them, and none for another request.
[[nodiscard]] std::vector<share::PartitionId> sharePartitionsOf(const server::Dispatch& dispatch);

/// Returns a ShareFetch or ShareAcknowledge that advances its session, but acquires nothing.
[[nodiscard]] server::Dispatch withoutRecords(server::Dispatch dispatch, bool keepsAcknowledgements);

/// Fails the acknowledgements of a ShareFetch, and with `failsFetch` also every partition of its session.
[[nodiscard]] Result<BufferChain> shareFetchErrorFrame(const server::Dispatch& dispatch, ErrorCode error,
                                                       bool failsFetch);

}  // namespace klamm::broker::faults
