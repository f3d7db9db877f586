// Random request sequences in share sessions: members acquire records and acknowledge them, rightly or wrongly.

#include <algorithm>

#include "base/format.h"
#include "conformance/differential/requests/shares.h"
#include "conformance/differential/requests/topics.h"
#include "protocol/21_delete_records.h"
#include "protocol/26_end_txn.h"
#include "protocol/78_share_fetch.h"
#include "protocol/79_share_acknowledge.h"
#include "protocol/90_describe_share_group_offsets.h"
#include "protocol/91_alter_share_group_offsets.h"
#include "record/batch.h"
#include "record/batch_builder.h"

namespace klamm::differential {
namespace {

using ShareFetch = protocol::ShareFetchRequest;
using Ranges = std::vector<ShareFetch::AcknowledgementBatch>;
enum AcknowledgeType : std::int8_t { kGap, kAccept, kRelease, kReject, kRenew };
constexpr std::int32_t kPlenty = 100'000;  ///< more records and bytes than any sequence writes

/// Changes to a list of acknowledgements that is valid and not empty. The first changes nothing.
const std::vector<std::pair<const char*, void (*)(Ranges&)>> kRangeFlaws = {
    {"", [](Ranges&) {}},
    {", descending", [](Ranges& all) { std::reverse(all.begin(), all.end()); }},
    {", the last range twice", [](Ranges& all) { all.push_back(all.back()); }},
    {", one offset more", [](Ranges& all) { ++all.back().lastOffset; }},
    {", one offset earlier", [](Ranges& all) { --all.front().firstOffset; }},
    {", ends swapped", [](Ranges& all) { std::swap(all.back().firstOffset, all.back().lastOffset); }},
    {", no type", [](Ranges& all) { all.back().acknowledgeTypes.clear(); }},
    {", type 5", [](Ranges& all) { all.back().acknowledgeTypes.back() = 5; }},
    {", an unannounced renewal", [](Ranges& all) { all.back().acknowledgeTypes.back() = kRenew; }},
    {", offset 0 instead", [](Ranges& all) { all = {{0, 0, {kAccept}}}; }},
    {", also offset 9999", [](Ranges& all) { all.push_back({9'999, 9'999, {kAccept}}); }}};

/// What a ShareFetch or ShareAcknowledge will contain.
struct SharePlan {
  std::string member = {};
  std::int16_t version = 2;
  std::optional<std::int32_t> epoch = {};  ///< replaces the session's own
  std::string topic = "t1";
  std::int32_t partition = 0;

  bool fetches = true;
  bool forgetsOther = false;
  bool limitsRecords = false;
  std::int32_t maxRecords = kPlenty;
  std::int32_t maxBytes = kPlenty;

  std::string owner = {};               ///< the member whose records are acknowledged
  std::int64_t skipped = 0;             ///< how many of them are left out first
  std::int64_t count = 0;               ///< how many of them are acknowledged at most
  std::vector<std::int8_t> types = {};  ///< repeated as often as necessary
  std::size_t flaw = 0;

  [[nodiscard]] bool has(AcknowledgeType type) const { return std::count(types.begin(), types.end(), type) > 0; }
  [[nodiscard]] std::string text() const {
    std::string text = formatted("{} sends {} v{} for {}-{}", member, fetches ? "ShareFetch" : "ShareAcknowledge",
                                 version, topic, partition);
    if (epoch) text += formatted(" in epoch {}", *epoch);
    if (fetches)
      text += formatted("; {} {} records, {} bytes{}", limitsRecords ? "at most" : "about", maxRecords, maxBytes,
                        forgetsOther ? "; forgets the other partition" : "");
    if (count > 0)
      text += formatted("; types {} for {} of {}'s records after {}{}", types, count, owner, skipped,
                        kRangeFlaws[flaw].first);
    return text;
  }
};

std::set<std::int64_t>& heldBy(Peer& peer, const std::string& member, std::int32_t partition) {
  return peer.offsets[formatted("{} {}", member, partition)];
}

Ranges rangesFor(Peer& peer, const SharePlan& plan) {
  Ranges ranges;
  for (std::int64_t rank = -plan.skipped - 1; const std::int64_t offset : heldBy(peer, plan.owner, plan.partition)) {
    ++rank;
    if (rank < 0 || rank >= plan.count) continue;
    if (ranges.empty() || ranges.back().lastOffset != offset - 1) ranges.push_back({offset, offset, {}});
    ranges.back().lastOffset = offset;
    auto& types = ranges.back().acknowledgeTypes;
    if (types.empty() || plan.types.size() > 1) types.push_back(plan.types[types.size() % plan.types.size()]);
  }
  if (!ranges.empty()) kRangeFlaws[plan.flaw].second(ranges);
  return ranges;
}

auto startOffsets(Peer& peer) {
  return peer.call(protocol::DescribeShareGroupOffsetsRequest{{{peer.name("g1"), std::nullopt}}}, /*version=*/1);
}

/// The end of a session releases its records in the background. Reads of the state queue up after those writes.
void awaitRelease(Peer& peer, const std::string& member) {
  for (int i = 0; i < 3; ++i) (void)startOffsets(peer);
  for (const std::int32_t partition : {0, 1}) heldBy(peer, member, partition).clear();
}

/// Completes the request from the plan and sends it. Advances the session as a client would.
template <class Request>
auto callInSession(Peer& peer, const SharePlan& plan, Request request, const Ranges& ranges, Json& result) {
  std::int64_t& epoch = peer.numbers["epoch " + plan.member];
  request.groupId = peer.name("g1");
  request.memberId = plan.member;
  request.shareSessionEpoch = plan.epoch.value_or(static_cast<std::int32_t>(epoch));
  request.isRenewAck = plan.version >= 2 && plan.has(kRenew);
  request.topics.push_back({topicId(peer, plan.topic), {{.partitionIndex = plan.partition}}});
  for (const auto& range : ranges)
    request.topics[0].partitions[0].acknowledgementBatches.push_back(
        {range.firstOffset, range.lastOffset, range.acknowledgeTypes});
  auto response = peer.call(request, plan.version, plan.member);
  result["errorCode"] = response.errorCode;
  if (response.errorCode == ErrorCode::None) {
    epoch = request.shareSessionEpoch + 1;
    result["lock"] = response.acquisitionLockTimeoutMs;
    if (epoch == 0) awaitRelease(peer, plan.member);
  } else if (!plan.epoch && response.errorCode != ErrorCode::InvalidRequest) {
    epoch = 0;
  }
  return response;
}

/// Lists the acquired offsets with their delivery counts. Joins adjacent ranges, since their division means nothing.
Json deliveriesIn(const ShareFetch::Response::PartitionData& partition, std::set<std::int64_t>& held) {
  Json ranges = Json::array();
  for (const auto& range : partition.acquiredRecords) {
    for (std::int64_t offset = range.firstOffset; offset <= range.lastOffset; ++offset) held.insert(offset);
    if (!ranges.empty() && ranges.back()[1] == range.firstOffset - 1 && ranges.back()[2] == range.deliveryCount)
      ranges.back()[1] = range.lastOffset;
    else
      ranges.push_back({range.firstOffset, range.lastOffset, range.deliveryCount});
  }
  return ranges;
}

/// Lists the batches that have acquired records. Kafka also sends those in between: see docs/deviations.md.
Json acquiredBatches(const ShareFetch::Response::PartitionData& partition) {
  Json batches = Json::array();
  const Buffer records = partition.records.value().buffer();
  record::BatchReader reader(records);
  while (const auto batch = reader.next().value()) {
    const auto& header = batch->header();
    const auto overlaps = [&](const auto& range) {
      return range.firstOffset <= header.lastOffset() && range.lastOffset >= header.baseOffset;
    };
    if (std::ranges::any_of(partition.acquiredRecords, overlaps)) batches.push_back(header.baseOffset);
  }
  return batches;
}

void fetchShare(Peer& peer, const SharePlan& plan, const Ranges& ranges, Json& result) {
  ShareFetch request{.maxBytes = plan.maxBytes,
                     .maxRecords = plan.maxRecords,
                     .batchSize = plan.maxRecords,
                     .shareAcquireMode = static_cast<std::int8_t>(plan.limitsRecords)};
  // A partition stays in the session while the member has its records: see docs/deviations.md.
  if (plan.forgetsOther && heldBy(peer, plan.member, 1 - plan.partition).empty())
    request.forgottenTopicsData = {{topicId(peer, "t1"), {1 - plan.partition}}};
  const auto response = callInSession(peer, plan, request, ranges, result);
  for (const auto& topic : response.responses) {
    for (const auto& partition : topic.partitions) {
      const std::int32_t index = partition.partitionIndex;
      const bool isNamed = index == plan.partition && topic.topicId == topicId(peer, plan.topic);
      if (isNamed && !ranges.empty()) result["acknowledged"] = partition.acknowledgeErrorCode;
      if (partition.errorCode != ErrorCode::None) result["errors"].push_back({index, partition.errorCode});
      if (partition.acquiredRecords.empty()) continue;
      result["acquired"].push_back({{"partition", index},
                                    {"ranges", deliveriesIn(partition, heldBy(peer, plan.member, index))},
                                    {"batches", acquiredBatches(partition)}});
    }
  }
}

Json runSharePlan(Peer& peer, const SharePlan& plan) {
  Json result = {{"errorCode", 0}, {"lock", 0}, {"acknowledged", nullptr}, {"errors", nullptr}, {"acquired", nullptr}};
  const Ranges ranges = rangesFor(peer, plan);
  if (plan.fetches) {
    fetchShare(peer, plan, ranges, result);
  } else {
    const auto response = callInSession(peer, plan, protocol::ShareAcknowledgeRequest(), ranges, result);
    for (const auto& topic : response.responses) result["acknowledged"] = topic.partitions.at(0).errorCode;
  }
  if (result["acknowledged"] == 0) {
    for (const auto& range : ranges)
      for (std::int64_t offset = range.firstOffset; offset <= range.lastOffset; ++offset)
        if (const auto& types = range.acknowledgeTypes;
            types.at(static_cast<std::size_t>(offset - range.firstOffset) % types.size()) != kRenew)
          heldBy(peer, plan.owner, plan.partition).erase(offset);
  }
  // Kafka responds with nothing when it skips deleted or aborted records.
  SharePlan again = plan;
  again.epoch.reset();
  for (auto left = plan.fetches && plan.epoch != -1 ? peer.number("skips", 0) : 0; left > 0; --left)
    if (result["errorCode"] == 0 && result["errors"].is_null() && result["acquired"].is_null())
      fetchShare(peer, again, {}, result);
  peer.sort(result["errors"]);
  peer.sort(result["acquired"]);
  for (const auto& range : ranges) result["sent"].push_back({range.firstOffset, range.lastOffset});
  return result;
}

/// Loads both share partitions by consuming offset 0. The keeper's session stays open, so they stay loaded.
void prepareSharePartitions(Peer& peer, const std::map<std::string, std::string>& settings) {
  createTopic(peer, "t1", 2, {{"retention.ms", "-1"}});
  configureGroup(peer, settings);
  compareCall(peer, protocol::AlterShareGroupOffsetsRequest{peer.name("g1"), {{peer.name("t1"), {{0, 0}, {1, 0}}}}},
              /*version=*/0);
  for (const std::int32_t partition : {0, 1}) {
    (void)peer.call(produceRequest(peer, "t1", partition, makeBatch({1}, 1)), /*version=*/12);
    const SharePlan plan{.member = "keeper", .partition = partition, .owner = "keeper", .count = 1, .types = {kAccept}};
    peer.pollUntil("the first record", [&] { return runSharePlan(peer, plan)["acknowledged"] == 0; });
  }
}

/// Writes a batch to t1-0 in a new transaction, or ends the open one.
void toggleTransaction(Peer& peer, std::size_t records, bool commits) {
  const std::string id = peer.name("writer");
  if (peer.numbers.erase("open") > 0) {
    const auto epoch = static_cast<std::int16_t>(peer.numbers["producer epoch"]);
    peer.note(peer.call(protocol::EndTxnRequest{.transactionalId = id,
                                                .producerId = peer.numbers["producer"],
                                                .producerEpoch = epoch,
                                                .committed = commits},
                        /*version=*/5)
                  .errorCode);
    (void)initProducer(peer);
    peer.numbers["skips"] = 2;
    return;
  }
  const auto producer = initProducer(peer);
  peer.numbers["open"] = 1;
  peer.numbers["producer"] = producer.producerId;
  peer.numbers["producer epoch"] = producer.producerEpoch;
  record::BatchBuilder builder;
  for (std::size_t i = 0; i < records; ++i) (void)builder.append(1, std::nullopt, asBytes("v"));
  const auto batch = builder.close({.producerId = producer.producerId,
                                    .producerEpoch = producer.producerEpoch,
                                    .baseSequence = 0,
                                    .transactional = true});
  auto request = produceRequest(peer, "t1", 0, batch.value());
  request.transactionalId = id;
  compareCall(peer, request, /*version=*/12);
}

class ShareFetchSteps {
 public:
  explicit ShareFetchSteps(Random& random) : choices_(random) {}

  [[nodiscard]] std::vector<Step> make() {
    const std::map<std::string, std::string> settings = {
        // With a limit of 2, only our broker isolates last deliveries: see docs/deviations.md.
        {"share.delivery.count.limit", std::to_string(fetchesHaveNoLimits() ? 10 : choices_.between(3, 6))},
        {"share.isolation.level", scenario_ == Scenario::ReadCommitted ? "read_committed" : "read_uncommitted"},
        {"share.partition.max.record.locks", scenario_ == Scenario::FewLocks ? "100" : "2000"},
        {"share.record.lock.duration.ms", "60000"},
        {"share.renew.acknowledge.enable", choices_.percent(80) ? "true" : "false"}};
    std::vector<Step> steps{{formatted("a group at offset 1 of t1-0 and t1-1, with {}", settings),
                             [=](Peer& peer) { prepareSharePartitions(peer, settings); }, true}};
    for (auto left = choices_.between(30, 80); left > 0; --left) steps.push_back(next());
    return steps;
  }

 private:
  enum class Scenario {
    Plain,
    Releases,       ///< records reach the delivery limit
    TwoPartitions,  ///< fetches have no limits and never shrink, since the order of the partitions is free
    FewLocks,
    ReadUncommitted,
    ReadCommitted,  ///< fetches have no limits and never shrink, since Kafka counts aborted records towards them
    Deletions,
  };

  Step next() {
    const std::size_t kind = choices_.weighted({scenario_ == Scenario::Releases ? 7U : 18U, 4, 2, 38, 38});
    if (kind < 2) return kind == 0 ? changeLog() : describeLag();
    if (kind == 2) return admitsRelease() ? disconnect() : describeLag();
    SharePlan plan = fetchPlan();
    if (kind == 4) addAcknowledgements(plan);
    if ((plan.has(kRelease) || plan.epoch == -1) && !admitsRelease()) return describeLag();
    return {plan.text(), [plan](Peer& peer) { peer.note(runSharePlan(peer, plan)); }};
  }

  /// Counts a step that releases records. Returns false if it could make a delivery late where none may be.
  bool admitsRelease() {
    constexpr int kLateDeliveries = 5;  // half of the limit
    ++releases_;
    return !fetchesHaveNoLimits() || releases_ < kLateDeliveries;
  }
  [[nodiscard]] bool fetchesHaveNoLimits() const {
    return scenario_ == Scenario::TwoPartitions || scenario_ == Scenario::ReadCommitted;
  }

  std::string member() { return choices_.percent(70) ? "a" : "b"; }
  std::int32_t partition() { return scenario_ == Scenario::TwoPartitions && choices_.percent(50) ? 1 : 0; }

  SharePlan fetchPlan() {
    SharePlan plan{.member = member(), .version = choices_.version(1, 2), .partition = partition()};
    if (choices_.percent(8)) plan.epoch = choices_.oneOf<std::int32_t>({0, 0, -1, -1, -1, -2, 9'999});
    plan.limitsRecords = choices_.percent(recordLimitPercent_);
    if (plan.limitsRecords) plan.version = 2;
    if (scenario_ == Scenario::TwoPartitions) {
      if (plan.epoch == 0) plan.epoch.reset();  // it would forget the other partition
      plan.forgetsOther = choices_.percent(15);
      if (choices_.percent(3)) plan.topic = "unknown";
      if (choices_.percent(3)) plan.partition = 7;
      return plan;
    }
    if (scenario_ == Scenario::ReadCommitted) return plan;
    plan.maxRecords = choices_.oneOf<std::int32_t>({0, 1, 2, 3, 5, 8, 20, kPlenty, kPlenty, kPlenty});
    if (choices_.percent(10)) plan.maxBytes = choices_.oneOf<std::int32_t>({0, 1, 250});
    return plan;
  }

  void addAcknowledgements(SharePlan& plan) {
    plan.fetches = choices_.percent(35);
    plan.owner = choices_.percent(88) ? plan.member : member();
    plan.skipped = choices_.percent(70) ? 0 : choices_.between(1, 4);
    plan.count = choices_.percent(60) ? kPlenty : choices_.between(1, 5);
    for (int left = choices_.percent(70) ? 1 : 3; left > 0; --left)
      plan.types.push_back(
          static_cast<std::int8_t>(choices_.weighted({1, 7, scenario_ == Scenario::Releases ? 80U : 7U, 2, 2})));
    if (choices_.percent(15)) plan.flaw = static_cast<std::size_t>(choices_.between(1, std::ssize(kRangeFlaws) - 1));
    // A fetch races with the state write that makes its own request's records or locks available.
    if (plan.has(kRelease) || scenario_ == Scenario::FewLocks || (plan.has(kRenew) && choices_.percent(80))) {
      plan.maxRecords = 0;
      plan.maxBytes = 0;
    }
  }

  Step changeLog() {
    const auto records = static_cast<std::size_t>(choices_.between(1, scenario_ == Scenario::FewLocks ? 70 : 10));
    if ((scenario_ == Scenario::ReadUncommitted || scenario_ == Scenario::ReadCommitted) && choices_.percent(65)) {
      const bool commits = choices_.percent(40);
      return {formatted("a transaction begins with {} records, or {}", records, commits ? "commits" : "aborts"),
              [=](Peer& peer) { toggleTransaction(peer, records, commits); }};
    }
    if (scenario_ == Scenario::Deletions && choices_.percent(30)) {
      const std::int64_t offset = choices_.oneOf(batchEnds_);  // inside a batch, see docs/deviations.md
      return {formatted("the records before offset {} are deleted", offset), [=](Peer& peer) {
                compareCall(peer, protocol::DeleteRecordsRequest{{{peer.name("t1"), {{0, offset}}}}, 10'000},
                            /*version=*/2);
                peer.numbers["skips"] = 2;
              }};
    }
    const std::int32_t index = partition();
    batchEnds_.push_back(batchEnds_.back() + static_cast<std::int64_t>(records));
    return {formatted("t1-{} gets a batch of {} records", index, records),
            [=](Peer& peer) {
              produce(peer, "t1", index, makeBatch(std::vector<std::int64_t>(records, 1), 1), /*version=*/12);
            },
            scenario_ == Scenario::Deletions};
  }

  Step disconnect() {
    const std::string who = member();
    return {who + " closes its connection", [=](Peer& peer) {
              peer.disconnect(who);
              awaitRelease(peer, who);
            }};
  }

  static Step describeLag() {
    return {"a tool describes the lag", [](Peer& peer) {
              if (peer.numbers.contains("skips")) return;  // Kafka counts skipped records until its next write
              auto response = startOffsets(peer);
              // Kafka stores a new start offset only with the next write.
              for (auto& partition : response.groups.at(0).topics.at(0).partitions) partition.startOffset = 0;
              peer.note(normalized(peer, jsonOf(response, /*version=*/1)));
            }};
  }

  RandomChoices choices_;
  const Scenario scenario_ = static_cast<Scenario>(choices_.between(0, 6));
  const std::uint64_t recordLimitPercent_ = choices_.oneOf<std::uint64_t>({0, 50, 100});
  std::vector<std::int64_t> batchEnds_ = {1};
  int releases_ = 0;
};

}  // namespace

Suite shareFetchesSuite() {
  return shareSuite("share-fetches", [](Random& random) { return ShareFetchSteps(random).make(); });
}

}  // namespace klamm::differential
