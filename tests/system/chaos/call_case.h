#pragma once
// A test case that checks that a call returns in time. It consists of a blocking call, the broker's condition, and an
// interruption.

#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "base/clock.h"

namespace klamm::chaos {

/// The broker's condition during the call.
enum class BrokerCondition : std::uint8_t {
  Up,
  Slow,        ///< every byte is delayed by about 30 ms
  Down,        ///< connects are refused
  Silent,      ///< accepts connections but never responds
  SlowName,    ///< the broker's name takes 10 s to resolve
  GoesDown,    ///< in the middle of the call
  GoesSilent,  ///< in the middle of the call
  ComesBack,   ///< silent at first
};

enum class ClientKind : std::uint8_t { Producer, Consumer, Admin };

/// A deliberate defect that the cases must find. This tests the cases themselves.
enum class Mutant : std::uint8_t {
  Nothing,
  LostWakeup,  ///< wakeup() does nothing
  LateClose,   ///< close() takes as long as the timeout of the concurrent calls
};

/// How far a call may exceed its timeout before it counts as late. A loaded machine can stall for seconds.
inline constexpr Millis kCallSlack{10'000};
/// An interrupted call uses this value for all its timeouts, so that only the interruption can end it in time.
inline constexpr Millis kLongTimeout{40'000};

/// Threading: value type.
struct CallCase {
  std::uint64_t seed = 0;
  ClientKind client = {};
  std::size_t call = 0;  ///< index into that client's calls
  BrokerCondition condition = {};
  bool prepared = false;       ///< the client was connected, and a consumer had its partitions, before the fault
  bool inGroup = false;        ///< the consumer subscribes instead of calling assign()
  Millis limit{0};             ///< timeout for an uninterrupted call, passed as an argument or configured
  bool interrupted = false;    ///< close() by another thread (producer, admin), wakeup() (consumer)
  Millis interruptAfter{0};    ///< 0 interrupts before the call, which must then return at once
  Millis changeAfter{0};       ///< when the broker goes down, falls silent or comes back
  Millis closeLimit{0};        ///< timeout of the close() that interrupts or follows the call
  bool wakeupInClose = false;  ///< a consumer's close() must tolerate this
  bool longRequests = false;   ///< request.timeout.ms is huge, so the call's own timeout must end it
  Mutant mutant = {};          ///< set only when testing the cases themselves
  Millis longTimeout = kLongTimeout;
  Millis slack = kCallSlack;

  /// Returns the timeout to pass to the call.
  [[nodiscard]] Millis given() const noexcept { return interrupted ? longTimeout : limit; }
  /// Returns request.timeout.ms for a consumer or admin client. A client that is warmed up first (`prepared`) must be
  /// able to connect even if the machine stalls for seconds.
  [[nodiscard]] Millis requestTimeout() const noexcept {
    return interrupted || longRequests ? longTimeout : Millis(prepared ? 5000 : 400);
  }
  /// Returns the time within which the call must end, regardless of its timeout.
  [[nodiscard]] Millis allowed() const noexcept;
  [[nodiscard]] std::string toString() const;
};

/// Any pairCount() consecutive seeds cover each pair of call and broker condition once. Everything else is random.
[[nodiscard]] CallCase caseOf(std::uint64_t seed);
[[nodiscard]] std::size_t pairCount();
/// Returns the index of the case's pair, below pairCount().
[[nodiscard]] std::size_t pairOf(const CallCase& callCase);

/// Threading: value type.
struct CaseReport {
  std::vector<std::string> failures = {};
  Millis late{0};  ///< the largest overrun of any timeout
};

/// The environment of a case. Threading: any thread.
class CallEnvironment {
 public:
  virtual ~CallEnvironment() = default;
  /// Returns bootstrap.servers. With BrokerCondition::SlowName, the name resolves slowly.
  [[nodiscard]] virtual std::string bootstrap(BrokerCondition condition) const = 0;
  /// Applies the initial state of the condition or, if `changed` is set, its later state.
  virtual void setCondition(BrokerCondition condition, bool changed) = 0;
};

/// Notes what one thread of a case found. Threading: one thread.
class CaseFindings {
 public:
  explicit CaseFindings(Millis slack) : slack_(slack) {}
  /// Runs `call`, which must finish within `limit`.
  void timed(const std::string& what, Millis limit, const std::function<void()>& call);
  void failure(std::string text) { report_.failures.push_back(std::move(text)); }
  void add(CaseReport other);
  [[nodiscard]] CaseReport& report() noexcept { return report_; }

 private:
  Millis slack_;
  CaseReport report_;
};

// Each client's calls are defined in its *_calls.cc file.
[[nodiscard]] const std::vector<std::string>& producerCalls();
[[nodiscard]] const std::vector<std::string>& consumerCalls();
[[nodiscard]] const std::vector<std::string>& adminCalls();
void runProducerCase(const CallCase& callCase, CallEnvironment& environment, CaseFindings& findings);
void runConsumerCase(const CallCase& callCase, CallEnvironment& environment, CaseFindings& findings);
void runAdminCase(const CallCase& callCase, CallEnvironment& environment, CaseFindings& findings);

/// The caller's watchdog must catch calls that never return.
[[nodiscard]] CaseReport runCase(const CallCase& callCase, CallEnvironment& environment);

}  // namespace klamm::chaos
