#pragma once
// The topic of a record to send.

#include <klamm/detail/cxx20.h>

#include <concepts>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>

namespace [[gnu::visibility("default")]] klamm {

/// A topic's name, usable as a std::string_view. If you initialize it from a variable or a literal, it borrows the
/// text, so send() allocates nothing. In every other case it owns the text: when it is initialized from a temporary
/// string, copied, moved or assigned. Threading: value type.
class TopicName : public std::string_view {
 public:
  TopicName() noexcept = default;
  template <class Text>
    requires(std::convertible_to<const Text&, std::string_view> && !std::is_null_pointer_v<Text>)
  TopicName(const Text& name) noexcept : std::string_view(name) {}  // NOLINT(google-explicit-constructor)
  template <class Temporary>
    requires std::same_as<std::remove_const_t<Temporary>, std::string>
  TopicName(Temporary&& name);  // NOLINT(google-explicit-constructor)
  TopicName(const TopicName& other) : TopicName(std::string(other)) {}
  TopicName& operator=(const TopicName& other);
  ~TopicName() = default;

 private:
  void viewOwnText() noexcept { std::string_view::operator=(text_); }

  std::string text_;
};

// Implementation details follow.

template <class Temporary>
  requires std::same_as<std::remove_const_t<Temporary>, std::string>
TopicName::TopicName(Temporary&& name) : text_(std::forward<Temporary>(name)) {
  viewOwnText();
}

inline TopicName& TopicName::operator=(const TopicName& other) {
  text_.assign(other.begin(), other.end());
  viewOwnText();
  return *this;
}

}  // namespace klamm
