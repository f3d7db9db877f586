#pragma once
// The result of handling an event.

#include <cstdint>
#include <functional>
#include <optional>
#include <variant>
#include <vector>

#include "base/buffer.h"
#include "coordinator/common/moment.h"
#include "coordinator/common/respond.h"

namespace klamm::broker::coordinator {

/// An encoded key and value. A null value is a tombstone.
struct EncodedRecord {
  Buffer key = {};
  std::optional<Buffer> value = {};
};

/// The transaction that a batch belongs to.
struct BatchProducer {
  std::int64_t id = -1;  ///< -1: none
  std::int16_t epoch = -1;
  std::uint64_t guard = 0;  ///< from the TransactionVerifier
};

/// A shard handler's result: records to append, and replies to send once they are committed.
///
///     handler(request) -> CoordinatorResult{records, replies}
///         append accepted:  replay(records), replies parked until committed
///         append rejected:   replies get the error, then ifRejected
///         in both cases:    `then` produces the next result
///
/// Threading: the shard's thread.
template <class RecordType, class EffectType = std::monostate>
struct CoordinatorResult {
  using Record = RecordType;
  using Effect = EffectType;
  using Continuation = std::function<void(CoordinatorResult& next, ErrorCode error, Moment now)>;

  std::vector<Record> records = {};
  BatchProducer producer = {};
  bool atomic = true;             ///< write one batch; if false, use as many batches as needed, in order
  std::size_t reservedBytes = 0;  ///< the batch must stay this far below the size limit
  std::vector<PendingReply> replies = {};
  std::vector<Effect> effects = {};  ///< run once the records are committed, however long that takes
  /// Undoes the handler's direct changes to the shard. May produce more records and replies.
  std::function<void(CoordinatorResult& next, Moment now)> ifRejected = {};
  /// Continues after the append, before any other event. After an error the shard may be unloaded, so it may only
  /// reply.
  Continuation then = {};

  /// Runs `next` once the records are replayed. If there are none, it runs at once and adds to this result.
  template <class Next>
  void andThen(Moment now, Next next) {
    if (records.empty()) {
      next(*this, ErrorCode::None, now);
      return;
    }
    then = std::move(next);
  }

  template <class Response>
  void reply(Respond<Response> respond, Response response) {
    if (respond) replies.emplace_back(std::move(respond), std::move(response));
  }
};

}  // namespace klamm::broker::coordinator
