#include "client/commit_metadata.h"

#include <fmt/format.h>

#include <algorithm>

#include "base/text.h"

namespace klamm::client {
namespace {

/// Removes a name and its number from the start of `text`.
template <class Number>
bool takeField(std::string_view& text, std::string_view name, Number& out) noexcept {
  if (!text.starts_with(name)) return false;
  const std::size_t end = std::min(text.find(',', name.size()), text.size());
  const std::optional<Number> number = parseDecimal<Number>(text.substr(name.size(), end - name.size()));
  if (number) out = *number;
  text.remove_prefix(end);
  return number.has_value();
}

}  // namespace

std::optional<CommitNote> CommitNote::parse(std::string_view metadata) noexcept {
  CommitNote note;
  if (!takeField(metadata, "klamm:partitions=", note.partitions)) return std::nullopt;
  if (!takeField(metadata, ",subscription=", note.subscription) || !takeField(metadata, ",since=", note.since))
    return CommitNote{.partitions = note.partitions};
  return note;
}

std::string CommitNote::toString() const {
  if (since < 0) return fmt::format("klamm:partitions={}", partitions);
  return fmt::format("klamm:partitions={},subscription={},since={}", partitions, subscription, since);
}

void hideNotes(OffsetMap& committed) noexcept {
  for (auto& [partition, offset] : committed) {
    if (CommitNote::parse(offset.metadata)) offset.metadata.clear();
  }
}

}  // namespace klamm::client
