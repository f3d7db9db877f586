#pragma once
// Regular expressions for topic names and separators, in the same syntax that consumers and brokers use.

#include <memory>
#include <string>
#include <string_view>
#include <vector>

namespace re2 {
class RE2;
}

namespace klamm::tools {

/// A regular expression in RE2's syntax, which has no lookahead and no back-references. Matching takes linear time.
/// Threading: immutable.
class NamePattern {
 public:
  explicit NamePattern(const std::string& regex);
  NamePattern(const NamePattern&) = delete;
  NamePattern& operator=(const NamePattern&) = delete;
  ~NamePattern();
  /// Returns the syntax error, or an empty string if the expression is valid.
  [[nodiscard]] const std::string& error() const noexcept;
  /// True when the expression is valid and matches the whole name.
  [[nodiscard]] bool matches(const std::string& name) const;
  /// Splits `text` at each match like Java's split(), which drops empty items at the end.
  [[nodiscard]] std::vector<std::string_view> split(std::string_view text) const;

 private:
  std::unique_ptr<const re2::RE2> regex_;
};

/// Splits the value of --topic at commas. Drops outer quotes, and the spaces around each entry.
[[nodiscard]] std::vector<std::string> topicEntries(std::string_view text);
/// Returns a regular expression for any of those entries. One that could be a topic's name matches only that name.
[[nodiscard]] std::string topicPattern(std::string_view text);

}  // namespace klamm::tools
