// Random sequences of session fetches (KIP-227), while topics are written to, trimmed, deleted and recreated.

#include <algorithm>
#include <array>
#include <set>

#include "base/format.h"
#include "conformance/differential/requests/suite.h"
#include "conformance/differential/requests/topics.h"
#include "protocol/01_fetch.h"
#include "protocol/21_delete_records.h"
#include "record/batch.h"

namespace klamm::differential {
namespace {

constexpr std::int32_t kUnlimited = 1 << 20;  ///< more bytes than any sequence writes

struct FetchedPartition {
  std::string topic = {};
  std::int32_t partition = 0;
  [[nodiscard]] std::string text() const { return topic + "-" + std::to_string(partition); }
};

/// One partition entry in a Fetch request.
struct FetchEntry {
  FetchedPartition place = {};
  std::int64_t offset = -1;  ///< -1: the session's current position
  std::int32_t maxBytes = kUnlimited;
  std::int32_t currentLeaderEpoch = -1;
  std::int32_t lastFetchedEpoch = -1;

  [[nodiscard]] std::string text() const {
    std::string text = place.text() + " from " + (offset < 0 ? "where it stands" : std::to_string(offset));
    if (maxBytes != kUnlimited) text += formatted(", {} bytes", maxBytes);
    if (currentLeaderEpoch >= 0) text += formatted(", leader epoch {}", currentLeaderEpoch);
    if (lastFetchedEpoch >= 0) text += formatted(", last fetched epoch {}", lastFetchedEpoch);
    return text;
  }
};

enum class Kind { Full, Incremental, Last, WrongEpoch, UnknownSession };

/// A planned fetch. The peer supplies the session id, epoch and positions.
struct FetchPlan {
  std::string session = {};
  Kind kind = Kind::Incremental;
  std::int16_t version = 12;
  std::vector<FetchEntry> wanted = {};
  std::vector<FetchedPartition> forgotten = {};
  std::int32_t maxBytes = kUnlimited;
  std::int8_t isolation = 0;

  [[nodiscard]] std::string text() const {
    static const std::map<Kind, std::string> kinds{{Kind::Full, "begins anew"},
                                                   {Kind::Incremental, "goes on"},
                                                   {Kind::Last, "fetches for the last time"},
                                                   {Kind::WrongEpoch, "goes on with a wrong epoch"},
                                                   {Kind::UnknownSession, "names a session that nobody has"}};
    std::string text = formatted("session {} {} (version {}", session, kinds.at(kind), version);
    if (maxBytes != kUnlimited) text += formatted(", {} bytes", maxBytes);
    text += isolation == 1 ? ", read_committed)" : ")";
    for (const FetchEntry& entry : wanted) text += "; " + entry.text();
    for (const FetchedPartition& entry : forgotten) text += "; forgets " + entry.text();
    return text;
  }
};

/// Reuses the request's last topic entry if it matches, as clients do. Otherwise appends a new entry.
template <class Topics>
auto& topicIn(Topics& topics, const Peer& peer, const std::string& word) {
  const std::string name = peer.name(word);
  if (topics.empty() || topics.back().topic != name) {
    topics.emplace_back().topic = name;
    topics.back().topicId = Uuid::parse(peer.word("id " + word)).value_or(Uuid{1, 2});
  }
  return topics.back();
}

protocol::FetchRequest requestOf(const FetchPlan& plan, const Peer& peer) {
  protocol::FetchRequest request;
  request.maxWaitMs = 0;
  request.minBytes = 1;
  request.maxBytes = plan.maxBytes;
  request.isolationLevel = plan.isolation;
  const auto id = static_cast<std::int32_t>(peer.number("session " + plan.session, 0));
  const auto epoch = static_cast<std::int32_t>(peer.number("epoch " + plan.session, 0));
  request.sessionId = plan.kind == Kind::UnknownSession ? 12345 : id;
  request.sessionEpoch = epoch;
  if (plan.kind == Kind::Full) request.sessionEpoch = 0;
  if (plan.kind == Kind::Last) request.sessionEpoch = -1;
  if (plan.kind == Kind::WrongEpoch) request.sessionEpoch = epoch + 2;
  for (const FetchEntry& entry : plan.wanted) {
    auto& out = topicIn(request.topics, peer, entry.place.topic).partitions.emplace_back();
    out.partition = entry.place.partition;
    out.fetchOffset =
        entry.offset >= 0 ? entry.offset : peer.number("position " + plan.session + " " + entry.place.text(), 0);
    out.partitionMaxBytes = entry.maxBytes;
    out.currentLeaderEpoch = entry.currentLeaderEpoch;
    if (plan.version >= 12) out.lastFetchedEpoch = entry.lastFetchedEpoch;
  }
  if (request.sessionEpoch > 0)
    for (const FetchedPartition& entry : plan.forgotten)
      topicIn(request.forgottenTopicsData, peer, entry.topic).partitions.push_back(entry.partition);
  return request;
}

/// Returns the offset range of each complete batch in a response, such as "0..4".
Json batchesOf(const Buffer& records, std::int64_t& next) {
  Json batches = Json::array();
  record::BatchReader reader(records);
  for (;;) {
    const auto batch = reader.next();
    if (!batch) return "damaged: " + batch.error().message();
    if (!*batch) break;
    next = (*batch)->header().nextOffset();
    batches.push_back(formatted("{}..{}", (*batch)->header().baseOffset, next - 1));
  }
  return batches;
}

/// Returns whether the error means that the topic is missing or was recreated. In a session with topic ids, the brokers
/// choose different codes; see docs/deviations.md.
bool isGone(int error) {
  const auto code = static_cast<ErrorCode>(error);
  return code == ErrorCode::UnknownTopicOrPartition || code == ErrorCode::UnknownTopicId ||
         code == ErrorCode::InconsistentTopicId;
}

/// Flattens a response's partitions into one list. Kafka lists missing ones last, but their position does not matter.
Json flat(Peer& peer, const Json& topics) {
  Json partitions = Json::array();
  Json missing = Json::array();
  for (const Json& topic : topics) {
    const bool byId = topic.contains("topicId");
    for (Json partition : topic["partitions"]) {
      const bool gone = isGone(partition["errorCode"].get<int>());
      partition["topic"] = topic[byId ? "topicId" : "topic"];
      if (gone && byId) partition["errorCode"] = "gone";
      if (partition["records"].empty()) partition.erase("abortedTransactions");  // null or an empty list
      (gone ? missing : partitions).push_back(std::move(partition));
    }
  }
  peer.sort(missing);
  for (Json& partition : missing) partitions.push_back(std::move(partition));
  // Kafka's session keeps reading these partitions last, even after they are recreated, so ignore the order from now
  // on.
  if (!missing.empty()) peer.numbers["any order"] = 1;
  if (peer.numbers.contains("any order")) peer.sort(partitions);
  return partitions;
}

/// Replaces the response's records with their offsets, and advances the session as a client would.
void learn(Peer& peer, const FetchPlan& plan, const protocol::FetchResponse& response, Json& json) {
  for (std::size_t t = 0; t < response.responses.size(); ++t) {
    const auto& topic = response.responses[t];
    for (std::size_t p = 0; p < topic.partitions.size(); ++p) {
      const auto& partition = topic.partitions[p];
      Json& out = json["responses"][t]["partitions"][p];
      out.erase("recordsSizeInBytes");
      if (!partition.records) continue;
      std::int64_t next = -1;
      out["records"] = batchesOf(partition.records->buffer(), next);
      if (next < 0) continue;
      std::string word = topic.topic.empty() ? "" : topic.topic.substr(peer.prefix().size());
      for (const auto& [key, value] : peer.words)
        if (key.starts_with("id ") && value == topic.topicId.toString()) word = key.substr(3);
      peer.numbers[formatted("position {} {}-{}", plan.session, word, partition.partitionIndex)] = next;
    }
  }
  json["responses"] = flat(peer, json["responses"]);
  json["isLimited"] = plan.maxBytes != kUnlimited;
  json["isAnyOrder"] = peer.numbers.contains("any order");
  std::int64_t& id = peer.numbers["session " + plan.session];
  std::int64_t& epoch = peer.numbers["epoch " + plan.session];
  if (response.sessionId != 0) json["sessionId"] = id == response.sessionId ? "the same" : "a new one";
  if (response.errorCode != ErrorCode::None || response.sessionId == 0) {
    id = 0;
    epoch = 0;
  } else {
    epoch = id == response.sessionId && plan.kind != Kind::Full ? epoch + 1 : 1;
    id = response.sessionId;
  }
}

/// Creates a topic with unlimited retention, because the records' timestamps are from 1970.
void createKept(Peer& peer, const std::string& word) {
  createTopic(peer, word, word == "t1" ? 3 : 1, {{"retention.ms", "-1"}});
}

/// Generates the steps of one sequence.
class SessionSteps {
 public:
  explicit SessionSteps(Random& random) : choices_(random) {}

  [[nodiscard]] std::vector<Step> make() {
    std::vector<Step> steps{{"topics t1 with 3 partitions and t2 with 1",
                             [](Peer& peer) {
                               createKept(peer, "t1");
                               createKept(peer, "t2");
                             },
                             true}};
    const std::int64_t count = choices_.between(8, 30);
    version_ = choices_.version(7, 18);
    while (static_cast<std::int64_t>(steps.size()) <= count) {
      switch (choices_.weighted({60, 28, 7, 3})) {
        case 0:
          steps.push_back(fetch());
          break;
        case 1:
          steps.push_back(write());
          break;
        case 2:
          steps.push_back(cut());
          break;
        default:
          steps.push_back(deleteOrCreate());
      }
    }
    return steps;
  }

 private:
  FetchedPartition place() {
    const std::string topic = choices_.oneOf<std::string>({"t1", "t1", "t1", "t2"});
    return {topic, topic == "t2" ? 0 : static_cast<std::int32_t>(choices_.between(0, 2))};
  }

  FetchEntry wanted() {
    FetchEntry entry{.place = place()};
    if (choices_.percent(3)) entry.place.partition = 7;
    if (choices_.percent(20)) entry.offset = choices_.between(0, 12);
    if (choices_.percent(20)) entry.maxBytes = static_cast<std::int32_t>(choices_.between(0, 1'500));
    if (choices_.percent(15)) entry.currentLeaderEpoch = choices_.percent(80) ? 0 : 3;
    if (choices_.percent(15)) entry.lastFetchedEpoch = choices_.percent(80) ? 0 : 3;
    return entry;
  }

  Step fetch() {
    FetchPlan plan{.session = choices_.oneOf<std::string>({"A", "A", "A", "B"})};
    constexpr std::array kinds{Kind::Incremental, Kind::Full, Kind::Last, Kind::WrongEpoch, Kind::UnknownSession};
    plan.kind = kinds[choices_.weighted({80, 10, 3, 4, 3})];
    // Keep a session on one side of v12. From v12 on it tracks last fetched epochs, and older responses cannot report a
    // diverging epoch.
    plan.version = version_;
    if (!choices_.percent(90)) plan.version = version_ < 12 ? choices_.version(7, 11) : choices_.version(12, 18);
    const std::int64_t count = choices_.between(0, plan.kind == Kind::Incremental ? 2 : 4);
    for (std::int64_t i = 0; i < count; ++i) plan.wanted.push_back(wanted());
    if (choices_.percent(15)) plan.forgotten.push_back(place());
    if (choices_.percent(15)) plan.maxBytes = static_cast<std::int32_t>(choices_.between(0, 2'000));
    plan.isolation = choices_.percent(20) ? 1 : 0;
    return {plan.text(), [plan](Peer& peer) {
              peer.send("consumer", requestOf(plan, peer), plan.version,
                        [&peer, plan](const protocol::FetchResponse& response, Json& json) {
                          learn(peer, plan, response, json);
                        });
            }};
  }

  Step write() {
    const FetchedPartition where = place();
    const auto count = static_cast<std::size_t>(choices_.between(1, 4));
    const auto size = static_cast<std::size_t>(choices_.between(1, 400));
    return {formatted("{} records of {} bytes are written to {}", count, size, where.text()), [=](Peer& peer) {
              produce(peer, where.topic, where.partition, makeBatch(std::vector<std::int64_t>(count, 1'000), size),
                      /*version=*/9);
            }};
  }

  Step cut() {
    const FetchedPartition where = place();
    const std::int64_t offset = choices_.between(-1, 8);
    return {formatted("records of {} below {} are deleted", where.text(), offset), [=](Peer& peer) {
              protocol::DeleteRecordsRequest request;
              request.timeoutMs = 10'000;
              request.topics.emplace_back().name = peer.name(where.topic);
              request.topics.back().partitions.push_back({where.partition, offset});
              peer.send("producer", request, /*version=*/2);
            }};
  }

  Step deleteOrCreate() {
    const std::string topic = choices_.oneOf<std::string>({"t1", "t2"});
    if (choices_.percent(50)) return {"topic " + topic + " is deleted", [=](Peer& peer) { deleteTopic(peer, topic); }};
    return {"topic " + topic + " is deleted and made again", [=](Peer& peer) {
              deleteTopic(peer, topic);
              createKept(peer, topic);
            }};
  }

  RandomChoices choices_;
  std::int16_t version_ = 12;
};

/// Kafka fills the rest of a size limit with a partial batch, and we fill it from the next partitions (see
/// docs/deviations.md). More of our partitions then have records, and the sessions' offsets diverge.
Verdict checkLimited(const Json& ours, const Json& kafkas) {
  if (!ours.is_object() || !kafkas.is_object() || !ours.value("isLimited", false)) return Verdict::Different;
  if (ours.value("isAnyOrder", false)) return Verdict::Undecided;
  const auto withRecords = [](const Json& response) {
    std::set<std::string> partitions;
    for (const Json& entry : response["responses"])
      if (!entry["records"].empty()) partitions.insert(entry.dump());
    return partitions;
  };
  const auto our = withRecords(ours);
  const auto their = withRecords(kafkas);
  const bool hasMore = our.size() > their.size() && std::includes(our.begin(), our.end(), their.begin(), their.end());
  return hasMore ? Verdict::Undecided : Verdict::Different;
}

}  // namespace

Suite sessionsSuite() {
  return {.name = "sessions",
          .makeSteps = [](Random& random) { return SessionSteps(random).make(); },
          .check = checkLimited};
}

}  // namespace klamm::differential
