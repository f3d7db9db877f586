#include <klamm/detail/range_backend.h>

#include <memory>
#include <utility>

#include "consumer.h"
#include "sized.h"

using namespace klamm;

/// Implements klamm_range_t. Threading: as its consumer.
struct klamm_range : c::Handle<c::HandleKind::Range> {
  std::unique_ptr<detail::RangeBackend> backend;
};

namespace {

[[nodiscard]] Result<RangeBound> rangeBoundOf(std::int32_t kind, std::int64_t value) {
  if (kind < KLAMM_BOUND_NONE || kind > KLAMM_BOUND_TIME)
    return c::illegalArgument("the kind of a bound must be KLAMM_BOUND_NONE, _OFFSET or _TIME");
  RangeBound bound;
  if (kind == KLAMM_BOUND_OFFSET) bound.offset = value;
  if (kind == KLAMM_BOUND_TIME) bound.timestamp = value;
  return bound;
}

}  // namespace

int32_t klamm_range_new(klamm_consumer_t* consumer, const char* topic, const klamm_range_options_t* options,
                        int64_t timeout_ms, klamm_range_t** range, klamm_error_t** error) {
  return c::guarded(consumer, error, [&] -> Status {
    if (topic == nullptr || range == nullptr) return c::illegalArgument("the topic or the output pointer is NULL");
    RangeOptions read{.timeout = c::timeoutOf(timeout_ms)};
    if (options != nullptr) {
      KLAMM_TRY(c::checkSized(options));
      KLAMM_TRY_ASSIGN(read.from, rangeBoundOf(options->start_kind, options->start));
      KLAMM_TRY_ASSIGN(read.to, rangeBoundOf(options->end_kind, options->end));
      if (options->has_partition != 0) read.partition = options->partition;
    }
    auto created = std::make_unique<klamm_range>();
    KLAMM_TRY_ASSIGN(created->backend, detail::makeRangeBackend(*consumer->backend, topic, read));
    *range = created.release();
    return {};
  });
}

void klamm_range_free(klamm_range_t* range) {
  if (c::isA(range)) delete range;
}

int32_t klamm_range_poll(klamm_range_t* range, int64_t timeout_ms, klamm_records_t** records, klamm_error_t** error) {
  return c::pollRecords(range, timeout_ms, records, error);
}

int32_t klamm_range_is_complete(const klamm_range_t* range) {
  return c::isA(range) && range->backend->isComplete() ? 1 : 0;
}
