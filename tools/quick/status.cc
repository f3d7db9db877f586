// klamm status, top and lag: print snapshots of a cluster, once or repeatedly.

#include <algorithm>
#include <future>
#include <thread>

#include "base/clock.h"
#include "base/format.h"
#include "base/time_text.h"
#include "common/client_config.h"
#include "common/duration_option.h"
#include "common/terminal.h"
#include "inspect/inspector.h"
#include "inspect/node_monitor.h"
#include "inspect/topic_details.h"
#include "quick/full_screen.h"
#include "quick/reports.h"

namespace klamm::tools {
namespace quick {
namespace {

constexpr Option kNodeTimeout = {.name = "timeout",
                                 .takes = Takes::Value,
                                 .value = "DURATION",
                                 .help =
                                     "How long a node may take to respond, such as 500ms (default 2s). The first "
                                     "connection gets three times as long, and at least 5s."};
constexpr Option kSnapshotJson = {.name = "json",
                                  .takes = Takes::Nothing,
                                  .value = "",
                                  .help = "Print everything as JSON, one line for each snapshot."};
constexpr Option kInterval = {.name = "interval",
                              .takes = Takes::Value,
                              .value = "DURATION",
                              .help = "The time between snapshots (default 1s).",
                              .letter = 'i'};
constexpr Option kSnapshotCount = {.name = "count",
                                   .takes = Takes::Value,
                                   .value = "N",
                                   .help = "Print this many snapshots one after another, then exit.",
                                   .letter = 'n'};

constexpr Option kStatusOptions[] = {
    kQuickBootstrap,
    kQuickConfig,
    kQuickProperty,
    kNodeTimeout,
    kSnapshotJson,
    schemas::kRegistryOption,
    {"all", Takes::Nothing, "", "Include internal topics, and do not cut the output to one screen.", 'a'},
};

constexpr Option kTopOptions[] = {
    kQuickBootstrap,
    kQuickConfig,
    kQuickProperty,
    kNodeTimeout,
    kSnapshotJson,
    kInterval,
    kSnapshotCount,
    schemas::kRegistryOption,
    {"all", Takes::Nothing, "", "Include internal topics.", 'a'},
};

constexpr Option kLagOptions[] = {
    kQuickBootstrap,
    kQuickConfig,
    kQuickProperty,
    kNodeTimeout,
    kSnapshotJson,
    kInterval,
    kSnapshotCount,
    {"watch", Takes::Nothing, "", "Refresh until you press q. --interval and --count imply this.", 'w'},
};

/// How soon a refreshing view notices a key, a signal or a new size.
constexpr Millis kReactionTime{40};
/// Brokers do not say when a rebalance began, so a single `lag GROUP` watches one for this long.
constexpr Millis kRebalanceWatch{2000};

/// Returns "12:00:00".
std::string clockText(std::chrono::system_clock::time_point time) {
  return localTimeText(std::chrono::duration_cast<Millis>(time.time_since_epoch()).count()).substr(11, 8);
}

/// Returns false if the output is closed.
bool printBlocks(Blocks blocks, const Canvas& canvas) {
  Output out;
  for (const std::string& line : layOut(std::move(blocks), canvas)) out.write(line + "\n");
  out.flush();
  return !out.failed();
}

/// Runs one of the three commands. Threading: one thread.
class SnapshotViewer {
 public:
  SnapshotViewer(std::string_view command, const Arguments& arguments)
      : arguments_(arguments),
        isLag_(command == "lag"),
        properties_(quickProperties(arguments, formatted("klamm-{}", command))),
        timeout_(durationOption(arguments, "timeout", Millis(2000))),
        inspector_(clientConfig(properties_, ClientKind::Admin), timeout_) {
    if (isLag_) {
      scope_.offsetsOf.emplace();
    } else {
      schemas::mergeRegistry(properties_, arguments);
      details_.emplace(properties_, timeout_);
    }
    if (!arguments.words().empty()) scope_.groups = inspect::Scope::Names{arguments.words().front()};
  }

  int showOnce() {
    inspect::Snapshot snapshot = take();
    for (int n = 0; n < 4 && scope_.groups && !snapshot.groups.empty() && snapshot.groups[0].isRebalancing(); ++n) {
      std::this_thread::sleep_for(kRebalanceWatch / 4);
      snapshot = take();
    }
    if (const std::string problem = problemOf(snapshot); !problem.empty()) throw std::runtime_error(problem);
    if (details_) details_->addTo(snapshot, 2 * inspect::longTimeout(timeout_));  // the reads time out before that
    Canvas canvas = outputCanvas();
    canvas.height =
        isLag_ ? Canvas::kUnlimited : std::max<std::size_t>(canvas.height, 24) - 1;  // a line for the prompt
    if (arguments_.has("all")) canvas = {.hasColor = canvas.hasColor};
    if (arguments_.has("json"))
      printJson(snapshot, isLag_);
    else
      printBlocks(report(snapshot, /*hasRates=*/false), canvas);
    return isLag_ && snapshot.lacksGroups ? 1 : 0;
  }

  int watch() {
    const Millis interval = durationOption(arguments_, "interval", Millis(1000));
    const auto count = arguments_.int64("count");
    if (count && *count < 1) throw UsageError("--count must be 1 or more");
    const StopSignal stop;
    std::optional<FullScreen> screen;
    const auto shouldContinue = [&] { return stop.stopped() == 0 && (!screen || screen->handleEvents()); };
    TimePoint due = systemClock().now();
    for (std::int64_t n = 0; n != count; ++n) {
      auto snapshot = takeAt(due, shouldContinue);
      if (!snapshot) break;
      if (n == 0 && !snapshot->error.empty()) throw std::runtime_error(snapshot->error);
      if (details_) details_->addTo(*snapshot, inspect::TopicDetails::kBriefWait);
      // The first snapshot includes connecting, and a rate over a very short time would be noise.
      due = std::max(due + interval, systemClock().now() + interval / 2);
      if (arguments_.has("json")) {
        if (!printJson(*snapshot, isLag_)) break;
        continue;
      }
      if (n == 0 && !count && FullScreen::isAvailable()) screen.emplace();
      Blocks blocks = report(*snapshot, /*hasRates=*/true);
      if (screen) {
        screen->show(std::move(blocks), formatted("Updated at {}. Press q to quit.", clockText(snapshot->takenAt)));
        continue;
      }
      if (n > 0) print("\n");
      blocks.insert(blocks.begin(), {.rows = {Row{Cell{"--- " + clockText(snapshot->takenAt), Style::Dim}}}});
      if (!printBlocks(std::move(blocks), {.width = outputCanvas().width, .hasColor = usesColor()})) break;
    }
    return stop.stopped() == 0 ? 0 : stop.exitCode();
  }

 private:
  inspect::Snapshot take() {
    inspect::Snapshot snapshot = inspector_.take(scope_);
    if (isLag_)
      std::erase_if(snapshot.warnings,
                    [](const auto& warning) { return warning.starts_with(inspect::kNoControllerWarning); });
    return snapshot;
  }

  /// Returns nullopt as soon as shouldContinue() is false, even while a node is silent.
  std::optional<inspect::Snapshot> takeAt(TimePoint due, const std::function<bool()>& shouldContinue) {
    do {
      std::this_thread::sleep_until(std::min(due, systemClock().now() + kReactionTime));
      if (!shouldContinue()) return std::nullopt;
    } while (systemClock().now() < due);
    auto taken = std::async(std::launch::async, [this] { return take(); });
    while (taken.wait_for(kReactionTime) != std::future_status::ready) {
      if (shouldContinue()) continue;
      inspector_.close();
      return std::nullopt;
    }
    return taken.get();
  }

  /// Returns why there is nothing to show, or an empty string.
  [[nodiscard]] std::string problemOf(const inspect::Snapshot& snapshot) const {
    if (!snapshot.error.empty() || !scope_.groups) return snapshot.error;
    if (snapshot.groups.empty())
      return formatted("group '{}' does not exist; klamm lag lists the groups", *scope_.groups->begin());
    const inspect::GroupStatus& group = snapshot.groups.front();
    return group.error.empty() || !group.findings.empty() ? "" : formatted("group '{}': {}", group.id, group.error);
  }

  [[nodiscard]] Blocks report(const inspect::Snapshot& snapshot, bool hasRates) const {
    if (const std::string problem = problemOf(snapshot); !problem.empty())
      return {{.rows = {Row{{"error:", Style::Red}, {problem}}, Row{Cell{"Still trying.", Style::Dim}}}}};
    const ReportOptions options{
        .hasRates = hasRates, .hasInternalTopics = arguments_.has("all"), .groupsDigits = isTerminal(1)};
    if (!isLag_) return clusterReport(snapshot, options);
    return scope_.groups ? lagReport(snapshot, options) : groupsReport(snapshot, options);
  }

  const Arguments& arguments_;
  const bool isLag_;
  PropertyMap properties_;
  const Millis timeout_;
  inspect::Inspector inspector_;
  std::optional<inspect::TopicDetails> details_;
  inspect::Scope scope_;
};

int runViewer(std::string_view command, const Arguments& arguments) {
  if (arguments.words().size() > (command == "lag" ? 1U : 0U))
    throw UsageError("unexpected argument " + arguments.quoted(arguments.words().back()));
  SnapshotViewer viewer(command, arguments);
  const bool refreshes =
      command == "top" || arguments.has("watch") || arguments.has("interval") || arguments.has("count");
  return refreshes ? viewer.watch() : viewer.showOnce();
}

}  // namespace
}  // namespace quick

extern const Command kStatusCommand = {
    .summary = "Shows a cluster's nodes, controller, topics, unhealthy partitions and lag.",
    .usage = "[-b HOST:PORT] [--all] [--json]",
    .examples =
        "  klamm status\n"
        "  klamm status -b kafka.test:9093 -F login.properties\n"
        "  klamm status --json | jq '.topics[] | select(.health != \"healthy\") | .name'\n",
    .options = quick::kStatusOptions,
    .takesWords = true,
    .run = [](const Arguments& arguments) { return quick::runViewer("status", arguments); }};

extern const Command kTopCommand = {
    .summary = "Refreshes a cluster's status, with records per second, until you press q.",
    .usage = "[-b HOST:PORT] [--interval DURATION] [--json]",
    .examples =
        "  klamm top\n"
        "  klamm top --interval 5s\n"
        "  klamm top --json -n 10 | jq -c '.topics[] | [.name, .rate]'\n",
    .options = quick::kTopOptions,
    .takesWords = true,
    .run = [](const Arguments& arguments) { return quick::runViewer("top", arguments); }};

extern const Command kLagCommand = {
    .summary = "Shows how far consumer groups and share groups are behind, and why they are stuck.",
    .usage = "[GROUP] [-b HOST:PORT] [--watch] [--json]",
    .examples =
        "  klamm lag                    one row for each group\n"
        "  klamm lag billing            one row for each partition\n"
        "  klamm lag billing --watch\n"
        "  klamm lag billing --json | jq '.groups[0].lag'\n",
    .options = quick::kLagOptions,
    .takesWords = true,
    .run = [](const Arguments& arguments) { return quick::runViewer("lag", arguments); }};

}  // namespace klamm::tools
