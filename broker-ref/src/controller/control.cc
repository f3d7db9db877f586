#include "controller/control.h"

#include <algorithm>

#include "base/format.h"

namespace klamm::broker::controller {
namespace {

[[nodiscard]] bool isLegal(char c) noexcept {
  return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') || c == '.' || c == '_' || c == '-';
}

}  // namespace

Status checkTopicName(std::string_view name) {
  const auto bad = [](std::string reason) {
    return fail(ErrorCode::InvalidTopicException, "Topic name is invalid: " + std::move(reason));
  };
  if (name.empty()) return bad("the empty string is not allowed");
  if (name == "." || name == "..") return bad(formatted("'{}' is not allowed", name));
  if (name.size() > kMaxTopicName)
    return bad(formatted("the length of '{}' is longer than the max allowed length {}", name, kMaxTopicName));
  if (!std::all_of(name.begin(), name.end(), isLegal)) {
    return bad(
        formatted("'{}' contains one or more characters other than ASCII alphanumerics, '.', '_' and '-'", name));
  }
  return {};
}

}  // namespace klamm::broker::controller
