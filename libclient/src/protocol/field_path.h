#pragma once
// Tracks a visitor's position in a message. It is cheap to update and formatted only for errors.

#include <array>
#include <cstddef>
#include <string>

#include "protocol/field.h"

namespace klamm::protocol {

/// Prints as "topics[2].partitions[0].records". The schema parser limits nesting; levels beyond kMaxDepth would be
/// omitted. Threading: one thread.
class FieldPath {
 public:
  static constexpr std::size_t kMaxDepth = 16;
  static constexpr std::size_t kNoIndex = static_cast<std::size_t>(-1);

  void push(const Field& field) noexcept {
    if (depth_ < kMaxDepth) elements_[depth_] = {&field, kNoIndex};
    ++depth_;
  }
  void setIndex(std::size_t index) noexcept {
    if (depth_ <= kMaxDepth) elements_[depth_ - 1].index = index;
  }
  void pop() noexcept { --depth_; }

  /// Returns the path followed by the name of `last`. For an array element, the path ends with the index instead.
  [[nodiscard]] std::string to(const Field& last) const {
    std::string text;
    for (std::size_t i = 0; i < depth_ && i < kMaxDepth; ++i) {
      if (elements_[i].field->name.empty()) continue;
      if (!text.empty()) text += '.';
      text += elements_[i].field->name;
      if (elements_[i].index != kNoIndex) text.append("[").append(std::to_string(elements_[i].index)).append("]");
    }
    if (last.name.empty()) return text;
    if (!text.empty()) text += '.';
    return text.append(last.name);
  }

 private:
  struct Element {
    const Field* field = nullptr;
    std::size_t index = kNoIndex;
  };
  std::array<Element, kMaxDepth> elements_{};
  std::size_t depth_ = 0;
};

}  // namespace klamm::protocol
