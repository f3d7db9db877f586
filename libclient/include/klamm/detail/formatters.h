#pragma once
// Lets fmt and std::format print the public value types, without including either library. Format specifications work
// as for a string. Containers of these types, such as OffsetMap and HeaderList, print as any other range does.

#include <klamm/detail/export.h>

#include <chrono>  // declares std::formatter
#include <concepts>
#include <cstdint>
#include <string>
#include <string_view>

namespace klamm {

enum class KLAMM_EXPORT ErrorCode : std::int16_t;
class KLAMM_EXPORT Error;
struct Header;
struct Node;
struct OffsetAndMetadata;
struct OffsetAndTimestamp;
struct PartitionInfo;
struct RecordMetadata;
struct TopicPartition;

namespace detail {

[[nodiscard]] KLAMM_EXPORT std::string printed(ErrorCode code);
[[nodiscard]] KLAMM_EXPORT std::string printed(const Error& error);
[[nodiscard]] KLAMM_EXPORT std::string printed(const Header& header);
[[nodiscard]] KLAMM_EXPORT std::string printed(const Node& node);
[[nodiscard]] KLAMM_EXPORT std::string printed(const OffsetAndMetadata& offset);
[[nodiscard]] KLAMM_EXPORT std::string printed(const OffsetAndTimestamp& found);
[[nodiscard]] KLAMM_EXPORT std::string printed(const PartitionInfo& info);
[[nodiscard]] KLAMM_EXPORT std::string printed(const RecordMetadata& sent);
[[nodiscard]] KLAMM_EXPORT std::string printed(const TopicPartition& partition);

template <class T, class... Types>
concept OneOf = (std::same_as<T, Types> || ...);

template <class T>
concept Formattable = OneOf<T, ErrorCode, Error, Header, Node, OffsetAndMetadata, OffsetAndTimestamp, PartitionInfo,
                            RecordMetadata, TopicPartition>;

}  // namespace detail

/// Returns the text to print. fmt 10 and later find this function by its name.
template <detail::Formattable T>
[[nodiscard]] std::string format_as(const T& value) {  // NOLINT(readability-identifier-naming)
  return detail::printed(value);
}

namespace detail {

/// Passes a value's text to a library's formatter for strings. That is no base class, or a range would put its items in
/// quotes. Threading: as that formatter.
template <class StringFormatter>
class TextFormatter {
 public:
  template <class Context>
  constexpr auto parse(Context& context) {
    return strings_.parse(context);
  }
  template <class T, class Context>
  auto format(const T& value, Context& context) const {
    if constexpr (Formattable<T>)
      return strings_.format(printed(value), context);
    else
      return strings_.format(value.toString(), context);
  }

 private:
  StringFormatter strings_;
};

template <class Char>
using StandardFormatter = TextFormatter<std::formatter<std::string_view, Char>>;

}  // namespace detail
}  // namespace klamm

// `Char` is a parameter so that the base class need not be defined until a program formats something.

template <klamm::detail::Formattable T, std::same_as<char> Char>
struct std::formatter<T, Char> : klamm::detail::StandardFormatter<Char> {};

// fmt 9 uses format_as() only for enums that become numbers.
#if defined(FMT_VERSION) && FMT_VERSION < 100000
template <klamm::detail::Formattable T, std::same_as<char> Char>
struct fmt::formatter<T, Char> : klamm::detail::TextFormatter<fmt::formatter<fmt::string_view, Char>> {};
#endif
