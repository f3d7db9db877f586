#pragma once
// The note that a group keeps in the metadata of its commits, so that it can recognize a new partition or topic later.

#include <klamm/record.h>

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace klamm::client {

/// See docs/formats.md. It is short because all of a commit must fit in one batch. Threading: value type.
struct CommitNote {
  std::int32_t partitions = 0;     ///< of the topic, when the group began to read it
  std::int32_t subscription = -1;  ///< a hash of the member's topics or pattern, or -1 without one
  std::int64_t since = -1;         ///< when the group began with that subscription, in milliseconds since 1970

  /// Returns nothing if the metadata is not a note.
  [[nodiscard]] static std::optional<CommitNote> parse(std::string_view metadata) noexcept;
  [[nodiscard]] std::string toString() const;
};

/// Clears the notes, so that the application gets the metadata that it has committed.
void hideNotes(OffsetMap& committed) noexcept;

}  // namespace klamm::client
