// One batch: | attributes byte | compress it ourselves? byte | count byte | records, or a codec's stream |
// If the second byte is odd, we compress the payload first. If it is even, the decompressor gets the raw payload.

#include "compress/codec.h"
#include "fuzz/targets/batches.h"

void klamm::fuzz::run(BytesView bytes) {
  Input input(bytes);
  record::BatchHeader header;
  header.attributes = input.byte();
  const bool compresses = (input.byte() & 1U) != 0;
  header.count = input.byte();
  header.lastOffsetDelta = header.count - 1;
  header.baseTimestamp = 1'700'000'000'000;
  header.maxTimestamp = 1'700'000'000'000;
  const BytesView content = input.rest();

  std::vector<std::byte> batch(record::BatchHeader::kSize);
  const auto codec = compress::compressionFromId(header.compressionId());
  if (compresses && codec && *codec != compress::CompressionType::None) {
    demand(compress::compress({*codec, {}}, content, batch).has_value(), "compression failed");
  } else {
    batch.insert(batch.end(), content.begin(), content.end());
  }
  header.batchLength = static_cast<std::int32_t>(batch.size() - record::BatchHeader::kLogOverhead);
  header.store(batch.data());
  record::updateCrc(batch);
  checkBatches(Buffer::adopt(std::move(batch)));
}
