#pragma once
// Topic patterns that the client matches itself.

#include <functional>
#include <string>

#include "base/result.h"

namespace klamm::consumer {

/// Tells whether a topic name matches a pattern. Threading: any thread.
using TopicMatcher = std::function<bool(const std::string&)>;

/// Returns a matcher of full names. Fails if the pattern is invalid, or if the library was built without RE2.
[[nodiscard]] Result<TopicMatcher> compileTopicPattern(const std::string& regex);

}  // namespace klamm::consumer
