#include "base/uuid.h"

#include "base/bytes.h"
#include "base/encoding.h"

namespace klamm {
namespace {

constexpr std::size_t kTextLength = 22;
/// Kafka reserves 0 (none), 1 (the metadata topic) and other ids with a zero upper half and a small lower half.
constexpr std::uint64_t kReservedLow = 100;

}  // namespace

Uuid Uuid::random(Random& random) {
  for (;;) {
    Uuid id{random.next(), random.next()};
    id.high = (id.high & 0xFFFFFFFFFFFF0FFFULL) | 0x4000;
    id.low = (id.low & 0x3FFFFFFFFFFFFFFFULL) | 0x8000000000000000ULL;
    const bool reserved = id.high == 0 && id.low <= kReservedLow;
    if (!reserved && id.toString().front() != '-') return id;
  }
}

std::string Uuid::toString() const {
  std::array<std::byte, 16> bytes{};
  storeBigEndian(bytes.data(), high);
  storeBigEndian(bytes.data() + 8, low);
  return toBase64Url(asText(bytes));
}

Result<Uuid> Uuid::parse(std::string_view text) {
  if (text.size() != kTextLength)
    return fail(ErrorCode::IllegalArgument, "'" + std::string(text) + "' is not a 22-character id");
  const auto bytes = fromBase64Url(text);
  if (!bytes) return fail(ErrorCode::IllegalArgument, "'" + std::string(text) + "' is not URL-safe base64");
  const std::byte* first = asBytes(*bytes).data();
  return Uuid{loadBigEndian<std::uint64_t>(first), loadBigEndian<std::uint64_t>(first + 8)};
}

}  // namespace klamm
