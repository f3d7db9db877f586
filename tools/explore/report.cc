#include "explore/report.h"

#include <algorithm>
#include <cctype>
#include <sstream>
#include <utility>
#include <variant>

#include "base/check.h"
#include "base/format.h"
#include "base/peer_text.h"
#include "base/text.h"
#include "json/json_text.h"

namespace klamm::explore {
namespace {

using Lines = std::vector<std::string>;

constexpr std::size_t kLinesBefore = 4;
constexpr std::size_t kLinesAfter = 7;
constexpr std::size_t kLinesAroundEvent = 2;
constexpr std::size_t kOutputLines = 12;

struct FaultWording {
  FaultKind kind;
  /// {0} is the request, {1} "stored" or "applied", {2} the node, {3} the error and {4} the duration.
  std::string_view clause;
  std::string_view mark;  ///< in the timeline
  std::string_view produceHint;
  std::string_view otherHint;
};

constexpr std::string_view kResendHint =
    "The client cannot know that the records were stored. Without enable.idempotence, a retry stores them twice.";
constexpr std::string_view kUnknownHint =
    "A call that fails may still have taken effect. Retry it instead of repeating the work.";
constexpr std::string_view kEvictHint =
    "A rebalance can take partitions away at any time. Drop unfinished work, and go back to the committed offsets.";
constexpr std::string_view kRepeatHint =
    "A restart repeats the work since the last commit. Make that harmless, or put work and offsets in one transaction.";
constexpr std::string_view kRewindHint =
    "A failed commit or an abort does not move the consumer. Seek back to the committed offsets, or exit.";
constexpr std::string_view kEvictionHint =
    "Records that are repeated may come from the eviction: a member that waits longer than max.poll.interval.ms or "
    "session.timeout.ms loses its partitions. Raise those, or make repeating harmless. Otherwise: ";

constexpr std::string_view kEvictionErrors[] = {"UNKNOWN_MEMBER_ID", "FENCED_MEMBER_EPOCH"};

constexpr FaultWording kWordings[] = {
    {.kind = FaultKind::LoseRequest,
     .clause = "The program's {0} was lost with its connection",
     .mark = "lost",
     .produceHint =
         "Let the producer retry, with enable.idempotence to keep the order, and check the result of every send.",
     .otherHint = "Not every client repeats a lost request. Check the result of the call, and retry it."},
    {.kind = FaultKind::LoseResponse,
     .clause = "The response to the program's {0} was lost",
     .mark = "applied, but its response is lost",
     .produceHint = kResendHint,
     .otherHint = kUnknownHint},
    {.kind = FaultKind::KillNode,
     .clause = "Node {2} {1} the program's {0} but died before it responded",
     .mark = "applied, but gets no response",
     .produceHint = kResendHint,
     .otherHint = kUnknownHint},
    {.kind = FaultKind::Reject,
     .clause = "The program's {0} was rejected with {3}",
     .mark = "rejected",
     .produceHint =
         "Check the result of every send before you commit its input. flush() can succeed although a send has failed.",
     .otherHint = kRewindHint},
    {.kind = FaultKind::Evict,
     .clause = "The program was removed from its group just before its {0} arrived",
     .mark = "arrives after the removal",
     .produceHint = kEvictHint,
     .otherHint = kEvictHint},
    {.kind = FaultKind::CrashBefore,
     .clause = "The program crashed before its {0} was {1}",
     .mark = "never arrives",
     .produceHint =
         "A send is lost in a crash until it is acknowledged. Only then commit the input, or mark it as done.",
     .otherHint = kRepeatHint},
    {.kind = FaultKind::CrashAfter,
     .clause = "The program crashed just after its {0} was {1}",
     .mark = "applied",
     .produceHint = kRepeatHint,
     .otherHint =
         "A restart skips all committed input, and repeats the rest. Commit exactly the work that is durable."},
    {.kind = FaultKind::KillLeader,
     .clause = "Node {2} acknowledged the program's {0} but died before a follower had it",
     .mark = "acknowledged, and then lost",
     .produceHint = "With acks=1, only the leader has a record when it responds. Use acks=all.",
     .otherHint = ""},
    {.kind = FaultKind::RejectLong,
     .clause = "The program's {0} and all that followed were rejected with {3} for {4}",
     .mark = "the first to be rejected",
     .produceHint = "An error can outlast any number of retries. Never skip a failed send: keep trying, or exit before "
                    "you commit.",
     .otherHint = kRewindHint},
    {.kind = FaultKind::CrashInHang,
     .clause = "The program's {0} hung for {4} and was never {1}",
     .mark = "hangs, and never arrives",
     .produceHint = "Timeouts expire and automatic commits go on while a send hangs. Commit the input, or store its "
                    "offset, only after the acknowledgement.",
     .otherHint = kRepeatHint},
};

[[nodiscard]] FaultWording wordingOf(const Fault& fault) {
  for (const FaultWording& wording : kWordings)
    if (wording.kind == fault.kind) return wording;
  KLAMM_CHECK(fault.kind == FaultKind::None);
  return {};
}

[[nodiscard]] std::string_view hintWithoutFault(const Outcome& outcome) {
  if (!outcome.hasRequests())
    return "No request reached the cluster. Its address changes with each run; a command finds it in "
           "KAFKA_BOOTSTRAP_SERVERS.";
  if (outcome.stop == StopReason::WithoutLag && !outcome.failure.isFinal)
    return "The program may commit before its work is done, so that stopping it loses that work.";
  if (outcome.stop == StopReason::WithChangelogLag && !outcome.failure.isFinal)
    return "The program was stopped with lag in a topic that it writes itself. If that topic is input, the program "
           "must commit it within half of the timeout.";
  if (outcome.stop == StopReason::Never && outcome.failure.isFinal && outcome.separation != Separation::Function)
    return "A service that never exits needs --until-committed (until_committed in pytest) with its group. It must "
           "read "
           "from the earliest offset, and commit the offset after its last record.";
  return {};
}

[[nodiscard]] std::string_view hintOf(const Fault& fault, const Outcome& outcome) {
  if (fault.kind == FaultKind::None) return hintWithoutFault(outcome);
  if (!outcome.isReached) return "The test also fails without a fault. It may be flaky, or keep state between runs.";
  if (outcome.failure.isFinal || outcome.stop == StopReason::WhenIdle)
    return "The program has stalled. Look for a call without a timeout, a dead thread, or input that it has skipped.";
  if (const auto hit = fault.firstHitIn(outcome.history); hit && hit->detail == "acks=0")
    return "With acks=0, the producer never learns whether a record was stored. Use acks=all.";
  if (fault.api == "OffsetCommit" && (fault.isRejection() || fault.kind == FaultKind::Evict))
    return "Any commit can fail, and its records then come again. Handle the error, and make repeating them harmless.";
  return fault.api == "Produce" ? wordingOf(fault).produceHint : wordingOf(fault).otherHint;
}

[[nodiscard]] std::string ordinalText(int number) {
  constexpr const char* kEndings[] = {"th", "st", "nd", "rd"};
  return formatted("{}{}", number, kEndings[number % 10 > 3 || number / 10 % 10 == 1 ? 0 : number % 10]);
}

/// Removes colours and other control characters, and shortens the line.
[[nodiscard]] std::string plainLine(std::string_view line) {
  std::string plain;
  for (std::size_t at = 0; at < line.size(); ++at) {
    if (line.substr(at).starts_with("\x1b["))
      at = std::min(line.find_first_not_of("0123456789;?", at + 2), line.size());
    else
      plain += static_cast<unsigned char>(line[at]) < ' ' ? ' ' : line[at];
  }
  plain.erase(plain.find_last_not_of(' ') + 1);
  return shortened(plain, 240);
}

[[nodiscard]] bool startsFailure(const std::string& line) {
  constexpr std::string_view kSigns[] = {"AssertionError", "AssertionFailed", "--- FAIL",
                                         "panic:",         "Exception in",    "  error: "};
  return std::ranges::any_of(kSigns, [&](std::string_view sign) { return line.find(sign) != std::string::npos; });
}

/// Keeps the end, where Python has its message, and the lines from a test runner's first failure or else the start.
[[nodiscard]] std::string excerptOf(const std::string& output) {
  Lines lines;
  std::istringstream stream(output);
  for (std::string line; std::getline(stream, line);)
    if (!trimmed(line).empty()) lines.push_back(plainLine(line));
  if (const auto sign = std::ranges::find_if(lines, startsFailure); sign != lines.end() && lines.size() > kOutputLines)
    lines.erase(lines.begin(), std::min(sign, lines.end() - kOutputLines));
  if (lines.size() > kOutputLines) {
    const auto gap = lines.erase(lines.begin() + 4, lines.end() - (kOutputLines - 4));
    *gap = "...";
  }
  return joinedWith(lines, "\n");
}

[[nodiscard]] std::string quotedOutput(const std::string& excerpt) {
  std::string text;
  std::istringstream stream(excerpt);
  for (std::string line; std::getline(stream, line);) text += "   | " + line + "\n";
  return text;
}

[[nodiscard]] std::string subjectOf(const RecordedRequest& request) {
  Lines parts = request.topics;
  if (parts.empty() && !request.group.empty()) parts.push_back("group " + request.group);
  if (!request.detail.empty()) parts.push_back(request.detail);
  return shortened(plainLine(joinedWith(parts, ", ")), 60);
}

[[nodiscard]] bool isLeave(const RecordedRequest& request) {
  return request.api == "LeaveGroup" || request.detail == "leave";
}

/// Returns the request that shows that a long fault has cost the program its place in a group, or null. A client leaves
/// by itself after max.poll.interval.ms. It also leaves when the program exits, which ends the fault early.
[[nodiscard]] const RecordedRequest* evictionIn(const Fault& fault, const Outcome& outcome) {
  const auto hit = fault.firstHitIn(outcome.history);
  if (!fault.isLong() || !hit) return nullptr;
  const RecordedRequest* leave = nullptr;
  for (const RecordedRequest& entry : outcome.history) {
    if (entry.number < hit->number) continue;
    const bool isDuringFault = Millis(entry.time - hit->time) < outcome.faultDuration;
    if (isListed(kEvictionErrors, entry.error)) return leave != nullptr ? leave : &entry;
    if (isDuringFault && leave != nullptr && isJoin(entry)) return leave;
    if (isDuringFault && leave == nullptr && isLeave(entry)) leave = &entry;
  }
  return outcome.faultDuration >= kLongFault ? leave : nullptr;
}

[[nodiscard]] std::string summaryOf(const Fault& fault, const Outcome& outcome) {
  if (fault.kind == FaultKind::None) return formatted("Without a fault, {}.", outcome.failure.description);
  if (!outcome.isReached) return formatted("The fault was not reached, but {}.", outcome.failure.description);
  const RecordedRequest hit = fault.firstHitIn(outcome.history).value_or(RecordedRequest());
  std::string request = ordinalText(fault.ordinal) + " " + fault.api;
  if (!subjectOf(hit).empty()) request += " (" + subjectOf(hit) + ")";
  const std::string_view done = fault.api == "Produce" ? "stored" : "applied";
  const auto rejection = rejectionOf(fault.api);
  const std::string seconds = secondsText(outcome.faultDuration);
  std::string summary =
      formatArguments(wordingOf(fault).clause, std::make_format_args(request, done, hit.node, rejection, seconds));
  summary += formatted(", and {}.", outcome.failure.description);
  if (const RecordedRequest* eviction = evictionIn(fault, outcome))
    summary += formatted(" During the fault, the program was evicted from group {}{}.", plainLine(eviction->group),
                         isLeave(*eviction) ? " or left it" : "");
  return summary;
}

[[nodiscard]] bool isWorthShowing(const Fault& fault, const RecordedRequest& entry) {
  if (entry.error.empty() ? isJoin(entry) : entry.api.ends_with("Heartbeat")) return true;
  return entry.api == fault.api || hasDefaultApi(entry);
}

/// Replaces each stretch of lines that are not `kept` with its length.
[[nodiscard]] Lines abridged(const Lines& lines, const std::set<std::size_t>& kept) {
  Lines shown;
  for (std::size_t at = 0; at < lines.size();) {
    const auto next = kept.lower_bound(at);
    const std::size_t omitted = std::min(next == kept.end() ? lines.size() : *next, lines.size()) - at;
    shown.push_back(omitted > 1 ? formatted("{:11}({} more)", "", omitted) : lines[at]);
    at += std::max<std::size_t>(omitted, 1);
  }
  return shown;
}

using TimelineEntry = std::variant<const RecordedRequest*, const Event*>;

[[nodiscard]] std::int64_t timeOf(const TimelineEntry& entry) {
  return std::visit([](const auto* requestOrEvent) { return requestOrEvent->time; }, entry);
}

/// Keeps the requests in their order, and puts each event before the first entry with a later time.
[[nodiscard]] std::vector<TimelineEntry> entriesOf(const Outcome& outcome) {
  std::vector<TimelineEntry> entries;
  for (const RecordedRequest& request : outcome.history) entries.emplace_back(&request);
  for (const Event& event : outcome.events) {
    const auto isLater = [&](const TimelineEntry& entry) { return timeOf(entry) > event.time; };
    entries.emplace(std::ranges::find_if(entries, isLater), &event);
  }
  return entries;
}

/// Shows the fault, everything else that the explorer has done, and the requests around those.
[[nodiscard]] Lines timelineOf(const Fault& fault, const Outcome& outcome) {
  const RecordedRequest* eviction = evictionIn(fault, outcome);
  Lines lines;
  std::set<std::size_t> kept;
  const auto keep = [&](std::size_t before, std::size_t after) {
    for (std::size_t at = lines.size() - std::min(before, lines.size()); at <= lines.size() + after; ++at)
      kept.insert(at);
  };
  const std::vector<TimelineEntry> entries = entriesOf(outcome);
  const auto addLine = [&](std::int64_t time, const std::string& text) {
    lines.push_back(plainLine(formatted("{:>6} ms  {}", time - timeOf(entries.front()), text)));
  };
  bool hasHit = false;
  int ordinal = 0;
  for (const TimelineEntry& entry : entries) {
    if (std::holds_alternative<const Event*>(entry)) {
      const Event& event = *std::get<const Event*>(entry);
      keep(kLinesAroundEvent, kLinesAroundEvent);
      addLine(event.time, "** " + event.text);
      continue;
    }
    const RecordedRequest& request = *std::get<const RecordedRequest*>(entry);
    if (!isWorthShowing(fault, request) && &request != eviction) continue;
    std::string name = request.api;
    if (fault.counts(request)) {
      ++ordinal;
      name = formatted("{}#{}", fault.api, ordinal);
    }
    std::string text = formatted("{:<17} {}: {}", name, shortened(request.clientId, 30), subjectOf(request));
    if (!request.error.empty()) text += " -> " + request.error;
    if (fault.hits(request) && !hasHit) {
      hasHit = true;
      keep(kLinesBefore, kLinesAfter);
      text += formatted("   <== {}", wordingOf(fault).mark);
    } else if (fault.hits(request) && fault.kind == FaultKind::CrashInHang) {
      text += "   <== hangs too";
    }
    if (&request == eviction) {
      text += "   <== loses its partitions, so uncommitted records are repeated";
      keep(kLinesAroundEvent, kLinesAroundEvent);
    }
    addLine(request.time, text);
  }
  if (!hasHit) keep(kLinesBefore, 0);
  return abridged(lines, kept);
}

[[nodiscard]] std::string runsText(int count) { return formatted("{} run{}", count, count == 1 ? "" : "s"); }

[[nodiscard]] std::string detailsOf(const Finding& finding) {
  std::string text = quotedOutput(finding.failure.output) + "\n";
  for (const std::string& line : finding.timeline) text += "   " + line + "\n";
  if (!finding.timeline.empty()) text += "\n";
  if (!finding.hint.empty()) text += formatted("   Hint: {}\n", finding.hint);
  const std::string similar = joinedWith(finding.similar, ", ");
  if (!similar.empty()) text += formatted("   Also fails with: {}\n", shortened(similar, 200));
  const std::string count = formatted("Fails in {} of {} runs. ", finding.failures, finding.attempts);
  return text + formatted("   {}To replay it:\n     {}\n", finding.attempts > 1 ? count : "", finding.replay);
}

[[nodiscard]] JsonText jsonOf(const Finding& finding) {
  return JsonText::object({{"fault", finding.fault.text()},
                           {"summary", finding.summary},
                           {"failure", finding.failure.description},
                           {"output", finding.failure.output},
                           {"timeline", JsonText::array(finding.timeline)},
                           {"hint", finding.hint},
                           {"replay", finding.replay},
                           {"failures", finding.failures},
                           {"attempts", finding.attempts},
                           {"similar", JsonText::array(finding.similar)}});
}

}  // namespace

Finding::Finding(const Fault& cause, const Outcome& outcome)
    : fault(cause),
      isReached(outcome.isReached),
      failure{outcome.failure.description, excerptOf(outcome.failure.output)},
      summary(summaryOf(cause, outcome)),
      timeline(timelineOf(cause, outcome)),
      hint(hintOf(cause, outcome)) {
  if (evictionIn(cause, outcome) != nullptr) hint.insert(0, kEvictionHint);
}

std::string Report::text() const {
  std::string text;
  for (std::size_t i = 0; i < findings.size(); ++i)
    text += formatted("{}. {}\n{}\n", i + 1, findings[i].summary, detailsOf(findings[i]));
  if (error)
    text += formatted("{}: {}.\n{}", runs == 0 ? "Nothing was explored" : "The exploration is incomplete",
                      error.description, baseline ? detailsOf(*baseline) : quotedOutput(excerptOf(error.output)));
  if (!unreached.empty()) text += "Not reached, so neither passed nor failed (the number of requests can vary):\n";
  for (const std::string& fault : unreached) text += "   " + fault + "\n";
  if (exitCode() == 0 && !untried.empty()) text += formatted("Not tried:\n   {}\n", joinedWith(untried, "\n   "));
  for (const std::string& note : notes) text += note + "\n";
  if (runs == 0) return text;
  return text + formatted("{}, {} failed{}\n", runsText(runs), failed,
                          unreached.empty() ? "" : formatted(", {} not reached", unreached.size()));
}

std::string Report::json() const {
  constexpr const char* kResults[] = {"passed", "failed", "unexplored"};
  std::vector<JsonText> items;
  for (const Finding& finding : findings) items.push_back(jsonOf(finding));
  const JsonText cause = error ? JsonText(trimmed(error.description + "\n" + excerptOf(error.output))) : nullptr;
  return JsonText::object({{"result", kResults[exitCode()]},
                           {"runs", runs},
                           {"failed", failed},
                           {"findings", JsonText::array(items)},
                           {"unreached", JsonText::array(unreached)},
                           {"untried", JsonText::array(untried)},
                           {"notes", JsonText::array(notes)},
                           {"error", cause}})
      .text();
}

std::string secondsText(Millis time) {
  const double seconds = std::chrono::duration<double>(time).count();
  return seconds < 10 ? formatted("{:.2g} s", seconds) : formatted("{:.0f} s", seconds);
}

std::string shellWord(std::string_view word) {
  const auto isPlain = [](unsigned char c) {
    return std::isalnum(c) != 0 || std::string_view("-_./=:,+@").find(static_cast<char>(c)) != std::string_view::npos;
  };
  if (!word.empty() && std::ranges::all_of(word, isPlain)) return std::string(word);
  std::string quoted = "'";
  for (const char c : word) quoted += c == '\'' ? std::string("'\\''") : std::string(1, c);
  return quoted + "'";
}

}  // namespace klamm::explore
