// Random logs, and offset lookups by timestamp in them.

#include <unistd.h>

#include <algorithm>
#include <limits>

#include "base/format.h"
#include "conformance/differential/requests/compacted.h"
#include "conformance/differential/requests/suite.h"
#include "conformance/differential/requests/topics.h"
#include "protocol/02_list_offsets.h"
#include "protocol/21_delete_records.h"

namespace klamm::differential {
namespace {

constexpr std::int64_t kBegin = 1'600'000'000'000;  ///< base of the record timestamps: September 2020
constexpr std::int64_t kFuture = 4'000'000'000'000;
constexpr std::int64_t kStamped = std::numeric_limits<std::int64_t>::max();  ///< the time of the last stamped batch

/// The brokers raise the leader epoch by different amounts at startup, so map each epoch to a restart count and compare
/// that.
void noteLeaderEpoch(Peer& peer, const std::string& topic) {
  const std::int32_t epoch = leaderEpoch(peer, topic);
  peer.numbers["epoch"] = epoch;
  for (std::int32_t past = 0; past <= epoch; ++past)
    peer.numbers.emplace(formatted("life of epoch {}", past), peer.number("starts", 0));
}

class TimeSteps {
 public:
  explicit TimeSteps(Random& random) : choices_(random), stamps_(choices_.percent(15)) {}

  [[nodiscard]] std::vector<Step> make() { return choices_.percent(10) ? makeForCompacted() : makeForNew(); }

 private:
  /// Generates only lookups, because all runs share the log.
  std::vector<Step> makeForCompacted() {
    stamps_ = false;
    compacted_ = compactedLog(static_cast<int>(choices_.between(0, kCompactedLogs - 1)));
    std::vector<Step> steps{
        {"the log " + compacted_, [log = compacted_](Peer& peer) { noteLeaderEpoch(peer, log); }, true}};
    while (steps.size() <= 40) steps.push_back(find());
    return steps;
  }

  std::vector<Step> makeForNew() {
    std::vector<Step> steps{create()};
    const std::int64_t count = choices_.between(10, 50);
    const bool restarts = choices_.percent(2);
    while (static_cast<std::int64_t>(steps.size()) <= count) {
      if (restarts && static_cast<std::int64_t>(steps.size()) == count / 2) steps.push_back(restart());
      switch (choices_.weighted({30, 65, 5})) {
        case 0:
          steps.push_back(write());
          break;
        case 1:
          steps.push_back(find());
          break;
        default:
          // Both brokers save the log start on a timer, so it is chance whether a deletion survives the kill.
          steps.push_back(restarts && std::ssize(steps) < count / 2 ? find() : cut());
      }
    }
    return steps;
  }

  Step create() {
    const std::map<std::string, std::string> config{
        {"message.timestamp.type", stamps_ ? "LogAppendTime" : "CreateTime"},
        {"message.timestamp.after.max.ms", std::to_string(std::numeric_limits<std::int64_t>::max())},
        {"retention.ms", "-1"},
        {"segment.ms", choices_.oneOf<std::string>({"1", "200", "500", "604800000"})},
        {"index.interval.bytes", choices_.oneOf<std::string>({"0", "100", "4096"})}};
    return {formatted("a topic with {}", config),
            [=](Peer& peer) {
              createTopic(peer, "log", 1, config);
              noteLeaderEpoch(peer, peer.name("log"));
            },
            true};
  }

  std::int64_t time() {
    if (choices_.percent(3)) return kFuture + choices_.between(0, 2);
    if (choices_.percent(2)) return choices_.between(0, 1);
    return kBegin + choices_.between(0, 1'000);
  }

  Step write() {
    std::vector<std::int64_t> times(static_cast<std::size_t>(choices_.between(1, 6)));
    const std::int64_t first = time();
    const std::int64_t stride = choices_.between(-1, 1) * choices_.between(0, 30);
    const bool disordered = choices_.percent(30);
    for (std::size_t i = 0; i < times.size(); ++i)
      times[i] = disordered ? time() : std::max<std::int64_t>(0, first + stride * static_cast<std::int64_t>(i));
    if (choices_.percent(2)) times.front() = -1;
    const auto codec = static_cast<compress::CompressionType>(choices_.percent(60) ? 0 : choices_.between(1, 4));
    const std::size_t size = choices_.percent(90) ? 10 : 3'000;
    const bool stamps = stamps_;
    return {formatted("records of {} bytes are written, codec {}, at {}", size, static_cast<int>(codec), times),
            [=](Peer& peer) {
              if (stamps) ::usleep(2'000);  // so that no two batches have the same time
              if (times.front() < 0) peer.numbers["has untimed"] = 1;
              produce(peer, "log", 0, makeBatch(times, size, codec), /*version=*/9, stamps);
            }};
  }

  Step find() {
    const std::int16_t version = choices_.version(1, 11);
    std::int64_t at = time();
    if (choices_.percent(35)) at = choices_.between(-7, -1);
    if (stamps_ && choices_.percent(40)) at = kStamped;
    const std::int8_t isolation = version >= 2 && choices_.percent(30) ? 1 : 0;
    const std::int32_t replica = choices_.percent(95) ? -1 : -2;
    std::int64_t epochAhead = choices_.percent(85) ? 0 : choices_.between(-1, 1);
    // The compacted logs from Apache Kafka are in epoch 0. Do not ask for an earlier epoch, because -1 means any epoch.
    if (!compacted_.empty()) epochAhead = std::max<std::int64_t>(epochAhead, 0);
    const bool namesEpoch = version >= 4 && choices_.percent(30);
    const std::int32_t partition = choices_.percent(98) ? 0 : 4;
    return {formatted("the offset at {} is looked up (version {}{}{}{}{})",
                      at == kStamped ? "the last batch's time" : std::to_string(at), version,
                      isolation == 1 ? ", read_committed" : "", replica == -1 ? "" : ", as a debugging consumer",
                      namesEpoch ? formatted(", leader epoch {:+}", epochAhead) : "",
                      partition == 0 ? "" : ", a partition that is not there"),
            [=, compacted = compacted_](Peer& peer) {
              protocol::ListOffsetsRequest request;
              request.replicaId = replica;
              request.isolationLevel = isolation;
              request.topics.emplace_back().name = compacted.empty() ? peer.name("log") : compacted;
              auto& partitionRequest = request.topics.back().partitions.emplace_back();
              partitionRequest.partitionIndex = partition;
              partitionRequest.timestamp = at == kStamped ? peer.number("stamped log", 0) : at;
              if (namesEpoch)
                partitionRequest.currentLeaderEpoch = static_cast<std::int32_t>(peer.number("epoch", 0) + epochAhead);
              peer.send("consumer", request, version,
                        [&peer](const protocol::ListOffsetsResponse& response, Json& json) {
                          show(peer, response.topics.front().partitions.front(), json["topics"][0]["partitions"][0]);
                          json["logStart"] = peer.number("log start", 0);
                          json["hasUntimed"] = peer.numbers.contains("has untimed");
                        });
            }};
  }

  /// Append times and leader epochs differ between the brokers.
  static void show(const Peer& peer, const protocol::ListOffsetsResponse::ListOffsetsPartitionResponse& found,
                   Json& json) {
    if (found.timestamp > kBegin + 100'000'000'000 && found.timestamp < kFuture) json["timestamp"] = "now";
    if (found.leaderEpoch >= 0)
      json["leaderEpoch"] = formatted("of start {}", peer.number(formatted("life of epoch {}", found.leaderEpoch), -1));
  }

  Step cut() {
    const std::int64_t offset = choices_.between(-1, 20);
    return {formatted("records below {} are deleted", offset), [=](Peer& peer) {
              protocol::DeleteRecordsRequest request;
              request.timeoutMs = 10'000;
              request.topics.emplace_back().name = peer.name("log");
              request.topics.back().partitions.push_back({0, offset});
              peer.send("producer", request, /*version=*/2,
                        [&peer](const protocol::DeleteRecordsResponse& response, Json&) {
                          const auto& deleted = response.topics.front().partitions.front();
                          if (deleted.errorCode == ErrorCode::None) peer.numbers["log start"] = deleted.lowWatermark;
                        });
            }};
  }

  static Step restart() {
    return {"the broker is killed and started again", [](Peer& peer) {
              peer.restart();
              ++peer.numbers["starts"];
              awaitTopic(peer, "log");
              noteLeaderEpoch(peer, peer.name("log"));
            }};
  }

  RandomChoices choices_;
  bool stamps_;                 ///< the topic uses LogAppendTime
  std::string compacted_ = {};  ///< name of the shared compacted topic; empty if this run has its own
};

/// Kafka searches only one segment. Deleted records or missing timestamps can make it choose one where it finds
/// nothing, or a deleted record. See docs/deviations.md.
Verdict checkSegment(const Json& ours, const Json& kafkas) {
  if (!ours.is_object() || !kafkas.is_object() || !ours.contains("logStart")) return Verdict::Different;
  const Json& our = ours["topics"][0]["partitions"][0];
  const Json& their = kafkas["topics"][0]["partitions"][0];
  if (our["errorCode"] != 0 || their["errorCode"] != 0) return Verdict::Different;
  const auto start = ours["logStart"].get<std::int64_t>();
  const auto found = their["offset"].get<std::int64_t>();
  const bool mayMiss = start > 0 || ours["hasUntimed"].get<bool>();
  const bool isMissed = mayMiss && found == -1 && our["offset"].get<std::int64_t>() >= start;
  const bool isDeleted = found >= 0 && found < start;
  return isMissed || isDeleted ? Verdict::Same : Verdict::Different;
}

}  // namespace

Suite timesSuite() {
  return {.name = "times",
          .makeSteps = [](Random& random) { return TimeSteps(random).make(); },
          .prepare = makeCompactedLogs,
          .check = checkSegment};
}

}  // namespace klamm::differential
