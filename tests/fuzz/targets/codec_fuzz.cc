// Input: | codec byte | a compressed stream |. One-shot and streaming decompression must agree, and our compression
// must round-trip.

#include "compress/codec.h"
#include "fuzz/targets/fuzz.h"

namespace {

using namespace klamm;            // NOLINT(google-build-using-namespace)
using namespace klamm::compress;  // NOLINT(google-build-using-namespace)

constexpr std::size_t kLimit = std::size_t{1} << 20;

void checkStream(CompressionType codec, BytesView compressed) {
  const auto whole = decompress(codec, compressed, kLimit);
  if (!whole) fuzz::demandTyped(whole.error());
  if (whole) fuzz::demand(whole->size() <= kLimit, "the decompressed size exceeds the limit");
  const auto stream = openStream(codec, compressed);
  std::size_t seen = 0;
  while (seen <= kLimit) {
    const auto piece = stream->next();
    if (!piece) {
      fuzz::demandTyped(piece.error());
      fuzz::demand(!whole, "streaming decompression fails, but one-shot decompression succeeds");
      return;
    }
    if (piece->empty()) break;
    if (whole) {
      fuzz::demand(
          seen + piece->size() <= whole->size() && std::equal(piece->begin(), piece->end(), whole->data() + seen),
          "streaming and one-shot decompression give different bytes");
    }
    seen += piece->size();
  }
  fuzz::demand(whole ? seen == whole->size() : seen > kLimit,
               "streaming and one-shot decompression disagree on the size");
}

}  // namespace

void klamm::fuzz::run(BytesView bytes) {
  Input input(bytes);
  const auto codec = compressionFromId(input.byte() % 5);
  const BytesView content = input.rest();
  checkStream(*codec, content);
  std::vector<std::byte> compressed;
  demand(compress::compress({*codec, {}}, content, compressed).has_value(), "compression failed");
  const auto back = decompress(*codec, compressed, content.size());
  demand(back && std::equal(back->view().begin(), back->view().end(), content.begin(), content.end()),
         "compression does not round-trip");
}
