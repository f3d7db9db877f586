#pragma once
// The interface between codec.cc and the individual codecs. Private to this directory.

#include "base/check.h"
#include "compress/codec.h"

namespace klamm::compress::detail {

/// The piece size for streams, and the size up to which one-shot decompression grows fourfold.
inline constexpr std::size_t kPieceSize = 64 * 1024;

[[nodiscard]] inline std::unexpected<Error> corrupt(CompressionType type, std::string_view problem) {
  return fail(ErrorCode::CorruptMessage, std::string(compressionName(type)).append(": ").append(problem));
}
[[nodiscard]] inline std::unexpected<Error> overLimit(CompressionType type, std::size_t limit) {
  return fail(ErrorCode::MessageTooLarge, std::string(compressionName(type))
                                              .append(": the content is larger than ")
                                              .append(std::to_string(limit))
                                              .append(" bytes"));
}

/// An output buffer that doubles up to a limit. It treats a declared size only as a hint. Threading: one thread.
class OutputBuffer {
 public:
  /// `hint` is the declared size. It is capped at `plausible`, the output size at a typical compression ratio.
  OutputBuffer(std::size_t hint, std::size_t plausible, std::size_t limit);

  [[nodiscard]] std::byte* end() noexcept { return memory_.get() + size_; }
  [[nodiscard]] std::size_t room() const noexcept { return capacity_ - size_; }
  void advance(std::size_t bytes) noexcept {
    KLAMM_CHECK(bytes <= room());
    size_ += bytes;
  }
  [[nodiscard]] std::size_t size() const noexcept { return size_; }
  /// Makes room for at least one byte. Returns false if the limit is reached.
  [[nodiscard]] bool grow();
  [[nodiscard]] Buffer finish() &&;

 private:
  std::shared_ptr<std::byte[]> memory_;
  std::size_t capacity_;
  std::size_t size_ = 0;
  std::size_t limit_;
};

/// Reads `frames` to the end. `read(to, room)` must fill the buffer unless the input ends, which `atEnd()` reports.
template <class Frames>
Result<Buffer> drain(CompressionType type, Frames& frames, OutputBuffer output, std::size_t limit) {
  for (;;) {
    KLAMM_TRY_ASSIGN(const std::size_t filled, frames.read(output.end(), output.room()));
    output.advance(filled);
    if (frames.atEnd()) break;
    std::byte beyond{};  // probe before growing: often only the frame's end marker remains
    KLAMM_TRY_ASSIGN(const std::size_t more, frames.read(&beyond, 1));
    if (more == 0) break;
    if (!output.grow()) return overLimit(type, limit);
    *output.end() = beyond;
    output.advance(1);
  }
  return std::move(output).finish();
}

/// Adapts `Frames` to a DecompressionStream with its own `Context`. Threading: one thread.
template <class Context, class Frames>
class FrameStream final : public DecompressionStream {
 public:
  FrameStream(CompressionType type, Context context, BytesView input)
      : type_(type), context_(std::move(context)), frames_(context_.get(), input) {}

  Result<BytesView> next() override {
    if (failed_) return corrupt(type_, "the stream is damaged");
    piece_.resize(kPieceSize);
    const auto filled = frames_.read(piece_.data(), piece_.size());
    failed_ = !filled;
    if (!filled) return std::unexpected<Error>(filled.error());
    return BytesView(piece_.data(), *filled);
  }

 private:
  CompressionType type_;
  Context context_;
  Frames frames_;
  std::vector<std::byte> piece_;
  bool failed_ = false;
};

/// Extends `out` by `bytes` and returns the start of the new space.
[[nodiscard]] inline std::byte* extend(std::vector<std::byte>& out, std::size_t bytes) {
  const std::size_t at = out.size();
  out.resize(at + bytes);
  return out.data() + at;
}

Status compressGzip(int level, BytesView input, std::vector<std::byte>& out);
Status compressSnappy(BytesView input, std::vector<std::byte>& out);
Status compressLz4(int level, BytesView input, std::vector<std::byte>& out);
Status compressZstd(int level, BytesView input, std::vector<std::byte>& out);

Result<Buffer> decompressGzip(BytesView input, std::size_t limit);
Result<Buffer> decompressSnappy(BytesView input, std::size_t limit);
Result<Buffer> decompressLz4(BytesView input, std::size_t limit);
Result<Buffer> decompressZstd(BytesView input, std::size_t limit);

std::unique_ptr<DecompressionStream> openGzip(BytesView input);
std::unique_ptr<DecompressionStream> openSnappy(BytesView input);
std::unique_ptr<DecompressionStream> openLz4(BytesView input);
std::unique_ptr<DecompressionStream> openZstd(BytesView input);

}  // namespace klamm::compress::detail
