#pragma once
// The note that a group keeps in the metadata of its commits, so that it can recognize a new partition later.

#include <klamm/record.h>

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace klamm::client {

/// Returns the metadata to store with an offset: the application's if it has any, and otherwise the note.
[[nodiscard]] std::string commitMetadata(const OffsetAndMetadata& offset, std::optional<std::int32_t> initialCount);

/// Returns the number of partitions in a note, or nothing if the metadata is not a note.
[[nodiscard]] std::optional<std::int32_t> initialCountIn(std::string_view metadata) noexcept;

/// Clears the notes, so that the application gets the metadata that it has committed.
void hideNotes(OffsetMap& committed) noexcept;

}  // namespace klamm::client
