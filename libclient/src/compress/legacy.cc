#include "compress/legacy.h"

#include <zlib.h>

#include <bit>
#include <utility>
#include <vector>

namespace klamm::compress {
namespace {

/// Returns XXH32 with seed 0, for less than 16 bytes. liblz4 does not export its own.
std::uint32_t shortXxh32(BytesView bytes) noexcept {
  constexpr std::uint32_t kPrimes[] = {0x9E3779B1, 0x85EBCA77, 0xC2B2AE3D, 0x27D4EB2F, 0x165667B1};
  std::uint32_t hash = kPrimes[4] + static_cast<std::uint32_t>(bytes.size());
  for (; bytes.size() >= 4; bytes = bytes.subspan(4)) {
    std::uint32_t word = 0;
    for (std::size_t i = 0; i < 4; ++i) word |= std::to_integer<std::uint32_t>(bytes[i]) << (8 * i);
    hash = std::rotl(hash + word * kPrimes[2], 17) * kPrimes[3];
  }
  for (const std::byte byte : bytes)
    hash = std::rotl(hash + std::to_integer<std::uint32_t>(byte) * kPrimes[4], 11) * kPrimes[0];
  hash = (hash ^ (hash >> 15)) * kPrimes[1];
  hash = (hash ^ (hash >> 13)) * kPrimes[2];
  return hash ^ (hash >> 16);
}

}  // namespace

std::uint32_t ieeeCrc32(BytesView bytes) noexcept {
  return static_cast<std::uint32_t>(
      ::crc32(0, reinterpret_cast<const Bytef*>(bytes.data()), static_cast<uInt>(bytes.size())));
}

/// The header is: magic int32 | flags | block size | content size int64, if flag 8 is set | checksum.
Buffer withLz4HeaderChecksum(BytesView frame) {
  constexpr std::size_t kFlagsAt = 4;
  std::vector<std::byte> copy(frame.begin(), frame.end());
  const bool hasContentSize = frame.size() > kFlagsAt && (std::to_integer<int>(frame[kFlagsAt]) & 8) != 0;
  const std::size_t hashed = hasContentSize ? 10 : 2;
  if (frame.size() > kFlagsAt + hashed)
    copy[kFlagsAt + hashed] = static_cast<std::byte>((shortXxh32(frame.subspan(kFlagsAt, hashed)) >> 8) & 0xFF);
  return Buffer::adopt(std::move(copy));
}

}  // namespace klamm::compress
