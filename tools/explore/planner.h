#pragma once
// Chooses the faults to try, from the requests of runs without a fault.

#include <klamm/broker/faults.h>

#include <algorithm>
#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "base/clock.h"

namespace klamm::explore {

using broker::RecordedRequest;
using Requests = std::vector<RecordedRequest>;
using Topics = std::set<std::string>;

enum class FaultKind : std::uint8_t {
  None,
  LoseRequest,
  LoseResponse,
  KillNode,
  Reject,
  Evict,
  CrashBefore,
  CrashAfter,
  KillLeader,
  RejectLong,
  CrashInHang
};

/// How long a long fault lasts. It exceeds the default interval of automatic commits, which is 5 s.
inline constexpr Millis kLongFault{6000};

/// How far the program is separate from its check. Each level allows more faults.
enum class Separation : std::uint8_t { None, Function, Process };

/// One fault at one request, written as "crash-before Produce#2 client=billing", or "none".
struct Fault {
  FaultKind kind = FaultKind::None;
  std::string api = {};
  int ordinal = 0;          ///< from 1, among the requests that counts() accepts
  std::string client = {};  ///< empty: any
  std::string topic = {};   ///< empty: any

  // These come from earlier runs, and are not part of the text.
  bool waitsLonger = false;  ///< repeats a run for which Outcome::mayHaveWaitedTooLittle()
  Topics changelogs = {};    ///< see Outcome

  /// Throws InvalidConfigurationException.
  [[nodiscard]] static Fault parse(std::string_view text);
  [[nodiscard]] std::string text() const;
  /// Returns the client and the topic as options of a fault command, each after a space.
  [[nodiscard]] std::string filter() const;
  [[nodiscard]] bool counts(const RecordedRequest& request) const;
  [[nodiscard]] bool hits(const RecordedRequest& request) const { return counts(request) && !request.fault.empty(); }
  [[nodiscard]] std::optional<RecordedRequest> firstHitIn(const Requests& requests) const;
  [[nodiscard]] bool isCrash() const {
    return kind == FaultKind::CrashBefore || kind == FaultKind::CrashAfter || kind == FaultKind::CrashInHang;
  }
  [[nodiscard]] bool isRejection() const { return kind == FaultKind::Reject || kind == FaultKind::RejectLong; }
  /// Returns true if it also hits the following requests, for kLongFault or until the program exits.
  [[nodiscard]] bool isLong() const { return kind == FaultKind::RejectLong || kind == FaultKind::CrashInHang; }
  [[nodiscard]] Separation needs() const;
};

/// What the user wants explored. An empty list selects the default.
struct Selection {
  bool all = false;  ///< every request, instead of the first two and the last of each series
  std::vector<std::string> faults = {};
  std::vector<std::string> apis = {};
  std::vector<std::string> clients = {};

  /// Throws InvalidConfigurationException for an unknown name.
  void check() const;
};

struct Plan {
  std::vector<Fault> faults;
  std::set<std::string> notes;  ///< what was left out, and why
};

/// Takes the requests of two runs, so that it can recognise generated names and varying batches. `replicated` is
/// Outcome::replicated of the first.
[[nodiscard]] Plan makePlan(const Requests& first, const Requests& second, const Selection& selection,
                            const Topics& replicated);

[[nodiscard]] std::string_view nameOf(FaultKind kind);
/// Returns the requests that `series` counts.
[[nodiscard]] Requests seriesIn(const Requests& requests, const Fault& series);
[[nodiscard]] bool namesAnyOf(const RecordedRequest& request, const Topics& topics);
/// Returns the topics of the Produce requests, or only of those with a `detail` such as "acks=1".
[[nodiscard]] Topics topicsWrittenBy(const Requests& requests, std::optional<std::string_view> detail = {});
/// Returns an error that clients do not retry, or an empty string if the API has none.
[[nodiscard]] std::string_view rejectionOf(std::string_view api);
[[nodiscard]] bool hasDefaultApi(const RecordedRequest& request);
[[nodiscard]] bool isJoin(const RecordedRequest& request);
/// Returns whether a fault command can take this name.
[[nodiscard]] bool isWord(std::string_view name);
[[noreturn]] void rejectOption(const std::string& message);

[[nodiscard]] bool isListed(const auto& names, std::string_view name) {
  return std::find(std::begin(names), std::end(names), name) != std::end(names);
}

}  // namespace klamm::explore
