#pragma once
// Per-topic results of admin calls.

#include <klamm.h>
#include <klamm/metadata.h>

#include <cstdint>
#include <deque>
#include <memory>
#include <string>
#include <vector>

#include "error.h"
#include "handle.h"

namespace klamm::c {

/// One topic's C row and the data it points to. Must not move once filled. Threading: one thread at a time.
struct TopicRow {
  std::string name = {};
  std::string id = {};
  klamm_error error = {};
  std::deque<std::vector<std::int32_t>> nodes = {};
  std::vector<klamm_topic_partition_info_t> partitions = {};
  klamm_topic_t view = {};

  void describe(const std::string& topicId, bool isInternal, std::int32_t partitionCount);
  void describe(const TopicDescription& topic);

 private:
  const std::vector<std::int32_t>& idsOf(const std::vector<Node>& of);
};

}  // namespace klamm::c

/// Implements klamm_topics_t. Threading: one thread at a time.
struct klamm_topics : klamm::c::Handle<klamm::c::HandleKind::Topics> {
  std::deque<klamm::c::TopicRow> rows = {};  // a deque keeps addresses stable

  klamm::c::TopicRow& add(const std::string& name, const klamm::Error& error);
};

namespace klamm::c {

/// Gets the topics that either kind of consumer has subscribed to.
template <class Consumer>
[[nodiscard]] std::int32_t outputSubscription(Consumer* consumer, klamm_topics_t** topics,
                                              klamm_error_t** error) noexcept {
  return guarded(consumer, error, [&]() -> Status {
    if (topics == nullptr) return illegalArgument("the output pointer for the topics is NULL");
    KLAMM_TRY_ASSIGN(std::vector<std::string> names, consumer->backend->subscription());
    auto list = std::make_unique<klamm_topics>();
    for (const std::string& name : names) list->add(name, {});
    *topics = list.release();
    return {};
  });
}

}  // namespace klamm::c
