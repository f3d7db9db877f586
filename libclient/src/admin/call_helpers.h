#pragma once
// Helpers that the admin calls use to check arguments, build requests and read responses.

#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "admin/call.h"
#include "admin/result_collector.h"
#include "base/uuid.h"

namespace klamm::admin {

/// Fails every key without contacting a broker.
template <class Key, class T>
void refuseAll(const auto& keys, const char* problem, const OutcomesCallback<Key, T>& done) {
  Outcomes<Key, T> outcomes;
  for (const Key& key : keys) outcomes[key].error = {ErrorCode::IllegalArgument, problem};
  done(std::move(outcomes));
}

inline constexpr const char* kNodeOrAddress = "set either nodeId or address";

/// Fails and removes empty names without contacting a broker, as Kafka's client does.
template <class Names, class NameOf, class T>
void refuseEmptyNames(Names& names, NameOf nameOf, ResultCollector<std::string, T>& collector) {
  const auto refused = std::erase_if(names, [&](const auto& entry) { return nameOf(entry).empty(); });
  if (refused > 0)
    collector.fail(
        "", Error(ErrorCode::InvalidTopicException, "The given topic name '' cannot be represented in a request."));
}

/// Expects each topic id and returns the distinct valid ones. Fails the others without contacting a broker.
template <class T>
[[nodiscard]] std::vector<Uuid> expectTopicIds(std::vector<std::string> texts,
                                               ResultCollector<std::string, T>& collector) {
  collector.expectDistinct(texts);
  std::vector<Uuid> ids;
  for (const std::string& text : texts) {
    const auto id = Uuid::parse(text);
    if (!id)
      collector.fail(text, id.error());
    else if (id->isZero())
      collector.fail(text, Error(ErrorCode::InvalidTopicException, "a topic id cannot be zero"));
    else
      ids.push_back(*id);
  }
  return ids;
}

/// Returns the entry of a request's list whose `field` is `name`. Checks only the last entry and appends a new one if
/// that does not match, so pass the names in order.
template <class Entry>
Entry& entryFor(std::vector<Entry>& entries, std::string Entry::* field, const std::string& name) {
  if (entries.empty() || entries.back().*field != name) entries.emplace_back().*field = name;
  return entries.back();
}

/// Returns NotController if any result has that error.
template <class Results>
[[nodiscard]] Error wrongController(const Results& results) {
  for (const auto& result : results)
    if (result.errorCode == ErrorCode::NotController) return Error(result.errorCode);
  return Error();
}

/// Builds an Error from a response's code and message.
[[nodiscard]] inline Error errorOf(ErrorCode code, const std::optional<std::string>& message) {
  return code == ErrorCode::None ? Error() : Error(code, message.value_or(""));
}

/// Like the overload above, but names the partition.
[[nodiscard]] inline Error errorOf(ErrorCode code, const std::optional<std::string>& message,
                                   const TopicPartition& partition) {
  return code == ErrorCode::None ? Error() : client::errorAbout(errorOf(code, message), partition.toString());
}

[[nodiscard]] inline std::string idText(const Uuid& id) { return id.isZero() ? std::string() : id.toString(); }

}  // namespace klamm::admin
