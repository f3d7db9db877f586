#pragma once
// Creating and deleting topics, adding partitions.

#include <map>
#include <set>
#include <string_view>
#include <utility>

#include "controller/control.h"
#include "controller/placement.h"
#include "protocol/19_create_topics.h"
#include "protocol/20_delete_topics.h"
#include "protocol/37_create_partitions.h"

namespace klamm::broker::controller {

/// Maximum number of partitions that one request may create, as in Kafka.
inline constexpr std::int64_t kMaxPartitionsPerRequest = 10'000;

/// Counts how often a request lists each topic.
class NameCounts {
 public:
  static constexpr int kHandled = -1;
  void add(std::string_view name) { ++counts_[name]; }
  /// Returns the count on the first call for a name, and kHandled afterwards.
  int take(std::string_view name) { return std::exchange(counts_[name], kHandled); }

 private:
  std::map<std::string_view, int> counts_;
};

/// See control.h for how changes are used.
class TopicCreation {
 public:
  using Request = protocol::CreateTopicsRequest;
  TopicCreation(const ControlContext& context, const Request& request)
      : context_(context), request_(request), directories_(context.image, context.offlineDirectories) {}
  bool step();
  ControllerResult<protocol::CreateTopicsResponse> outcome;

 private:
  void create(const Request::CreatableTopic& topic);

  const ControlContext& context_;
  const Request& request_;
  DirectoryChooser directories_;
  std::size_t nextToCount_ = 0;  ///< the first pass finds repeated entries
  std::size_t nextToApply_ = 0;  ///< the second pass builds the records and the response
  std::int64_t partitions_ = 0;  ///< total requested across all topics
  NameCounts names_;
};

class TopicDeletion {
 public:
  using Request = protocol::DeleteTopicsRequest;
  TopicDeletion(const ControlContext& context, const Request& request) : context_(context), request_(request) {}
  bool step();
  ControllerResult<protocol::DeleteTopicsResponse> outcome;

 private:
  void remove(const Request::DeleteTopicState& topic);

  const ControlContext& context_;
  const Request& request_;
  std::size_t next_ = 0;
  std::set<Uuid> gone_;
};

class PartitionCreation {
 public:
  using Request = protocol::CreatePartitionsRequest;
  PartitionCreation(const ControlContext& context, const Request& request)
      : context_(context), request_(request), directories_(context.image, context.offlineDirectories) {}
  bool step();
  ControllerResult<protocol::CreatePartitionsResponse> outcome;

 private:
  void create(const Request::CreatePartitionsTopic& topic);

  const ControlContext& context_;
  const Request& request_;
  DirectoryChooser directories_;
  std::size_t nextToCount_ = 0;  ///< the first pass finds repeated entries
  std::size_t nextToApply_ = 0;  ///< the second pass builds the records and the response
  NameCounts names_;
};

[[nodiscard]] inline auto createTopics(const ControlContext& context, const protocol::CreateTopicsRequest& request) {
  return changeAtOnce<TopicCreation>(context, request);
}
[[nodiscard]] inline auto deleteTopics(const ControlContext& context, const protocol::DeleteTopicsRequest& request) {
  return changeAtOnce<TopicDeletion>(context, request);
}
[[nodiscard]] inline auto createPartitions(const ControlContext& context,
                                           const protocol::CreatePartitionsRequest& request) {
  return changeAtOnce<PartitionCreation>(context, request);
}

}  // namespace klamm::broker::controller
