#pragma once
// A group id that many records can hold.

#include <memory>
#include <string>
#include <utility>

namespace klamm::broker::coordinator {

/// Copies share their text. An id may have 32 KB, and one event may write a record for each of a group's offsets or
/// members, so construct it once per event. Threading: value type.
class SharedId {
 public:
  SharedId(std::string text) : text_(std::make_shared<const std::string>(std::move(text))) {}
  SharedId(const char* text = "") : SharedId(std::string(text)) {}

  [[nodiscard]] const std::string& text() const noexcept { return *text_; }
  friend bool operator==(const SharedId& a, const SharedId& b) { return a.text() == b.text(); }
  friend auto operator<=>(const SharedId& a, const SharedId& b) { return a.text() <=> b.text(); }

 private:
  std::shared_ptr<const std::string> text_;
};

}  // namespace klamm::broker::coordinator
