#include "conformance/differential/requests/runner.h"

#include <algorithm>
#include <chrono>

#include "base/clock.h"
#include "conformance/differential/requests/topics.h"

namespace klamm::differential {
namespace {

constexpr auto kPendingResponseTimeout = std::chrono::seconds(10);

/// Reads until both peers have answered the same requests. Gives up after a few seconds if one is holding a response
/// back.
void awaitResponses(const Suite& suite, Peer& ours, Peer& kafka) {
  const TimePoint deadline = systemClock().now() + kPendingResponseTimeout;
  bool passed = false;  // true if the barrier left the pending requests unchanged
  while (systemClock().now() < deadline) {
    const auto before = ours.waiting();
    if (before == kafka.waiting()) {
      if (before.empty() || passed) return;
      suite.barrier(ours);
      suite.barrier(kafka);
      passed = true;
      ours.receive(0);
      kafka.receive(0);
      continue;
    }
    passed = false;
    ours.receive(ours.waiting().size() > kafka.waiting().size() ? 5 : 0);
    kafka.receive(kafka.waiting().size() > ours.waiting().size() ? 5 : 0);
  }
}

std::string printed(const std::map<Peer::RequestId, Json>& responses, const Peer::RequestId& label) {
  const auto found = responses.find(label);
  return found == responses.end() ? "no response yet" : found->second.dump();
}

Verdict checkResponse(const Suite& suite, const std::map<Peer::RequestId, Json>& ours,
                      const std::map<Peer::RequestId, Json>& kafkas, const Peer::RequestId& label) {
  const auto our = ours.find(label);
  const auto their = kafkas.find(label);
  if (our == ours.end() || their == kafkas.end()) return Verdict::Different;
  return our->second == their->second ? Verdict::Same : suite.check(our->second, their->second);
}

}  // namespace

Outcome Runner::run(const Suite& suite, const std::vector<Step>& steps) {
  ++runs_;
  const std::string prefix = prefix_ + "-" + std::to_string(runs_) + "-";
  Peer ours(ours_, &ours_ == &kafka_ ? "twin-" + prefix : prefix);
  Peer kafka(kafka_, prefix);
  Outcome outcome;
  bool decided = true;
  for (std::size_t i = 0; i < steps.size() && decided && !outcome.difference; ++i) {
    for (Peer* peer : {&ours, &kafka}) {
      peer->beginStep(i);
      steps[i].run(*peer);
    }
    awaitResponses(suite, ours, kafka);
    ++outcome.steps;
    const auto our = ours.takeResponses();
    const auto their = kafka.takeResponses();
    std::set<Peer::RequestId> labels;
    for (const auto* responses : {&our, &their})
      for (const auto& [label, response] : *responses) labels.insert(label);
    outcome.responses += labels.size();
    for (const Peer::RequestId& label : labels) {
      const Verdict verdict = checkResponse(suite, our, their, label);
      if (verdict == Verdict::Same) continue;
      decided = verdict != Verdict::Undecided;
      if (decided)
        outcome.difference =
            Difference{.step = label.first, .during = i, .ours = printed(our, label), .kafkas = printed(their, label)};
      break;
    }
  }
  for (Peer* peer : {&ours, &kafka}) {
    deleteTopics(*peer);
    suite.cleanUp(*peer);
  }
  return outcome;
}

std::pair<std::vector<Step>, Difference> Runner::shrink(const Suite& suite, std::vector<Step> steps,
                                                        Difference difference) {
  steps.resize(difference.during + 1);
  for (std::size_t size = std::max<std::size_t>(steps.size() / 2, 1);; size /= 2) {
    for (std::size_t end = steps.size(); end > 0;) {
      const std::size_t begin = end - std::min(size, end);
      std::vector<Step> fewer;
      for (std::size_t i = 0; i < steps.size(); ++i)
        if (i < begin || i >= end || steps[i].isNeeded) fewer.push_back(steps[i]);
      end = begin;
      if (fewer.size() == steps.size()) continue;
      if (auto outcome = run(suite, fewer); outcome.difference) {
        fewer.resize(outcome.difference->during + 1);
        steps = std::move(fewer);
        difference = *outcome.difference;
        end = std::min(end, steps.size());
      }
    }
    if (size <= 1) return {std::move(steps), std::move(difference)};
  }
}

}  // namespace klamm::differential
