#pragma once
// Parses untrusted JSON. Failures are IllegalArgument, with a context such as "invalid JSON at line 1, column 2: ...".

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"

namespace klamm {

/// Copying, comparing and printing recurse, so the depth must fit a small stack.
inline constexpr std::size_t kMaxJsonDepth = 256;

/// Checks the syntax and the depth without keeping the value.
[[nodiscard]] Status checkJson(std::string_view text, std::size_t maxDepth);

/// JSON that keeps the order of keys and the digits of numbers. Unlike nlohmann::ordered_json, it is built in linear
/// time. Threading: value type.
struct JsonTree {
  enum class Type : std::uint8_t { Null, Boolean, Number, String, Array, Object };

  Type type = Type::Null;
  double number = 0;
  std::string key = {};   ///< set in an object's items
  std::string text = {};  ///< a string's content, or another scalar's spelling
  std::vector<JsonTree> items = {};

  [[nodiscard]] static Result<JsonTree> parse(std::string_view text, std::size_t maxDepth = kMaxJsonDepth,
                                              bool allowComments = false);
  /// Returns an object's last item with this key, or nullptr. Takes linear time.
  [[nodiscard]] const JsonTree* find(std::string_view name) const noexcept;
  /// Returns the items in their own order, or sorted by key.
  [[nodiscard]] std::vector<const JsonTree*> ordered(bool sortKeys) const;
  /// Returns an item whose key another item of this object has too, or nullptr.
  [[nodiscard]] const JsonTree* repeatedItem() const;
  /// Appends the value without white space.
  void print(std::string& out, bool sortKeys = false) const;
};

/// Appends a JSON string. Invalid UTF-8 becomes U+FFFD. The escapes are those of Kafka's tools.
void appendJsonText(std::string& out, std::string_view text);
[[nodiscard]] std::string jsonString(std::string_view text);
/// Appends a JSON string with one character, U+0000 to U+00FF, for each byte.
void appendJsonBytes(std::string& out, std::string_view bytes);
/// Reverses appendJsonBytes() for a string's content. Returns nullopt if a character is above U+00FF.
[[nodiscard]] std::optional<std::string> bytesOfJson(std::string_view utf8);
/// Returns true for a NaN whose sign or payload differs from the one that "NaN" stands for.
[[nodiscard]] bool isUnusualNan(float value) noexcept;
[[nodiscard]] bool isUnusualNan(double value) noexcept;
/// The shortest digits of this one float become its neighbour when a parser rounds them to a double first.
inline constexpr float kTwiceRoundedFloat = 7.038531e-26F;
/// Appends a number as Java prints it. NaN and the infinities become strings.
void appendJsonReal(std::string& out, double value, bool isFloat);

}  // namespace klamm
