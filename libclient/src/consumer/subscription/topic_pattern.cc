#include "consumer/subscription/topic_pattern.h"

#ifdef KLAMM_HAS_RE2
#include <re2/re2.h>
#endif

#include <memory>

namespace klamm::consumer {

Result<TopicMatcher> compileTopicPattern(const std::string& regex) {
#ifdef KLAMM_HAS_RE2
  // RE2 matches in linear time for any pattern. That matters because it runs on every topic in the cluster.
  const auto pattern = std::make_shared<const re2::RE2>(regex, re2::RE2::Quiet);
  if (!pattern->ok()) {
    return klamm::fail(ErrorCode::InvalidRegularExpression,
                       "'" + regex + "': " + pattern->error() + " (RE2 syntax: no lookahead, no back-references)");
  }
  return TopicMatcher([pattern](const std::string& topic) { return re2::RE2::FullMatch(topic, *pattern); });
#else
  return klamm::fail(ErrorCode::IllegalState,
                     "cannot match the pattern '" + regex +
                         "', because Klamm was built without RE2; list the topics, build Klamm with RE2, "
                         "or in C and C++ let the broker match it (group.protocol=consumer)");
#endif
}

}  // namespace klamm::consumer
