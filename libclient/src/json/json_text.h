#pragma once
// Builds JSON, in a header that compiles much faster than nlohmann's:
//
//     JsonText::object({{"topic", name}, {"replicas", JsonText::array(ids)}, {"error", nullptr}}).text()

#include <concepts>
#include <cstddef>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "json/json.h"

namespace klamm {

/// The text of a JSON value. Members keep their order, and strings are those of appendJsonText().
/// Threading: value type.
class JsonText {
 public:
  using Members = std::vector<std::pair<std::string_view, JsonText>>;
  enum class Spacing { None, AfterSeparators };

  JsonText(std::nullptr_t = nullptr) : text_("null") {}
  JsonText(std::same_as<bool> auto flag) : text_(flag ? "true" : "false") {}
  template <std::integral Number>
    requires(sizeof(Number) > 1)
  JsonText(Number number) : text_(std::to_string(number)) {}
  JsonText(const char* text) : text_(jsonString(text)) {}
  JsonText(std::string_view text) : text_(jsonString(text)) {}
  JsonText(const std::string& text) : text_(jsonString(text)) {}

  [[nodiscard]] static JsonText object(const Members& members, Spacing spacing = Spacing::None);
  template <class Range>
  [[nodiscard]] static JsonText array(Range&& items, Spacing spacing = Spacing::None) {
    JsonText list = verbatim("[");
    for (const auto& item : items) list.addItem(item, spacing);
    list.text_ += ']';
    return list;
  }
  /// Takes a text that is JSON already.
  [[nodiscard]] static JsonText verbatim(std::string json);

  [[nodiscard]] std::string text() && { return std::move(text_); }

 private:
  void addItem(const JsonText& item, Spacing spacing);

  std::string text_;
};

}  // namespace klamm
