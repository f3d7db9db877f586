// A partition directory with arbitrary contents:
//
//     | flags byte | sizes of six files, uint16 each | the six files, concatenated; the last takes the rest |
//       flags: 1 clean shutdown | 2 batch CRCs are corrected | 4 the recovery point is 5 | 8 the log start is 3

#include <string>

#include "fuzz/targets/batches.h"
#include "log/partition_log.h"
#include "support/fakes/memory_disk.h"

namespace {

using namespace klamm;               // NOLINT(google-build-using-namespace)
using namespace klamm::broker::log;  // NOLINT(google-build-using-namespace)

constexpr const char* kDirectory = "/d/t-0";
constexpr std::int64_t kSecondBase = 5;  ///< base offset of the second segment; see kFiles
constexpr std::int64_t kNow = 1'700'000'000'000;
constexpr Uuid kId{0x0123456789abcdefULL, 0xfedcba9876543210ULL};
constexpr std::string_view kFiles[] = {"00000000000000000000.index",    "00000000000000000000.timeindex",
                                       "00000000000000000005.snapshot", "leader-epoch-checkpoint",
                                       "00000000000000000005.log",      "00000000000000000000.log"};

Result<std::unique_ptr<PartitionLog>> open(test::MemoryDisk& disk, unsigned flags) {
  return PartitionLog::open({.disk = &disk,
                             .directory = kDirectory,
                             .name = "t-0",
                             .topicId = kId,
                             .config = {.indexIntervalBytes = 100},
                             .logStartOffset = (flags & 8U) != 0 ? 3 : 0,
                             .recoveryPoint = (flags & 4U) != 0 ? 5 : 0,
                             .cleanShutdown = (flags & 1U) != 0,
                             .nowMillis = kNow});
}

/// Reads all batches, which must be intact and have increasing offsets. A corruption error is also acceptable.
std::vector<std::int64_t> walk(PartitionLog& log, bool isRecovered) {
  std::vector<std::int64_t> offsets;
  const Status status = log.forEachBatch(log.logStartOffset(), [&](const record::RecordBatchView& batch) -> Status {
    // Like Kafka, recovery does not compare offsets across segments, so a segment's batches may extend past the next
    // segment's base offset.
    if (isRecovered && batch.header().baseOffset != kSecondBase) {
      fuzz::demand(offsets.empty() || batch.header().baseOffset > offsets.back() || offsets.back() > kSecondBase,
                   "offsets go backwards");
    }
    if (isRecovered) fuzz::demand(batch.checkCrc().has_value(), "recovery kept a batch that is damaged");
    offsets.push_back(batch.header().baseOffset);
    return {};
  });
  if (!status) fuzz::demandTyped(status.error());
  return offsets;
}

void exercise(PartitionLog& log) {
  fuzz::demand(log.logStartOffset() <= log.logEndOffset(), "the log ends before it starts");
  fuzz::demand(log.highWatermark() <= log.logEndOffset(), "the high watermark is past the log end offset");
  for (const std::int64_t offset :
       {log.logStartOffset(), (log.logStartOffset() + log.logEndOffset()) / 2, log.logEndOffset()}) {
    const auto read = log.read(offset, 1U << 16, log.logEndOffset(), /*minOneMessage=*/true);
    if (!read) fuzz::demandTyped(read.error());
  }
  for (const std::int64_t timestamp : {std::int64_t{0}, kNow, std::int64_t{INT64_MAX}}) {
    if (const auto found = log.offsetForTimestamp(timestamp); !found) fuzz::demandTyped(found.error());
  }
  if (const auto found = log.maxTimestampOffset(); !found) fuzz::demandTyped(found.error());
  record::BatchBuilder builder;
  fuzz::demand(builder.append(kNow, std::nullopt, asBytes("v")), "no room for one record");
  const auto batch = builder.close({});
  const std::int64_t end = log.logEndOffset();
  const AppendResult appended = log.appendAsLeader(*batch, {.leaderEpoch = 1 << 30, .nowMillis = kNow});
  if (appended.error) {
    fuzz::demandTyped(appended.error);
    return;
  }
  fuzz::demand(appended.baseOffset == end && log.logEndOffset() == end + 1, "an append got the wrong offset");
}

}  // namespace

void klamm::fuzz::run(BytesView bytes) {
  Input input(bytes);
  const unsigned flags = input.byte();
  std::size_t sizes[std::size(kFiles)];
  for (std::size_t& size : sizes) size = input.uint16();
  sizes[std::size(kFiles) - 1] = bytes.size();
  test::MemoryDisk disk;
  demand(disk.createDirectory(kDirectory).has_value(), "no directory");
  for (std::size_t i = 0; i < std::size(kFiles); ++i) {
    const BytesView content = input.take(sizes[i]);
    const bool isLog = kFiles[i].ends_with(".log");
    if (content.empty() && !isLog) continue;
    const Buffer written = isLog && (flags & 2U) != 0 ? repaired(content) : Buffer::copyOf(content);
    disk.put(std::string(kDirectory) + "/" + std::string(kFiles[i]), written.text());
  }
  auto log = open(disk, flags);
  if (!log) {
    demandTyped(log.error());
    return;
  }
  // After an unclean stop with recovery point 0, recovery has checked every batch.
  const bool isRecovered = (flags & (1U | 4U)) == 0;
  const auto before = walk(**log, isRecovered);
  exercise(**log);
  const std::int64_t end = (*log)->logEndOffset();
  log->reset();

  test::MemoryDisk after(disk);  // killed here
  auto again = open(after, flags & ~1U);
  if (!again) {
    demandTyped(again.error());
    return;
  }
  if (isRecovered) demand((*again)->logEndOffset() == end, "a second recovery gives a different log end offset");
  exercise(**again);
  if (const Status closed = (*again)->close(); !closed) demandTyped(closed.error());
}
