#include "client/commit_metadata.h"

#include "base/text.h"

namespace klamm::client {
namespace {

/// See docs/formats.md.
constexpr std::string_view kNotePrefix = "klamm:partitions=";

}  // namespace

std::string commitMetadata(const OffsetAndMetadata& offset, std::optional<std::int32_t> initialCount) {
  if (!offset.metadata.empty() || !initialCount) return offset.metadata;
  return std::string(kNotePrefix) + std::to_string(*initialCount);
}

std::optional<std::int32_t> initialCountIn(std::string_view metadata) noexcept {
  if (!metadata.starts_with(kNotePrefix)) return std::nullopt;
  return parseDecimal<std::int32_t>(metadata.substr(kNotePrefix.size()));
}

void hideNotes(OffsetMap& committed) noexcept {
  for (auto& [partition, offset] : committed) {
    if (initialCountIn(offset.metadata)) offset.metadata.clear();
  }
}

}  // namespace klamm::client
