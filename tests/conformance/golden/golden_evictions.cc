// Compares which fetch sessions our cache and Kafka's keep when they are full.
//
//     golden_evictions < evictions.txt       prints the first difference of each sequence, then "N sequences, K differ"
//
// The input comes from java/EvictionRows.java.

#include <iostream>
#include <optional>

#include "base/format.h"
#include "conformance/golden/columns.h"
#include "replica/fetch_session.h"

namespace {

using namespace klamm;
using broker::FetchSessions;

/// One sequence on our cache. Threading: one thread.
class Sequence {
 public:
  explicit Sequence(std::size_t slots) : sessions_(slots, *random_) {}

  void open(TimePoint now, std::int32_t size) { known_.push_back({.id = fetch({}, now, size), .epoch = 1}); }
  void fetch(TimePoint now, std::size_t number, std::int32_t size) {
    KnownSession& known = known_.at(number);
    (void)fetch(known, now, size);
    ++known.epoch;
  }
  void close(TimePoint now, std::size_t number) {
    protocol::FetchRequest last;
    last.sessionId = known_.at(number).id;
    last.sessionEpoch = -1;
    (void)sessions_.begin(last, /*usesTopicIds=*/false, now);
  }
  /// Returns the numbers of the live sessions. Probing with a wrong epoch does not count as using them.
  [[nodiscard]] std::string alive(TimePoint now) {
    std::vector<std::size_t> numbers;
    for (std::size_t i = 0; i < known_.size(); ++i) {
      protocol::FetchRequest probe;
      probe.sessionId = known_[i].id;
      probe.sessionEpoch = known_[i].epoch + 1;
      if (sessions_.begin(probe, /*usesTopicIds=*/false, now).error == ErrorCode::InvalidFetchSessionEpoch)
        numbers.push_back(i);
    }
    return joinedWith(numbers, " ");
  }

 private:
  struct KnownSession {
    std::int32_t id = 0;
    std::int32_t epoch = 0;
  };

  /// Requests partitions 0 to size - 1 and forgets the others.
  std::int32_t fetch(const KnownSession& known, TimePoint now, std::int32_t size) {
    constexpr std::int32_t kMax = 15;  // maximum partitions per session in EvictionRows.java
    protocol::FetchRequest request;
    request.sessionId = known.id;
    request.sessionEpoch = known.epoch;
    request.topics.emplace_back().topic = "orders";
    for (std::int32_t i = 0; i < size; ++i) request.topics.back().partitions.emplace_back().partition = i;
    if (known.id != 0) request.forgottenTopicsData.emplace_back().topic = "orders";
    for (std::int32_t i = size; known.id != 0 && i < kMax; ++i)
      request.forgottenTopicsData.back().partitions.push_back(i);
    broker::FetchContext context = sessions_.begin(request, /*usesTopicIds=*/false, now);
    return sessions_.finish(context, now).sessionId;
  }

  std::unique_ptr<Random> random_ = seededRandom(1);
  FetchSessions sessions_;
  std::vector<KnownSession> known_;
};

/// Runs one line. Returns the sessions that our cache then holds.
std::string run(Sequence& sequence, const std::vector<std::string>& columns) {
  const TimePoint now{std::chrono::milliseconds(std::stoll(columns.at(1)))};
  const int number = std::stoi(columns.at(2));
  if (columns[0] == "open")
    sequence.open(now, number);
  else if (columns[0] == "fetch")
    sequence.fetch(now, static_cast<std::size_t>(number), std::stoi(columns.at(3)));
  else
    sequence.close(now, static_cast<std::size_t>(number));
  return sequence.alive(now);
}

}  // namespace

int main() {
  std::optional<Sequence> sequence;  // empty after a difference, until the next one begins
  std::size_t sequences = 0;
  std::size_t differences = 0;
  bool ended = false;
  for (std::string line; std::getline(std::cin, line);) {
    const std::vector<std::string> columns = golden::columnsOf(line);
    if (columns[0] == "end") {
      ended = std::stoul(columns.at(1)) == sequences;
    } else if (columns[0] == "cache") {
      sequence.emplace(std::stoul(columns.at(1)));
      ++sequences;
    } else if (sequence) {
      const std::string ours = run(*sequence, columns);
      if (ours == columns.back()) continue;
      std::cout << formatted("sequence {}, '{}': Kafka keeps {}, Klamm {}\n", sequences, line, columns.back(), ours);
      ++differences;
      sequence.reset();
    }
  }
  if (!ended) std::cout << "the last line is missing, or does not count the sequences before it\n";
  std::cout << sequences << " sequences, " << differences << " differ\n";
  return ended && differences == 0 ? 0 : 1;
}
