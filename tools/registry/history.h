#pragma once
// The records that a registry has read, kept so that it can write them back if the topic loses them.
//
// There are two kinds of records (state.h). Changes are numbered from 1, and all registries read them in the same
// order. So each registry knows a prefix of the same list, and can append the changes that the topic lacks. A
// reservation makes new schemas skip a range of ids. A registry writes one if it may have missed changes, so that no id
// is used twice.

#include <cstddef>
#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/result.h"

namespace klamm::registry {

/// Threading: one thread at a time.
class History {
 public:
  /// Receives each change once and in order, and each reservation that raises the ids.
  using Apply = std::function<Status(std::string_view record)>;

  explicit History(Apply apply) : apply_(std::move(apply)) {}

  /// Takes the topic's next committed record. A failure has no effect. Fails with InconsistentTopicId if the history
  /// has another change with that sequence number.
  [[nodiscard]] Status read(std::string_view record);
  /// Call it before reading the topic from its start again. The history stays.
  void rewind() noexcept { topic_ = {}; }

  /// Returns true if a new registry would learn the whole history from the topic, and no change is missing.
  [[nodiscard]] bool isStored() const noexcept;
  [[nodiscard]] bool hasStoredBeginning() const noexcept { return topic_.changes > 0 || topic_.reservedId > 0; }
  [[nodiscard]] std::int32_t storedReservation() const noexcept { return topic_.reservedId; }
  /// Returns true if the topic has only later changes, and the history does not reach them.
  [[nodiscard]] bool lacksChanges() const noexcept { return topic_.highestSequence > changes_.size(); }
  /// Returns the records that the topic needs. They also reserve the ids up to `reservedId`.
  [[nodiscard]] std::vector<std::string> unstored(std::int32_t reservedId) const;

  [[nodiscard]] bool isEmpty() const noexcept { return changes_.empty() && reservedId_ == 0; }
  [[nodiscard]] std::size_t changeCount() const noexcept { return changes_.size(); }
  [[nodiscard]] bool hasChangeAt(std::size_t index, std::string_view record) const {
    return index < changes_.size() && changes_[index] == record;
  }
  /// Returns the highest id that was ever assigned or reserved.
  [[nodiscard]] std::int32_t highestId() const noexcept { return highestId_; }

 private:
  /// What was read since rewind().
  struct TopicContents {
    std::size_t changes = 0;  ///< from the first one, without a gap
    std::size_t highestSequence = 0;
    std::int32_t reservedId = 0;
  };

  [[nodiscard]] Status readChange(std::size_t sequence, std::string_view record);

  Apply apply_;
  std::vector<std::string> changes_;
  std::int32_t reservedId_ = 0;
  std::int32_t highestId_ = 0;
  TopicContents topic_;
};

}  // namespace klamm::registry
