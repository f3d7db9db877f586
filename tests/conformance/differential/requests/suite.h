#pragma once
// A suite defines how to generate random request sequences and where the brokers' responses may differ.

#include <functional>
#include <string>
#include <utility>
#include <vector>

#include "base/random.h"
#include "conformance/differential/requests/peer.h"

namespace klamm::differential {

/// One step of a sequence. Steps are generated in advance and look up ids, generations and offsets in the peer when
/// they run. A sequence therefore stays valid when steps are dropped. Threading: immutable.
struct Step {
  std::string text = {};  ///< human-readable description
  std::function<void(Peer&)> run = {};
  bool isNeeded = false;  ///< never dropped, because other steps depend on it
};

enum class Verdict { Same, Different, Undecided };

struct Suite {
  std::string name = {};
  std::function<std::vector<Step>(Random&)> makeSteps = {};
  /// Runs once before all sequences, with separate peers (ours, Kafka's).
  std::function<void(Peer&, Peer&)> prepare = [](Peer&, Peer&) {};
  /// Runs on both peers after each sequence, however it ends.
  std::function<void(Peer&)> cleanUp = [](Peer&) {};
  /// Runs on both peers if requests are pending. Returns once each request is answered or blocked on another.
  std::function<void(Peer&)> barrier = [](Peer& peer) { peer.awaitResponses(); };
  /// Checks two responses that differ (ours, Kafka's). Undecided means that both are valid, and ends the run.
  std::function<Verdict(const Json&, const Json&)> check = [](const Json&, const Json&) { return Verdict::Different; };
  /// Further settings for klamm-broker's file.
  std::vector<std::pair<std::string, std::string>> config = {};
};

[[nodiscard]] Suite consumersSuite();
[[nodiscard]] Suite groupsSuite();
[[nodiscard]] Suite sessionsSuite();
[[nodiscard]] Suite settingsSuite();
[[nodiscard]] Suite shareFetchesSuite();
[[nodiscard]] Suite shareGroupsSuite();
[[nodiscard]] Suite shareStatesSuite();
[[nodiscard]] Suite timesSuite();

/// Seeded random choices. Threading: one thread.
class RandomChoices {
 public:
  explicit RandomChoices(Random& random) : random_(random) {}
  [[nodiscard]] bool percent(std::uint64_t of100) { return random_.below(100) < of100; }
  /// Returns a number in [low, high].
  [[nodiscard]] std::int64_t between(std::int64_t low, std::int64_t high) {
    return low + static_cast<std::int64_t>(random_.below(static_cast<std::uint64_t>(high - low) + 1));
  }
  [[nodiscard]] std::int16_t version(std::int16_t low, std::int16_t high) {
    return static_cast<std::int16_t>(between(low, high));
  }
  template <class T>
  [[nodiscard]] T oneOf(const std::vector<T>& choices) {
    return choices[random_.below(choices.size())];
  }
  /// Returns an index with a probability proportional to its weight.
  [[nodiscard]] std::size_t weighted(const std::vector<std::uint64_t>& weights) {
    std::uint64_t sum = 0;
    for (const std::uint64_t weight : weights) sum += weight;
    std::uint64_t left = random_.below(sum);
    std::size_t at = 0;
    while (left >= weights[at]) {
      left -= weights[at];
      ++at;
    }
    return at;
  }

 private:
  Random& random_;
};

}  // namespace klamm::differential
