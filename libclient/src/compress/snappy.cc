// Snappy. Some clients write a raw stream. Kafka's Java client uses snappy-java's framing:
//
//     82 'S' 'N' 'A' 'P' 'P' 'Y' 00 | version int32 | compatible version int32 | { length int32 | block }...
//
// Each block is a raw snappy stream. Klamm and Java put at most 32 KiB of content in a block.

#include <snappy.h>

#include <algorithm>
#include <array>
#include <cstring>

#include "base/bytes.h"
#include "compress/codecs.h"

namespace klamm::compress::detail {
namespace {

constexpr CompressionType kSnappy = CompressionType::Snappy;
constexpr std::size_t kBlockSize = 32 * 1024;
constexpr std::array<unsigned char, 8> kMagic = {0x82, 'S', 'N', 'A', 'P', 'P', 'Y', 0};
constexpr std::size_t kHeaderSize = kMagic.size() + 8;
/// Snappy expands 3 bytes to at most 64. A block that declares a higher ratio is corrupt.
constexpr std::size_t kHighestRatio = 22;

bool startsWithMagic(BytesView input) noexcept {
  return input.size() >= kHeaderSize && std::memcmp(input.data(), kMagic.data(), kMagic.size()) == 0;
}

const char* chars(BytesView bytes) noexcept { return reinterpret_cast<const char*>(bytes.data()); }

/// Splits the input into raw snappy blocks. Threading: one thread.
class SnappyBlockReader {
 public:
  explicit SnappyBlockReader(BytesView input) noexcept
      : rest_(input), framed_(startsWithMagic(input)), isTruncated_(input.empty()) {}

  /// Returns the next block, or an empty view at the end.
  Result<BytesView> next() {
    if (isTruncated_) return corrupt(kSnappy, "the stream is truncated");
    if (!framed_) return std::exchange(rest_, {});
    while (startsWithMagic(rest_)) rest_ = rest_.subspan(kHeaderSize);  // concatenated streams
    if (rest_.empty()) return BytesView();
    ByteReader reader(rest_);
    const auto length = reader.read<std::int32_t>();
    const auto block = length && *length > 0 ? reader.readBytes(static_cast<std::size_t>(*length)) : std::nullopt;
    if (!block) return corrupt(kSnappy, "the stream is truncated or a block's length is wrong");
    rest_ = rest_.subspan(reader.position());
    return *block;
  }

 private:
  BytesView rest_;
  bool framed_;
  bool isTruncated_;
};

/// Returns a block's declared content size. Fails if the block is too small to hold that much.
Result<std::size_t> contentSize(BytesView block) {
  std::size_t size = 0;
  if (!snappy::GetUncompressedLength(chars(block), block.size(), &size) || size > block.size() * kHighestRatio)
    return corrupt(kSnappy, "a block is damaged");
  return size;
}

/// Threading: one thread.
class SnappyStream final : public DecompressionStream {
 public:
  explicit SnappyStream(BytesView input) noexcept : blocks_(input) {}

  Result<BytesView> next() override {
    if (failed_) return corrupt(kSnappy, "the stream is damaged");
    auto piece = nextPiece();
    failed_ = !piece;
    return piece;
  }

 private:
  Result<BytesView> nextPiece() {
    for (;;) {
      KLAMM_TRY_ASSIGN(const BytesView block, blocks_.next());
      if (block.empty()) return BytesView();
      KLAMM_TRY_ASSIGN(const std::size_t size, contentSize(block));
      piece_.resize(std::max(size, piece_.size()));
      if (!snappy::RawUncompress(chars(block), block.size(), reinterpret_cast<char*>(piece_.data())))
        return corrupt(kSnappy, "a block is damaged");
      if (size != 0) return BytesView(piece_.data(), size);
    }
  }

  SnappyBlockReader blocks_;
  std::vector<std::byte> piece_;
  bool failed_ = false;
};

}  // namespace

Status compressSnappy(BytesView input, std::vector<std::byte>& out) {
  std::byte* to = extend(out, kHeaderSize);
  std::memcpy(to, kMagic.data(), kMagic.size());
  storeBigEndian<std::int32_t>(to + 8, 1);
  storeBigEndian<std::int32_t>(to + 12, 1);
  while (!input.empty()) {
    const BytesView block = input.first(std::min(input.size(), kBlockSize));
    const std::size_t bound = 4 + snappy::MaxCompressedLength(block.size());
    to = extend(out, bound);
    std::size_t written = 0;
    snappy::RawCompress(chars(block), block.size(), reinterpret_cast<char*>(to + 4), &written);
    storeBigEndian(to, static_cast<std::int32_t>(written));
    out.resize(out.size() - bound + 4 + written);
    input = input.subspan(block.size());
  }
  return {};
}

Result<Buffer> decompressSnappy(BytesView input, std::size_t limit) {
  // A first pass adds up the declared sizes, each bounded by its block's length, to size the output.
  std::size_t total = 0;
  for (SnappyBlockReader blocks(input);;) {
    KLAMM_TRY_ASSIGN(const BytesView block, blocks.next());
    if (block.empty()) break;
    KLAMM_TRY_ASSIGN(const std::size_t size, contentSize(block));
    total += size;
    if (total > limit) return overLimit(kSnappy, limit);
  }
  OutputBuffer output(total, total, limit);
  for (SnappyBlockReader blocks(input);;) {
    KLAMM_TRY_ASSIGN(const BytesView block, blocks.next());
    if (block.empty()) break;
    KLAMM_TRY_ASSIGN(const std::size_t size, contentSize(block));
    if (!snappy::RawUncompress(chars(block), block.size(), reinterpret_cast<char*>(output.end())))
      return corrupt(kSnappy, "a block is damaged");
    output.advance(size);
  }
  return std::move(output).finish();
}

std::unique_ptr<DecompressionStream> openSnappy(BytesView input) { return std::make_unique<SnappyStream>(input); }

}  // namespace klamm::compress::detail
