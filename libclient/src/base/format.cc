#include "base/format.h"

#include <iterator>

namespace klamm {

void appendArguments(std::string& text, std::string_view format, std::format_args arguments) {
  std::vformat_to(std::back_inserter(text), format, arguments);
}

std::string formatArguments(std::string_view format, std::format_args arguments) {
  return std::vformat(format, arguments);
}

}  // namespace klamm
