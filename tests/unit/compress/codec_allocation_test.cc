#include <gtest/gtest.h>

#include <cstddef>
#include <string>
#include <vector>

#include "compress/codec.h"
#include "support/process/allocations.h"

namespace klamm::compress {
namespace {

TEST(CodecMemory, ASmallBatchGetsABufferInProportionToItsContent) {
  const std::string text(3000, 'x');
  for (const CompressionType type :
       {CompressionType::Gzip, CompressionType::Snappy, CompressionType::Lz4, CompressionType::Zstd}) {
    std::vector<std::byte> compressed;
    ASSERT_TRUE(compress({type, {}}, asBytes(text), compressed));
    ASSERT_TRUE(decompress(type, compressed, text.size()));  // creates the codec's context
    const test::MemoryWatch memory;
    const Result<Buffer> content = decompress(type, compressed, 1'000'000);
    ASSERT_TRUE(content);
    EXPECT_LT(memory.held(), 4 * text.size()) << compressionName(type);
  }
}

}  // namespace
}  // namespace klamm::compress
