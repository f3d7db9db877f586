#include "log/recompression.h"

#include <vector>

#include "base/format.h"

namespace klamm::broker::log {

using record::BatchHeader;

std::size_t maxRecompressedInPlace(const record::Compression& target) noexcept {
  constexpr int kHighestFastLevel = 9;  // above it, lz4 and zstd slow down to a few MB/s
  return target.level.value_or(0) > kHighestFastLevel ? 0 : std::size_t{64} << 10;
}

Result<record::RecordBatchView> recompress(const record::RecordBatchView& batch, const record::Compression& target,
                                           std::size_t maxRecordBytes) {
  KLAMM_TRY_ASSIGN(const record::RecordReader records, batch.records(maxRecordBytes));
  if (records.bytes().size() > maxRecordBytes)
    return fail(ErrorCode::MessageTooLarge, formatted("the records are larger than {} bytes", maxRecordBytes));
  std::vector<std::byte> bytes(BatchHeader::kSize);
  KLAMM_TRY(compress::compress(target, records.bytes(), bytes));
  bytes.shrink_to_fit();  // the codec has made room for the worst case
  BatchHeader header = batch.header();
  header.attributes =
      static_cast<std::int16_t>((header.attributes & ~BatchHeader::kCompressionMask) | static_cast<int>(target.type));
  header.batchLength = static_cast<std::int32_t>(bytes.size() - BatchHeader::kLogOverhead);
  header.store(bytes.data());
  record::updateCrc(bytes);
  return record::RecordBatchView::parse(Buffer::adopt(std::move(bytes)));
}

}  // namespace klamm::broker::log
