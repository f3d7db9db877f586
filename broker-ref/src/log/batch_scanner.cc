#include "log/batch_scanner.h"

#include <algorithm>

#include "base/format.h"
#include "record/message_set.h"

namespace klamm::broker::log {

using record::BatchHeader;

namespace {
constexpr std::size_t kHeaderWindow = 4096;
constexpr std::size_t kBatchWindow = 1U << 20;
}  // namespace

BatchScanner::BatchScanner(const File& file, std::uint64_t position, std::uint64_t end, Mode mode,
                           std::size_t windowBytes) noexcept
    : file_(&file), position_(position), end_(end), mode_(mode), windowBytes_(windowBytes) {
  if (windowBytes == 0) windowBytes_ = mode == kHeadersOnly ? kHeaderWindow : kBatchWindow;
}

Result<BytesView> BatchScanner::window(std::uint64_t position, std::size_t atLeast) {
  if (position < bufferStart_ || position + atLeast > bufferStart_ + buffered_) {
    const std::size_t wanted =
        static_cast<std::size_t>(std::min<std::uint64_t>(end_ - position, std::max(windowBytes_, atLeast)));
    if (buffer_.size() < wanted) buffer_.resize(wanted);
    KLAMM_TRY_ASSIGN(buffered_, file_->readAt(position, std::span(buffer_).first(wanted)));
    bufferStart_ = position;
  }
  const std::size_t skip = static_cast<std::size_t>(position - bufferStart_);
  return BytesView(buffer_).first(buffered_).subspan(skip);
}

Result<std::optional<BatchScanner::ScannedBatch>> BatchScanner::next() {
  batch_ = {};
  if (position_ >= end_ || end_ - position_ < BatchHeader::kSize) return std::nullopt;
  KLAMM_TRY_ASSIGN(BytesView head, window(position_, BatchHeader::kSize));
  if (head.size() < BatchHeader::kSize) return std::nullopt;
  auto header = BatchHeader::parse(head);
  if (!header)
    return fail(ErrorCode::CorruptMessage, formatted("at position {}: {}", position_, header.error().context()));
  if (header->baseOffset < 0 || header->baseOffset > kMaxOffset)  // no checksum covers this field
    return fail(ErrorCode::CorruptMessage,
                formatted("at position {}: invalid offset {}", position_, header->baseOffset));
  const std::size_t size = header->sizeInBytes();
  if (size > end_ - position_) return std::nullopt;
  if (mode_ == kWholeBatches) {
    KLAMM_TRY_ASSIGN(const BytesView whole, window(position_, size));
    if (whole.size() < size) return std::nullopt;
    batch_ = whole.first(size);
    storedCrc_ = header->crc;
  }
  const ScannedBatch found{.header = *header, .position = position_};
  position_ += size;
  return found;
}

bool BatchScanner::crcMatches() const noexcept { return !batch_.empty() && record::computeCrc(batch_) == storedCrc_; }

namespace {

/// Returns true if a batch with a valid CRC starts at `position` and is followed by another header or the end of the
/// file. Record data may resemble one batch, but rarely two.
Result<bool> isBatchAt(const File& file, std::uint64_t position, std::uint64_t end) {
  BatchScanner scanner(file, position, end, BatchScanner::kWholeBatches);
  const auto found = scanner.next();
  if (!found && found.error().code() != ErrorCode::CorruptMessage) return fail(found.error());
  if (!found || !*found || !scanner.crcMatches()) return false;
  const std::uint64_t after = position + (*found)->header.sizeInBytes();
  if (end - after < BatchHeader::kSize) return true;
  const auto next = BatchScanner(file, after, end, BatchScanner::kHeadersOnly).next();
  if (!next && next.error().code() != ErrorCode::CorruptMessage) return fail(next.error());
  return next.has_value();
}

}  // namespace

Result<bool> hasBatchAfter(const File& file, std::uint64_t from, std::uint64_t end, std::int64_t minOffset) {
  constexpr std::int64_t kMaxOffsets = std::int64_t{1} << 31;
  constexpr std::uint64_t kMaxCheckedBytes = 256U << 20;  // more than this suggests crafted data, so be conservative
  std::vector<std::byte> buffer(std::min<std::uint64_t>(kBatchWindow, end - from));
  std::uint64_t checked = 0;
  for (std::uint64_t start = from + 1; start + BatchHeader::kSize <= end;) {
    const auto wanted = static_cast<std::size_t>(std::min<std::uint64_t>(buffer.size(), end - start));
    KLAMM_TRY_ASSIGN(const std::size_t got, file.readAt(start, std::span(buffer).first(wanted)));
    if (got < BatchHeader::kSize) return false;
    const std::size_t positions = got - BatchHeader::kSize + 1;
    for (std::size_t i = 0; i < positions; ++i) {
      constexpr std::size_t kMagicAt = 16;
      if (buffer[i + kMagicAt] != std::byte{BatchHeader::kMagic}) continue;
      const auto header = BatchHeader::parse(BytesView(buffer).subspan(i, BatchHeader::kSize));
      if (!header || header->sizeInBytes() > end - start - i || header->lastOffsetDelta < 0) continue;
      if (header->baseOffset < minOffset || header->baseOffset - minOffset >= kMaxOffsets) continue;
      KLAMM_TRY_ASSIGN(const bool isBatch, isBatchAt(file, start + i, end));
      checked += header->sizeInBytes();
      if (isBatch || checked > kMaxCheckedBytes) return true;
    }
    start += positions;
  }
  return false;
}

Result<bool> isOldMessageAt(const File& file, std::uint64_t position, std::uint64_t end) {
  std::vector<std::byte> bytes(std::min<std::uint64_t>(BatchHeader::kSize, end - position));
  KLAMM_TRY(file.readAt(position, bytes));
  if (!record::startsWithMessage(bytes)) return false;
  const std::uint64_t size = BatchHeader::kLogOverhead + std::uint64_t{loadBigEndian<std::uint32_t>(bytes.data() + 8)};
  if (size > end - position) return false;
  bytes.resize(size);
  KLAMM_TRY(file.readAt(position, bytes));
  return record::readMessage(bytes, /*checkCrc=*/true).value_or(std::nullopt).has_value();
}

}  // namespace klamm::broker::log
