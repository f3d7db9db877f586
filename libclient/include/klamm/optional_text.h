#pragma once
// A key or value that is text or null.

#include <klamm/detail/cxx23.h>

#include <klamm/detail/formatters.h>

#include <concepts>
#include <iosfwd>
#include <optional>
#include <string>
#include <type_traits>
#include <utility>

namespace klamm {

/// A std::optional of a string or string view, for which a null pointer means the same as std::nullopt. A plain
/// std::optional would try to read text from the pointer, and crash. To hash or sort these values, copy them to a
/// std::optional. Threading: value type.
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

  /// Returns the text in quotes, or "null". That is what << and std::format print.
  [[nodiscard]] std::string toString() const { return *this ? '"' + std::string(**this) + '"' : "null"; }
  template <class Traits>
  friend std::basic_ostream<char, Traits>& operator<<(std::basic_ostream<char, Traits>& out, const OptionalText& text) {
    return out << text.toString();
  }
};

/// Lets fmt print it as it prints a std::optional.
template <class Text>
[[nodiscard]] const std::optional<Text>& format_as(const OptionalText<Text>& text) {  // NOLINT(*-identifier-naming)
  return text;
}

// Without these, std::optional's operators would take an OptionalText for a value, and two nulls would differ.
#define KLAMM_COMPARE(op, Left, Right)                                                         \
  template <class A, class B>                                                                  \
  [[nodiscard]] bool operator op(const Left<A>& a, const Right<B>& b) {                        \
    return static_cast<const std::optional<A>&>(a) op static_cast<const std::optional<B>&>(b); \
  }
#define KLAMM_COMPARE_ALL(op)                    \
  KLAMM_COMPARE(op, OptionalText, OptionalText)  \
  KLAMM_COMPARE(op, OptionalText, std::optional) \
  KLAMM_COMPARE(op, std::optional, OptionalText)
KLAMM_COMPARE_ALL(==)
KLAMM_COMPARE_ALL(!=)
KLAMM_COMPARE_ALL(<)
KLAMM_COMPARE_ALL(<=)
KLAMM_COMPARE_ALL(>)
KLAMM_COMPARE_ALL(>=)
#undef KLAMM_COMPARE_ALL
#undef KLAMM_COMPARE

namespace detail {
template <class T>
concept StandardText = std::same_as<typename T::traits_type, std::char_traits<char>>;
}  // namespace detail

/// The key or value of a record to send: an OptionalText for strings and string views, and otherwise a std::optional.
template <class T>
using Nullable = std::conditional_t<detail::StandardText<T>, OptionalText<T>, std::optional<T>>;

}  // namespace klamm

template <class Text, std::same_as<char> Char>
struct std::formatter<klamm::OptionalText<Text>, Char> : klamm::detail::StandardFormatter<Char> {};
