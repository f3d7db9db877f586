#pragma once
// Compression codecs for record batches. Decompression is bounded, so hostile input cannot exhaust memory.

#include <cstddef>
#include <cstdint>
#include <limits>
#include <memory>
#include <optional>
#include <span>
#include <string_view>
#include <vector>

#include "base/buffer.h"
#include "base/result.h"

namespace klamm::compress {

/// Kafka's ids, as in the lowest three bits of a batch's attributes.
enum class CompressionType : std::int8_t { None = 0, Gzip = 1, Snappy = 2, Lz4 = 3, Zstd = 4 };

/// Returns Kafka's name for the codec: none, gzip, snappy, lz4, zstd.
[[nodiscard]] std::string_view compressionName(CompressionType type) noexcept;
[[nodiscard]] std::optional<CompressionType> compressionFromName(std::string_view name) noexcept;
[[nodiscard]] std::optional<CompressionType> compressionFromId(int id) noexcept;

/// The valid range and default of compression.{gzip,lz4,zstd}.level. Snappy has no levels, so all three are 0.
struct CompressionLevels {
  int lowest = 0;
  int highest = 0;
  int byDefault = 0;
};
[[nodiscard]] CompressionLevels compressionLevels(CompressionType type) noexcept;

/// A codec and its level. An absent level selects the default.
struct Compression {
  CompressionType type = CompressionType::None;
  std::optional<int> level = {};
};

/// Appends the compressed form of `input` to `out`, as one stream in the framing that Kafka's Java client writes
/// (gzip member; snappy-java's blocks of 32 KiB; LZ4 frame of independent 64 KiB blocks without checksums; zstd frame).
/// Contexts are kept per thread. Threading: any thread.
[[nodiscard]] Status compress(Compression compression, BytesView input, std::vector<std::byte>& out);

/// Decompresses all of `input`. Fails with CorruptMessage if it is truncated, damaged or has trailing bytes. Fails with
/// MessageTooLarge as soon as the output exceeds `limit`. A size declared in the input is only a hint. Concatenated
/// members or frames are read as one stream. Threading: any thread.
[[nodiscard]] Result<Buffer> decompress(CompressionType type, BytesView input, std::size_t limit);

/// Decompresses in pieces, so the caller need not hold the whole output:
///
///     auto stream = openStream(CompressionType::Zstd, bytes);
///     for (;;) { auto piece = stream->next(); if (!piece || piece->empty()) break; look(*piece); }
///
/// Threading: one thread.
class DecompressionStream {
 public:
  virtual ~DecompressionStream() = default;
  /// Returns the next piece, or an empty view at the end. A piece is at most a few MiB (for snappy, 22 times the block
  /// size) and is valid until the next call. After a CorruptMessage error, every call fails.
  [[nodiscard]] virtual Result<BytesView> next() = 0;
};

/// `input` must outlive the stream.
[[nodiscard]] std::unique_ptr<DecompressionStream> openStream(CompressionType type, BytesView input);

}  // namespace klamm::compress
