// Copies the records of a batch into smaller batches, as Java's ProducerBatch.split does (KIP-126). The caller of
// splitBatch() holds the sender's lock, but not the queue's.
//
// A part inherits the original's place in the queue, its age and its range of sequences. So a split neither reorders
// records, nor extends delivery.timeout.ms, nor leaves a gap. The callbacks move last, so a failure changes nothing.

#include "producer/sender/split.h"

#include <algorithm>
#include <iterator>
#include <limits>

#include "producer/accumulator/topic.h"
#include "record/batch.h"

namespace klamm::producer {
namespace {

/// Our own batches cannot be decompression bombs.
constexpr std::size_t kUnlimitedSize = std::numeric_limits<std::int32_t>::max();

std::unique_ptr<Batch> newPart(const Batch& original) {
  auto part = std::make_unique<Batch>(original.queue, record::BatchMemory(), original.createdAt);
  part->generation = original.generation;
  part->moveTo(BatchState::Queued);
  part->topicId = original.topicId;
  return part;
}

/// Numbers the parts and distributes the callbacks.
void handOver(Batch& original, const std::vector<Batch*>& parts) {
  BatchOrder order = original.order;
  std::int32_t sequence = original.baseSequence;
  std::vector<std::int32_t> ends;
  for (const Batch* part : parts) ends.push_back(part->builder.count() + (ends.empty() ? 0 : ends.back()));
  auto callbacks = original.callbacks.split(ends);

  auto next = callbacks.begin();
  for (Batch* part : parts) {
    part->count = part->builder.count();
    part->order = order;
    order.firstRecord += part->count;
    part->identity = original.identity;
    part->lastFailure = original.lastFailure;
    part->maybeWritten = original.maybeWritten;
    // A batch that is split before its first attempt has no sequence. Its parts get theirs when they are drained.
    if (original.hasSequence()) {
      part->baseSequence = sequence;
      sequence = record::incrementSequence(sequence, part->count);
    }
    part->callbacks = std::move(*next);
    ++next;
  }
}

/// Queues the parts before moving the callbacks to them, because that move cannot be undone.
std::vector<Batch*> enqueue(Batch& original, std::vector<std::unique_ptr<Batch>> owned) {
  std::vector<Batch*> parts;
  for (const auto& part : owned) parts.push_back(part.get());

  BatchQueue& queue = original.queue;
  const SpinGuard guard(queue.lock);
  const auto isNewer = [&original](const auto& other) { return other->order > original.order; };
  const auto at = queue.batches.insert(std::find_if(queue.batches.begin(), queue.batches.end(), isNewer),
                                       std::make_move_iterator(owned.begin()), std::make_move_iterator(owned.end()));
  try {
    handOver(original, parts);
  } catch (...) {
    queue.batches.erase(at, std::next(at, std::ssize(parts)));
    throw;
  }
  return parts;
}

}  // namespace

std::vector<Batch*> splitBatch(Batch& original, std::size_t limit, RecordAccumulator& accumulator) {
  // A batch that was never sent still has its records in the builder. A rejected one has only its encoded bytes.
  std::vector<std::unique_ptr<Batch>> parts;
  const auto view = record::RecordBatchView::parse(original.encoded.empty()
                                                       ? original.builder.copy(accumulator.settings().compression.type)
                                                       : record::joined(original.encoded));
  if (!view || view->header().count < 2) return {};
  auto reader = view->records(kUnlimitedSize);
  if (!reader) return {};

  // Produce at least two parts, even if batch.size exceeds the broker's limit.
  limit = std::min(limit, record::BatchHeader::kSize + (reader->bytes().size() + 1) / 2);

  std::vector<record::RecordHeader> headers;
  record::RecordView record;
  for (std::int32_t index = 0; reader->next(record); ++index) {
    headers.clear();
    for (const record::RecordHeader& header : record.headers) headers.push_back(header);
    const std::size_t size = record::maxRecordSize(record.key, record.value, headers);
    const bool bordersProbe = original.probe && (index == original.probe->index || index == original.probe->index + 1);
    if (parts.empty() || bordersProbe ||
        !parts.back()->builder.hasRoomFor(static_cast<std::size_t>(record.sizeInBytes), limit))
      parts.push_back(newPart(original));
    record::BatchBuilder& builder = parts.back()->builder;
    // The sender must not wait for buffer.memory, because only its own progress frees any. So the parts may exceed
    // buffer.memory.
    if (!builder.hasMemoryFor(size)) {
      const std::size_t rest = limit - std::min(limit, builder.sizeInBytes());
      const std::size_t chunk = std::min(record::BatchHeader::kSize + rest, ProducerSettings::kDefaultBatchSize);
      builder.extend(accumulator.pool().overdraw(std::max(chunk, record::BatchHeader::kSize + size)));
    }
    if (!builder.append(record.timestamp, record.key, record.value, headers)) return {};
  }

  // A single part would be as large as the original, and would be rejected and split forever.
  if (!reader->status() || parts.size() < 2) return {};
  return enqueue(original, std::move(parts));
}

Result<record::BatchBuilder> copyRecord(const Batch& batch, std::int32_t index) {
  KLAMM_TRY_ASSIGN(const auto view, record::RecordBatchView::parse(record::joined(batch.encoded)));
  KLAMM_TRY_ASSIGN(auto reader, view.records(kUnlimitedSize));
  record::RecordView record;
  bool isRead = true;
  for (std::int32_t at = 0; at <= index && isRead; ++at) isRead = reader.next(record);

  std::vector<record::RecordHeader> headers;
  for (const record::RecordHeader& header : record.headers) headers.push_back(header);
  record::BatchBuilder builder;
  if (!isRead || !builder.append(record.timestamp, record.key, record.value, headers))
    return fail(ErrorCode::CorruptMessage, "cannot read the batch's records again");
  return builder;
}

}  // namespace klamm::producer
