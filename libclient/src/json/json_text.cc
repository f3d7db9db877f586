#include "json/json_text.h"

namespace klamm {

JsonText JsonText::object(const Members& members, Spacing spacing) {
  JsonText result = verbatim("{");
  for (const auto& [name, value] : members) {
    result.addItem(name, spacing);
    result.text_.append(spacing == Spacing::None ? ":" : ": ").append(value.text_);
  }
  result.text_ += '}';
  return result;
}

JsonText JsonText::verbatim(std::string json) {
  JsonText result;
  result.text_ = std::move(json);
  return result;
}

void JsonText::addItem(const JsonText& item, Spacing spacing) {
  if (text_.size() > 1) text_ += spacing == Spacing::None ? "," : ", ";
  text_ += item.text_;
}

}  // namespace klamm
