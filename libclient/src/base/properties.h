#pragma once
// Parses Java .properties files, Kafka's configuration format.

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"

namespace klamm {

/// Keys and values in file order. Accepts the syntax of java.util.Properties:
///
///     # a comment        ! another one
///     key=value          key : value          key value      (blanks around the separator are dropped)
///     long = one, \      a backslash at the end of a line continues on the next, without its leading blanks
///            two
///     tab\ and\=\u00e9   \t \n \r \f, a character as it is, or one by its UTF-16 code
///
/// A file must be UTF-8, whereas Java reads Latin-1. Threading: value type.
class Properties {
 public:
  struct Entry {
    std::string key = {};
    std::string value = {};
    int line = 0;  ///< the key's line number, from 1
    friend bool operator==(const Entry&, const Entry&) = default;
  };

  /// What happens to blanks at the end of a value, unless a backslash protects them. Java keeps them.
  enum class EndBlanks : std::uint8_t { Keep, Drop };

  /// Parses `text`. Error messages start with `name`. Fails with InvalidClientConfig on a malformed \uXXXX.
  [[nodiscard]] static Result<Properties> parse(std::string_view text, std::string_view name = "properties",
                                                EndBlanks blanks = EndBlanks::Keep);
  /// Reads a file, in which nobody sees a blank after a password. If it is unreadable, fails with IoFailed and names
  /// the path and the reason.
  [[nodiscard]] static Result<Properties> load(const std::string& path, EndBlanks blanks = EndBlanks::Drop);

  [[nodiscard]] const std::vector<Entry>& entries() const noexcept { return entries_; }
  /// Returns a key's value, or null. For duplicate keys the last value wins, as in Java.
  [[nodiscard]] const std::string* find(std::string_view key) const noexcept;
  /// Sets a key and moves it to the end.
  void set(std::string key, std::string value);

 private:
  std::vector<Entry> entries_;  // keys are unique
};

}  // namespace klamm
