#include "explore/explorer.h"

#include <utility>

#include "base/check.h"
#include "base/format.h"

namespace klamm::explore {
namespace {

constexpr int kMaxRepeat = 1000;

[[nodiscard]] bool isSameFailure(const Finding& finding, Fault fault, const Outcome& outcome) {
  fault.ordinal = finding.fault.ordinal;
  return finding.failure.description == outcome.failure.description && finding.isReached == outcome.isReached &&
         (!outcome.isReached || fault.text() == finding.fault.text());
}

[[nodiscard]] std::string verdictOf(const Outcome& outcome, bool isMissed) {
  if (outcome.error) return "stopped";
  if (outcome.failure) return "FAILED";
  return isMissed ? "not reached" : "passed";
}

}  // namespace

Explorer::Explorer(Settings settings)
    : settings_(std::move(settings)),
      replay_(settings_.replay ? std::optional(Fault::parse(*settings_.replay)) : std::nullopt),
      repeat_(settings_.repeat.value_or(replay_ ? 1 : 3)) {
  settings_.selection.check();
  if (repeat_ < 1 || repeat_ > kMaxRepeat) rejectOption(formatted("repeat must be 1 to {}", kMaxRepeat));
  if (replay_ && settings_.separation)
    plan(*settings_.separation);
  else
    queue_.resize(replay_ ? 1 : 2);
}

std::optional<Fault> Explorer::next() {
  if (queue_.empty() || report_.error) return std::nullopt;
  Fault fault = std::move(queue_.front());
  queue_.pop_front();
  fault.changelogs = changelogs_;
  ++running_;
  return fault;
}

std::string Explorer::finish(const Fault& fault, const Outcome& outcome) {
  --running_;
  report_.notes.insert(outcome.notes.begin(), outcome.notes.end());
  const bool isMissed = !outcome.isReached && fault.kind != FaultKind::None;
  std::string verdict = verdictOf(outcome, isMissed);
  if (outcome.error) {
    if (!report_.error) report_.error = outcome.error;
  } else if (outcome.mayHaveWaitedTooLittle() && !fault.waitsLonger) {
    queue_.push_front(fault);
    queue_.front().waitsLonger = true;
    verdict = "to be repeated with a longer wait";
  } else if (!isPlanned_) {
    addBaseline(fault, outcome);
  } else {
    coverage_.add(fault, outcome);
    RunCounts& counts = runCounts_[fault.text()];
    ++counts.runs;
    if (counts.runs > 1) verdict += formatted(" (attempt {})", counts.runs);
    if (outcome.failure) {
      ++counts.failures;
      if (counts.failures == 1) addFailure(fault, outcome);
    } else if (!isMissed) {
      ++counts.passes;
    } else if (counts.runs == 1 && !replay_) {
      queue_.push_back(fault);
    }
  }
  ++finished_;
  return formatted("[{}/{}] {}: {}", finished_, isPlanned_ ? std::to_string(finished_ + running_ + queue_.size()) : "?",
                   fault.kind == FaultKind::None ? "without a fault" : fault.text(), verdict);
}

void Explorer::addBaseline(const Fault& fault, const Outcome& outcome) {
  if (report_.error) return;
  if (outcome.failure) {
    report_.error = {"even without a fault, " + outcome.failure.description, outcome.failure.output};
    report_.baseline.emplace(Fault(), outcome);
    report_.baseline->replay = replayCommand({});
    if (!baselines_.empty()) report_.notes.insert("The first run passed. Does the test keep state between runs?");
    return;
  }
  if (fault.changelogs.empty() && !outcome.changelogs.empty()) {  // the test must also pass without waiting for them
    changelogs_ = outcome.changelogs;
    queue_.emplace_back();
    return;
  }
  baselines_.push_back(outcome);
  coverage_.add({}, outcome);
  if (isDone()) plan(outcome.separation);
}

void Explorer::plan(Separation separation) {
  KLAMM_CHECK(!isPlanned_ && running_ == 0 && queue_.empty());
  KLAMM_CHECK(replay_ || baselines_.size() >= 2);
  isPlanned_ = true;
  bool hasSkipped = false;
  if (replay_) {
    hasSkipped = replay_->needs() > separation;
    if (!hasSkipped) queue_.resize(static_cast<std::size_t>(repeat_), *replay_);
  } else {
    Plan plan = makePlan(baselines_[0].history, baselines_[1].history, settings_.selection, baselines_[0].replicated);
    const std::size_t skipped =
        std::erase_if(plan.faults, [&](const Fault& fault) { return fault.needs() > separation; });
    hasSkipped = skipped > 0;
    queue_.assign(plan.faults.begin(), plan.faults.end());
    report_.notes.merge(plan.notes);
  }
  if (hasSkipped)
    report_.notes.insert(formatted("Skipped crashes{}, which find most bugs. To try them, {}.",
                                   separation == Separation::None ? " and rejections" : "", settings_.howToSeparate));
  if (queue_.empty()) report_.error = {hasSkipped ? "all faults were skipped" : "no fault applies to this program"};
  if (!replay_ && !baselines_[0].hasRequests())
    report_.error = {"the program sent no request to the cluster of its run"};
}

void Explorer::addFailure(const Fault& fault, const Outcome& outcome) {
  for (Finding& finding : report_.findings)
    if (isSameFailure(finding, fault, outcome)) {
      finding.similar.push_back(fault.text());
      return;
    }
  Finding& added = report_.findings.emplace_back(fault, outcome);
  added.replay = replayCommand(fault);
  if (!replay_) queue_.insert(queue_.end(), static_cast<std::size_t>(repeat_ - 1), fault);
}

std::string Explorer::replayCommand(const Fault& fault) const {
  return settings_.beforeFault + shellWord(fault.text()) + settings_.afterFault;
}

Report Explorer::report() const {
  Report report = report_;
  for (const auto& [fault, counts] : runCounts_) {
    if (counts.passes + counts.failures == 0) {
      report.unreached.push_back(fault);
      continue;
    }
    report.runs += replay_ ? counts.passes + counts.failures : 1;
    report.failed += replay_ ? counts.failures : counts.failures > 0;
  }
  for (Finding& finding : report.findings) {
    finding.attempts = runCounts_.at(finding.fault.text()).runs;
    finding.failures = runCounts_.at(finding.fault.text()).failures;
  }
  report.untried = coverage_.untried();
  if (report.runs == 0 && !report.error) report.error = {"no fault was reached"};
  return report;
}

}  // namespace klamm::explore
