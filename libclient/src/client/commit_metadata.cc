#include "client/commit_metadata.h"

#include <algorithm>

#include "base/format.h"
#include "base/text.h"

namespace klamm::client {
namespace {

/// Removes a prefix and the number after it from the start of `text`.
template <class Number>
bool takeField(std::string_view& text, std::string_view prefix, Number& out) noexcept {
  if (!text.starts_with(prefix)) return false;
  const std::size_t end = std::min(text.find(',', prefix.size()), text.size());
  const std::optional<Number> number = parseDecimal<Number>(text.substr(prefix.size(), end - prefix.size()));
  if (number) out = *number;
  text.remove_prefix(end);
  return number.has_value();
}

}  // namespace

std::optional<CommitNote> CommitNote::parse(std::string_view metadata) noexcept {
  CommitNote note;
  if (!takeField(metadata, "klamm:", note.partitions)) return std::nullopt;
  if (!takeField(metadata, ",", note.subscription) || !takeField(metadata, ",", note.since))
    return CommitNote{.partitions = note.partitions};
  return note;
}

std::string CommitNote::toString() const {
  if (since < 0) return formatted("klamm:{}", partitions);
  return formatted("klamm:{},{},{}", partitions, subscription, since);
}

void hideNotes(OffsetMap& committed) noexcept {
  for (auto& [partition, offset] : committed) {
    if (CommitNote::parse(offset.metadata)) offset.metadata.clear();
  }
}

}  // namespace klamm::client
