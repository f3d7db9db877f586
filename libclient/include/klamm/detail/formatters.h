#pragma once
// Lets fmt and std::format print an Error or a TopicPartition, without including either library. Format
// specifications work as for a string.

#include <klamm/detail/export.h>

#include <chrono>  // declares std::formatter, if the standard library has it
#include <concepts>
#include <string>
#include <string_view>

namespace klamm {

class KLAMM_EXPORT Error;
struct TopicPartition;

namespace detail {
template <class T>
concept Formattable = std::same_as<T, Error> || std::same_as<T, TopicPartition>;
}  // namespace detail

/// Returns the text to print. fmt 10 and later find this function by its name.
template <detail::Formattable T>
[[nodiscard]] std::string format_as(const T& value) {  // NOLINT(readability-identifier-naming)
  if constexpr (std::same_as<T, Error>)
    return value ? value.message() : "no error";
  else
    return value.toString();
}

namespace detail {
/// Passes a value's text to a library's formatter for strings. Threading: as that formatter.
template <class StringFormatter>
struct TextFormatter : StringFormatter {
  template <class T, class Context>
  auto format(const T& value, Context& context) const {
    return StringFormatter::format(format_as(value), context);
  }
};
}  // namespace detail
}  // namespace klamm

// `Char` is a parameter so that the base class need not be defined until a program formats something.

#if __has_include(<format>)
template <klamm::detail::Formattable T, std::same_as<char> Char>
struct std::formatter<T, Char> : klamm::detail::TextFormatter<std::formatter<std::string_view, Char>> {};
#endif

// fmt 9 uses format_as() only for enums.
#if defined(FMT_VERSION) && FMT_VERSION < 100000
template <klamm::detail::Formattable T, std::same_as<char> Char>
struct fmt::formatter<T, Char> : klamm::detail::TextFormatter<fmt::formatter<fmt::string_view, Char>> {};
#endif
