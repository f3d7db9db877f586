#pragma once
// Compiles and matches subscription patterns away from the loop.

#include <deque>
#include <memory>
#include <optional>
#include <set>
#include <string>

#include "base/lifetime.h"
#include "coordinator/group/common/group_records.h"
#include "image/cluster_image.h"
#include "work/executor.h"
#include "work/time_slicer.h"

namespace klamm::broker::coordinator {

/// Patterns use RE2's syntax and must match the whole name. Callbacks run on the loop, unless the resolver is destroyed
/// first.
///
/// Produce requests use the same worker, and a pattern may be slow. So the searches take turns, one short job at a
/// time. Threading: the loop.
class RegexResolver {
 public:
  RegexResolver(net::Loop& loop, Executor& compute) : loop_(loop), compute_(compute), slicer_(loop) {}

  /// Calls `done` with an error if the pattern is invalid.
  void validate(std::string pattern, std::function<void(Status)> done);
  /// Calls `done` with the matching topics that the query may describe, always after this call has returned. Ignores
  /// the query if the same search is under way, or if too many others are.
  void resolve(PatternQuery query, std::shared_ptr<const image::ClusterImage> image,
               std::function<void(const PatternQuery&, const ResolvedPattern&)> done);

 private:
  struct Search;
  void runNext();
  void finishJob(bool hasFailed);

  net::Loop& loop_;
  Executor& compute_;
  TimeSlicer slicer_;
  std::deque<std::shared_ptr<Search>> searches_;              ///< the first one is on the worker
  std::set<std::pair<std::string, std::string>> inProgress_;  ///< their groups and patterns
  Lifetime lifetime_;
};

}  // namespace klamm::broker::coordinator
