// gzip. One-shot operations use libdeflate if the build has it, because it is twice as fast. All else uses zlib.

#include <zlib.h>
#ifdef KLAMM_HAS_LIBDEFLATE
#include <libdeflate.h>
#endif

#include <algorithm>
#include <cstring>

#include "base/spare_context.h"
#include "compress/codecs.h"

namespace klamm::compress::detail {
namespace {

constexpr CompressionType kGzip = CompressionType::Gzip;
/// With libdeflate, level 1 needs about half the CPU of level 4, and its output is 3 to 7% larger.
constexpr int kDefaultLevel = 1;
/// Deflate can reach 1032:1. Beyond this typical ratio, the buffer grows in steps.
constexpr std::size_t kUsualGzipRatio = 12;
constexpr std::size_t kTrailerSize = 8;   // CRC-32, length modulo 2^32, both little-endian
constexpr int kGzipWindowBits = 15 + 16;  // for zlib: the largest window, in the gzip format only

/// Returns the size that the last member declares. It is only a hint.
std::size_t claimedSize(BytesView input) noexcept {
  if (input.size() < kTrailerSize) return 0;
  const auto* at = reinterpret_cast<const unsigned char*>(input.data() + input.size() - 4);
  return static_cast<std::size_t>(at[0]) | static_cast<std::size_t>(at[1]) << 8 |
         static_cast<std::size_t>(at[2]) << 16 | static_cast<std::size_t>(at[3]) << 24;
}

/// Inflates concatenated gzip members. Threading: one thread.
class GzipStream final : public DecompressionStream {
 public:
  explicit GzipStream(BytesView input) noexcept : input_(input) {}
  ~GzipStream() override {
    if (open_) inflateEnd(&zlib_);
  }
  GzipStream(const GzipStream&) = delete;
  GzipStream& operator=(const GzipStream&) = delete;

  Result<BytesView> next() override {
    if (failed_) return corrupt(kGzip, "the stream is damaged");
    if (!open_) {
      if (inflateInit2(&zlib_, kGzipWindowBits) != Z_OK) throw std::bad_alloc();
      open_ = true;
      piece_.resize(kPieceSize);
      feed();
    }
    zlib_.next_out = reinterpret_cast<Bytef*>(piece_.data());
    zlib_.avail_out = static_cast<uInt>(piece_.size());
    while (zlib_.avail_out == piece_.size()) {  // until there is some output
      if (memberEnded_) {
        if (zlib_.avail_in == 0 && !feed()) break;
        inflateReset(&zlib_);
        memberEnded_ = false;
      }
      const int code = inflate(&zlib_, Z_NO_FLUSH);
      if (code == Z_STREAM_END) {
        memberEnded_ = true;
      } else if ((code != Z_OK && code != Z_BUF_ERROR) || (zlib_.avail_in == 0 && zlib_.avail_out != 0 && !feed())) {
        failed_ = true;
        return corrupt(kGzip,
                       code == Z_OK || code == Z_BUF_ERROR ? "the stream is truncated" : "the stream is damaged");
      }
    }
    return BytesView(piece_.data(), piece_.size() - zlib_.avail_out);
  }

 private:
  /// Feeds zlib the next chunk of input, since its counters are 32 bits wide. Returns false if none is left.
  bool feed() noexcept {
    if (zlib_.avail_in != 0) return true;
    if (input_.empty()) return false;
    const std::size_t length = std::min<std::size_t>(input_.size(), 1U << 30);
    zlib_.next_in = reinterpret_cast<Bytef*>(const_cast<std::byte*>(input_.data()));  // zlib only reads it
    zlib_.avail_in = static_cast<uInt>(length);
    input_ = input_.subspan(length);
    return true;
  }

  BytesView input_;
  z_stream zlib_ = {};
  std::vector<std::byte> piece_;
  bool open_ = false;
  bool memberEnded_ = false;
  bool failed_ = false;
};

}  // namespace

std::unique_ptr<DecompressionStream> openGzip(BytesView input) { return std::make_unique<GzipStream>(input); }

#ifdef KLAMM_HAS_LIBDEFLATE

namespace {

struct FreeDeflater {
  void operator()(libdeflate_compressor* compressor) const noexcept { libdeflate_free_compressor(compressor); }
};
struct FreeInflater {
  void operator()(libdeflate_decompressor* decompressor) const noexcept { libdeflate_free_decompressor(decompressor); }
};

struct Compressor {
  std::unique_ptr<libdeflate_compressor, FreeDeflater> state;
  int level = 0;

  libdeflate_compressor* forLevel(int wanted) {
    if (state == nullptr || level != wanted) state.reset(libdeflate_alloc_compressor(wanted));
    if (state == nullptr) throw std::bad_alloc();
    level = wanted;
    return state.get();
  }
};

/// Verifies a member's optional header checksum (RFC 1952), as zlib and Java do. libdeflate skips it.
bool isHeaderIntact(BytesView member) noexcept {
  constexpr unsigned kHasChecksum = 2, kHasExtra = 4, kHasName = 8, kHasComment = 16;
  const auto byteAt = [&](std::size_t at) { return at < member.size() ? std::to_integer<unsigned>(member[at]) : 0U; };
  const auto shortAt = [&](std::size_t at) { return byteAt(at) | byteAt(at + 1) << 8; };
  const unsigned flags = byteAt(3);
  if ((flags & kHasChecksum) == 0) return true;
  std::size_t end = 10;
  if ((flags & kHasExtra) != 0) end += 2 + shortAt(end);
  for (const unsigned text : {kHasName, kHasComment}) {
    if ((flags & text) == 0) continue;
    while (byteAt(end) != 0) ++end;
    ++end;  // the zero that ends the text
  }
  return end + 2 <= member.size() && (libdeflate_crc32(0, member.data(), end) & 0xFFFF) == shortAt(end);
}

}  // namespace

Status compressGzip(int level, BytesView input, std::vector<std::byte>& out) {
  SpareContexts::Lease<Compressor> spare(ContextKind::GzipEncoder);
  libdeflate_compressor* compressor = spare->forLevel(level < 0 ? kDefaultLevel : std::clamp(level, 1, 12));
  const std::size_t bound = libdeflate_gzip_compress_bound(compressor, input.size());
  std::byte* to = extend(out, bound);
  const std::size_t written = libdeflate_gzip_compress(compressor, input.data(), input.size(), to, bound);
  out.resize(out.size() - bound + written);
  return {};
}

Result<Buffer> decompressGzip(BytesView input, std::size_t limit) {
  SpareContexts::Lease<std::unique_ptr<libdeflate_decompressor, FreeInflater>> spare(ContextKind::GzipDecoder);
  if (*spare == nullptr) spare->reset(libdeflate_alloc_decompressor());
  libdeflate_decompressor* decompressor = spare->get();
  if (decompressor == nullptr) throw std::bad_alloc();
  OutputBuffer output(claimedSize(input), input.size() * kUsualGzipRatio, limit);
  if (input.empty()) return corrupt(kGzip, "the stream is truncated");
  while (!input.empty()) {
    std::size_t read = 0;
    std::size_t written = 0;
    const libdeflate_result result = libdeflate_gzip_decompress_ex(decompressor, input.data(), input.size(),
                                                                   output.end(), output.room(), &read, &written);
    if (result == LIBDEFLATE_INSUFFICIENT_SPACE) {
      if (!output.grow()) return overLimit(kGzip, limit);
      continue;  // retry this member with the larger buffer
    }
    if (result != LIBDEFLATE_SUCCESS || !isHeaderIntact(input))
      return corrupt(kGzip, "the stream is damaged or truncated");
    output.advance(written);
    input = input.subspan(read);
  }
  return std::move(output).finish();
}

#else

namespace {

/// zlib's state points back to the z_stream, so this cannot move.
struct Compressor {
  explicit Compressor(int wanted) : level(wanted) {
    constexpr int kMemoryLevel = 8;  // zlib's default
    if (deflateInit2(&zlib, level, Z_DEFLATED, kGzipWindowBits, kMemoryLevel, Z_DEFAULT_STRATEGY) != Z_OK)
      throw std::bad_alloc();
  }
  ~Compressor() { deflateEnd(&zlib); }
  Compressor(const Compressor&) = delete;
  Compressor& operator=(const Compressor&) = delete;

  z_stream zlib = {};
  int level;
};

}  // namespace

Status compressGzip(int level, BytesView input, std::vector<std::byte>& out) {
  // zlib's counters are 32 bits wide, and a batch cannot be longer anyway.
  constexpr std::size_t kMaxInput = std::numeric_limits<std::int32_t>::max();
  if (input.size() > kMaxInput) return overLimit(kGzip, kMaxInput);
  level = level < 0 ? kDefaultLevel : std::clamp(level, 1, Z_BEST_COMPRESSION);
  SpareContexts::Lease<std::unique_ptr<Compressor>> spare(ContextKind::GzipEncoder);
  if (*spare == nullptr || (*spare)->level != level) *spare = std::make_unique<Compressor>(level);
  z_stream& zlib = (*spare)->zlib;
  deflateReset(&zlib);
  zlib.next_in = reinterpret_cast<Bytef*>(const_cast<std::byte*>(input.data()));  // zlib only reads it
  zlib.avail_in = static_cast<uInt>(input.size());
  zlib.avail_out = static_cast<uInt>(deflateBound(&zlib, zlib.avail_in));
  zlib.next_out = reinterpret_cast<Bytef*>(extend(out, zlib.avail_out));
  const int code = deflate(&zlib, Z_FINISH);
  out.resize(out.size() - zlib.avail_out);
  if (code != Z_STREAM_END) return corrupt(kGzip, "zlib cannot compress the data");
  return {};
}

Result<Buffer> decompressGzip(BytesView input, std::size_t limit) {
  OutputBuffer output(claimedSize(input), input.size() * kUsualGzipRatio, limit);
  GzipStream stream(input);
  for (;;) {
    KLAMM_TRY_ASSIGN(const BytesView piece, stream.next());
    if (piece.empty()) return std::move(output).finish();
    while (output.room() < piece.size()) {
      if (!output.grow()) return overLimit(kGzip, limit);
    }
    std::memcpy(output.end(), piece.data(), piece.size());
    output.advance(piece.size());
  }
}

#endif

}  // namespace klamm::compress::detail
