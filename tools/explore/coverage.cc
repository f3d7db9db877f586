#include "explore/coverage.h"

#include <algorithm>
#include <utility>

#include "base/format.h"
#include "base/peer_text.h"
#include "explore/report.h"

namespace klamm::explore {
namespace {

constexpr std::size_t kMaxListLength = 400;

[[nodiscard]] std::set<std::string> without(std::set<std::string> names, const std::set<std::string>& others) {
  std::erase_if(names, [&](const std::string& name) { return others.contains(name); });
  return names;
}

/// Returns how many requests of an API no fault has chosen, and how many there are.
[[nodiscard]] std::pair<std::size_t, std::size_t> countLeftOut(const std::string& api, const Requests& history,
                                                               const std::vector<Fault>& faults) {
  const Requests sent = seriesIn(history, {.api = api});
  std::set<std::int64_t> chosen;
  for (const RecordedRequest& request : sent)
    if (!request.fault.empty()) chosen.insert(request.number);  // a replay has no run without a fault
  for (const Fault& fault : faults) {
    int ordinal = 0;
    for (const RecordedRequest& request : sent) {
      if (!fault.counts(request)) continue;
      ++ordinal;
      if (ordinal == fault.ordinal) {
        chosen.insert(request.number);
        break;
      }
    }
  }
  return {sent.size() - chosen.size(), sent.size()};
}

[[nodiscard]] std::string longerThan(Millis longest) {
  if (longest == Millis(0)) return "Longer faults: the longest lasted for one request.";
  return formatted("Longer faults: the longest lasted {}{}.", secondsText(longest),
                   longest < kLongFault ? ", until the program ended" : "");
}

}  // namespace

void Coverage::add(const Fault& fault, const Outcome& outcome) {
  if (first_.history.empty() && first_.events.empty())
    first_ = outcome;
  else if (fault.kind == FaultKind::None)
    second_ = outcome.history;
  if (outcome.isReached) reached_.push_back(fault);
  for (const RecordedRequest& request : outcome.history) {
    apis_.insert(request.api);
    if (request.api == "Produce" && fault.hits(request)) faulted_.insert(request.topics.begin(), request.topics.end());
  }
  changelogs_.insert(outcome.changelogs.begin(), outcome.changelogs.end());
  if (outcome.stop == StopReason::WhenIdle) ++idleStops_;
  written_.merge(topicsWrittenBy(outcome.history));
  longest_ = std::max(longest_, outcome.faultDuration);
}

std::set<std::string> Coverage::faultedApis() const {
  std::set<std::string> apis;
  for (const Fault& fault : reached_) apis.insert(fault.api);
  return apis;
}

Coverage::Texts Coverage::requestsLeftOut() const {
  Texts texts;
  for (const std::string& api : faultedApis()) {
    const auto [leftOut, all] =
        std::max(countLeftOut(api, first_.history, reached_), countLeftOut(api, second_, reached_));
    if (leftOut > 0) texts.push_back(formatted("{} of {} {}", leftOut, all, api));
  }
  return texts;
}

Coverage::Texts Coverage::kindsLeftOut() const {
  const std::set<std::string> apis = faultedApis();
  Requests requests = first_.history;
  for (RecordedRequest& request : requests) request.fault.clear();  // the planner would skip its API
  std::set<FaultKind> kinds;
  for (const Fault& fault :
       makePlan(requests, requests, {.apis = {apis.begin(), apis.end()}}, first_.replicated).faults)
    kinds.insert(fault.kind);
  for (const Fault& fault : reached_) kinds.erase(fault.kind);
  Texts names;
  for (const FaultKind kind : kinds) names.emplace_back(nameOf(kind));
  return names;
}

std::vector<std::string> Coverage::untried() const {
  Texts lines;
  if (reached_.empty()) return lines;
  const auto addLine = [&](std::format_string<std::string> line, const auto& names) {
    if (!names.empty()) lines.push_back(formatted(line, shortened(joinedWith(names, ", "), kMaxListLength)));
  };
  addLine("Errors for the writes with acks=0 to {}. They get no response, so any of them can be lost unnoticed.",
          topicsWrittenBy(first_.history, "acks=0"));
  addLine("kill-leader, which loses writes with acks=1 to {}. To try it, use three nodes and a replicated topic.",
          without(topicsWrittenBy(first_.history, "acks=1"), first_.replicated));
  addLine("APIs without a fault: {}.", without(apis_, faultedApis()));
  addLine("Requests left out: {}.", requestsLeftOut());
  addLine("Faults left out: {}.", kindsLeftOut());
  const Topics usual = topicsWrittenBy(first_.history);
  if (usual == topicsWrittenBy(second_))  // so no name is generated
    addLine("The writes to {}, which only followed a fault.", without(without(written_, usual), faulted_));
  addLine("Waiting longer for {}, which the program writes and reads without committing offsets, like a changelog.",
          changelogs_);
  if (idleStops_ > 0)
    lines.push_back(
        formatted("Whether the service ever recovers from a failed commit: it was idle with lag, and was stopped, in "
                  "{} of the runs.",
                  idleStops_));
  lines.push_back(longerThan(longest_));
  return lines;
}

}  // namespace klamm::explore
