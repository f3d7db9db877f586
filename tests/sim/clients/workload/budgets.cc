#include "sim/clients/workload/budgets.h"

#include <algorithm>

#include "consumer/fetch/fetch_growth.h"

namespace klamm::sim {
namespace {

/// Returns the total size of the batches between two offsets. Excludes the first, because one batch may exceed any
/// limit.
std::size_t bytesBetween(const PartitionLog& log, std::int64_t from, std::int64_t to) {
  const auto& batches = log.batches();
  const auto hasBegun = [from](const PartitionLog::Batch& batch) { return batch.header.baseOffset <= from; };
  std::size_t bytes = 0;
  auto at = std::partition_point(batches.begin(), batches.end(), hasBegun);
  for (; at != batches.end() && at->header.lastOffset() < to; ++at) bytes += at->bytes.size();
  return bytes;
}

/// Returns the most that a reader may have buffered when it fetches, with one response that is arriving.
std::size_t bufferLimitOf(Context& context, const App& reader) {
  if (!reader.has("fetch.max.bytes", "")) return 2 * reader.bytes("fetch.max.bytes");
  if (!reader.has("max.partition.fetch.bytes", "")) return 2 * kDefaultFetchMaxBytes;
  // A ReadAhead cannot need more than the application has ever taken. It buffers twice its need, and a response may
  // exceed the need by one unit.
  constexpr std::size_t kUnit = std::size_t{1024} * 1024;
  const std::size_t need = std::max(kUnit, context.history.takenBytes[reader.name]);
  return std::min(3 * need + kUnit, 2 * kDefaultFetchMaxBytes);
}

}  // namespace

// The size of compressed records cannot be seen from outside.
SendBudget::SendBudget(Context& context, const App& app)
    : context_(context), app_(app), limit_(app.compresses() ? SIZE_MAX : app.bytes("buffer.memory")) {}

void SendBudget::hold(SentRecord& sent, bool mayLackRoom) {
  sent.isHeld = true;
  if (mayLackRoom) return;
  counted_.insert(&sent);
  *held_ += sent.value.size();
  if (*held_ <= limit_) return;
  // The producer frees a batch just before it calls the callbacks.
  context_.world.in(Millis(10), [&context = context_, &app = app_, held = held_, limit = limit_] {
    if (*held > limit && context.world.isIdle())
      context.reportViolation("a producer holds more than buffer.memory", formatted("{}: {} bytes", app.name, *held));
  });
}

void SendBudget::release(const SentRecord& sent) noexcept {
  const bool wasCounted = counted_.erase(&sent) != 0;
  if (wasCounted) *held_ -= sent.value.size();
}

/// The producer can only estimate the size of a compressed batch.
void checkBatchSize(Context& context, const App& writer, BytesView batch) {
  if (writer.growsBatches() || writer.compresses() || batch.size() <= writer.batchSize()) return;
  if (record::BatchHeader::parse(batch)->count > 1)
    context.reportViolation("a batch exceeds batch.size", formatted("{}: {} bytes", writer.name, batch.size()));
}

/// The consumer may fetch while less than fetch.max.bytes is buffered and one more response is arriving.
void checkFetchBudget(Context& context, const App& reader, const FetchSession& session) {
  if (!context.world.isIdle()) return;  // a poll() may be about to return records
  const Topic& topic = *context.cluster.image().topic(Context::kTopic);
  auto& furthest = context.history.furthest[reader.name];
  std::size_t all = 0;
  std::size_t maximum = 0;
  for (const FetchSession::Partition& fetched : session.partitions) {
    const PartitionLog& log = *topic.partitions[static_cast<std::size_t>(fetched.requested.partition)].log;
    const std::size_t bytes = bytesBetween(log, furthest[fetched.requested.partition], fetched.requested.fetchOffset);
    all += bytes;
    maximum = std::max(maximum, bytes);
  }
  const std::size_t partitionLimit = reader.has("max.partition.fetch.bytes", "")
                                         ? consumer::FetchGrowth::kBudget
                                         : reader.bytes("max.partition.fetch.bytes");
  if (all != 0 && (maximum > partitionLimit || all > bufferLimitOf(context, reader)))
    context.reportViolation("a consumer fetches though its buffer is full",
                            formatted("{}: {} bytes, {} of one partition", reader.name, all, maximum));
}

}  // namespace klamm::sim
