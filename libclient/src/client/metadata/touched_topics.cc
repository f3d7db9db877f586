#include "client/metadata/touched_topics.h"

#include <utility>

namespace klamm::client {

const TouchedTopics::Entry* TouchedTopics::find(std::string_view topic) const noexcept {
  const auto at = byName_.find(topic);
  return at != byName_.end() ? &*at->second : nullptr;
}

void TouchedTopics::touch(std::string_view topic, TimePoint now) {
  if (const auto at = byName_.find(topic); at != byName_.end()) {
    at->second->touchedAt = now;
    entries_.splice(entries_.end(), entries_, at->second);
    return;
  }
  std::list<Entry> added{{std::string(topic), now}};
  byName_.emplace(added.front().name, added.begin());
  entries_.splice(entries_.end(), added);
}

std::optional<std::string> TouchedTopics::takeIdle(TimePoint time) noexcept {
  if (entries_.empty() || entries_.front().touchedAt > time) return std::nullopt;
  byName_.erase(entries_.front().name);
  std::string name = std::move(entries_.front().name);
  entries_.pop_front();
  return name;
}

}  // namespace klamm::client
