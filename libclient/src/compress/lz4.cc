// lz4 frames as Kafka's Java client writes them: independent blocks of 64 KiB, no checksum of blocks or content.

#include <lz4frame.h>
#include <lz4hc.h>

#include <algorithm>

#include "base/spare_context.h"
#include "compress/codecs.h"

namespace klamm::compress::detail {
namespace {

constexpr CompressionType kLz4 = CompressionType::Lz4;
constexpr std::size_t kUsualLz4Ratio = 8;

struct FreeContext {
  void operator()(LZ4F_dctx* context) const noexcept { LZ4F_freeDecompressionContext(context); }
};
using Lz4Context = std::unique_ptr<LZ4F_dctx, FreeContext>;

Lz4Context newLz4Context() {
  LZ4F_dctx* context = nullptr;
  if (LZ4F_isError(LZ4F_createDecompressionContext(&context, LZ4F_VERSION))) throw std::bad_alloc();
  return Lz4Context(context);
}

/// Kafka's default level selects the fast compressor. All other levels select LZ4 HC.
int lz4Level(int level) noexcept {
  return level == compressionLevels(kLz4).byDefault ? 0 : std::clamp(level, LZ4HC_CLEVEL_MIN, LZ4HC_CLEVEL_MAX);
}

/// Reads concatenated frames with one context. Threading: one thread.
class Lz4Frames {
 public:
  Lz4Frames(LZ4F_dctx* context, BytesView input) noexcept : context_(context), rest_(input) {}

  /// Decompresses into `to` and returns the byte count. If `room` is nonzero, 0 means the end.
  Result<std::size_t> read(std::byte* to, std::size_t room) {
    std::size_t filled = 0;
    while (filled < room && !(rest_.empty() && frameEnded_)) {
      std::size_t written = room - filled;
      std::size_t consumed = rest_.size();
      const std::size_t hint = LZ4F_decompress(context_, to + filled, &written, rest_.data(), &consumed, nullptr);
      if (LZ4F_isError(hint)) return corrupt(kLz4, LZ4F_getErrorName(hint));
      if (written == 0 && consumed == 0) return corrupt(kLz4, "the stream is truncated");
      filled += written;
      rest_ = rest_.subspan(consumed);
      frameEnded_ = hint == 0;
    }
    return filled;
  }
  [[nodiscard]] bool atEnd() const noexcept { return rest_.empty() && frameEnded_; }

 private:
  LZ4F_dctx* context_;
  BytesView rest_;
  bool frameEnded_ = false;
};

}  // namespace

Status compressLz4(int level, BytesView input, std::vector<std::byte>& out) {
  LZ4F_preferences_t preferences = LZ4F_INIT_PREFERENCES;
  preferences.frameInfo.blockSizeID = LZ4F_max64KB;
  preferences.frameInfo.blockMode = LZ4F_blockIndependent;
  preferences.compressionLevel = lz4Level(level);
  const std::size_t bound = LZ4F_compressFrameBound(input.size(), &preferences);
  std::byte* to = extend(out, bound);
  const std::size_t written = LZ4F_compressFrame(to, bound, input.data(), input.size(), &preferences);
  if (LZ4F_isError(written))
    return fail(ErrorCode::UnknownServerError, std::string("lz4: ") + LZ4F_getErrorName(written));
  out.resize(out.size() - bound + written);
  return {};
}

Result<Buffer> decompressLz4(BytesView input, std::size_t limit) {
  // Reuse a context only after success. In lz4 1.9.4, a reset keeps the content size that an unfinished frame declared.
  SpareContexts::Lease<Lz4Context> idle(ContextKind::Lz4Decoder);
  Lz4Context context = *idle ? std::move(*idle) : newLz4Context();
  Lz4Frames frames(context.get(), input);
  auto content =
      drain(kLz4, frames, OutputBuffer(input.size() * kUsualLz4Ratio, input.size() * kUsualLz4Ratio, limit), limit);
  if (content) *idle = std::move(context);
  return content;
}

std::unique_ptr<DecompressionStream> openLz4(BytesView input) {
  return std::make_unique<FrameStream<Lz4Context, Lz4Frames>>(kLz4, newLz4Context(), input);
}

}  // namespace klamm::compress::detail
