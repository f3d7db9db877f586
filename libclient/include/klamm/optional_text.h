#pragma once
// A key or value that is text or null.

#include <klamm/detail/cxx20.h>

#include <concepts>
#include <iosfwd>
#include <optional>
#include <string>
#include <type_traits>
#include <utility>

namespace klamm {

/// A std::optional of a string or string view, for which a null pointer means the same as std::nullopt. A plain
/// std::optional would try to read text from the pointer, and crash. Threading: value type.
template <class Text>
class OptionalText : public std::optional<Text> {
  using Base = std::optional<Text>;

 public:
  OptionalText() = default;
  // NOLINTBEGIN(google-explicit-constructor, bugprone-forwarding-reference-overload)
  OptionalText(const char* text) {
    if (text != nullptr) this->emplace(text);
  }
  /// These take any other argument as std::optional does.
  template <class From = Text>
    requires(std::is_class_v<std::remove_reference_t<From>> && std::is_constructible_v<Base, From>)
  explicit(!std::is_convertible_v<From, Base>) OptionalText(From&& from) : Base(std::forward<From>(from)) {}
  // NOLINTEND(google-explicit-constructor, bugprone-forwarding-reference-overload)
  template <class From = Text>
    requires(std::is_class_v<std::remove_reference_t<From>> && std::is_assignable_v<Base&, From>)
  OptionalText& operator=(From&& from) {
    Base::operator=(std::forward<From>(from));
    return *this;
  }

  /// Prints the text in quotes, or null.
  template <class Traits>
  friend std::basic_ostream<char, Traits>& operator<<(std::basic_ostream<char, Traits>& out, const OptionalText& text) {
    return text ? out << '"' << *text << '"' : out << "null";
  }
};

// Without these, std::optional's operators would take an OptionalText for a value, and two nulls would differ.
template <class A, class B>
[[nodiscard]] bool operator==(const OptionalText<A>& a, const std::optional<B>& b) {
  return static_cast<const std::optional<A>&>(a) == b;
}
template <class A, class B>
[[nodiscard]] bool operator==(const OptionalText<A>& a, const OptionalText<B>& b) {
  return a == static_cast<const std::optional<B>&>(b);
}
/// Refused, because GCC 12 cannot order a class derived from std::optional. Copy the text to a std::optional first.
template <class A, class B>
void operator<=>(const OptionalText<A>&, const std::optional<B>&) = delete;

namespace detail {
template <class T>
concept StandardText = std::same_as<typename T::traits_type, std::char_traits<char>>;
}  // namespace detail

/// The key or value of a record to send: an OptionalText for strings and string views, and otherwise a std::optional.
template <class T>
using Nullable = std::conditional_t<detail::StandardText<T>, OptionalText<T>, std::optional<T>>;

}  // namespace klamm
