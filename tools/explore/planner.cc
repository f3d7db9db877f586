#include "explore/planner.h"

#include <klamm/exceptions.h>

#include <algorithm>
#include <functional>
#include <iterator>
#include <map>
#include <sstream>
#include <utility>

#include "base/check.h"
#include "base/format.h"
#include "base/text.h"
#include "protocol/api_table.h"

namespace klamm::explore {
namespace {

using Names = std::set<std::string, std::greater<>>;  // the empty name comes last

constexpr std::string_view kNoFault = "none";

struct NamedKind {
  FaultKind kind;
  std::string_view name;
};

constexpr NamedKind kFaultNames[] = {
    {FaultKind::LoseRequest, "lose-request"},
    {FaultKind::LoseResponse, "lose-response"},
    {FaultKind::KillNode, "kill-node"},
    {FaultKind::Reject, "reject"},
    {FaultKind::Evict, "evict"},
    {FaultKind::CrashBefore, "crash-before"},
    {FaultKind::CrashAfter, "crash-after"},
    {FaultKind::KillLeader, "kill-leader"},
    {FaultKind::RejectLong, "reject-long"},
    {FaultKind::CrashInHang, "crash-in-hang"},
};

/// The number of other requests depends on timing.
constexpr std::string_view kDefaultApis[] = {"Produce", "OffsetCommit", "TxnOffsetCommit", "EndTxn",
                                             "ShareAcknowledge"};

/// Revoked permissions, because they say nothing about the record: a correct program may skip an invalid one.
constexpr std::pair<std::string_view, std::string_view> kRejections[] = {
    {"Produce", "TOPIC_AUTHORIZATION_FAILED"},     {"Fetch", "TOPIC_AUTHORIZATION_FAILED"},
    {"ListOffsets", "TOPIC_AUTHORIZATION_FAILED"}, {"OffsetCommit", "GROUP_AUTHORIZATION_FAILED"},
    {"OffsetFetch", "GROUP_AUTHORIZATION_FAILED"}, {"TxnOffsetCommit", "GROUP_AUTHORIZATION_FAILED"},
    {"JoinGroup", "GROUP_AUTHORIZATION_FAILED"},   {"EndTxn", "TRANSACTIONAL_ID_AUTHORIZATION_FAILED"},
    {"ShareFetch", "TOPIC_AUTHORIZATION_FAILED"},  {"ShareAcknowledge", "TOPIC_AUTHORIZATION_FAILED"}};

/// As in the fault commands, a ShareFetch that carries acknowledgements also counts as a ShareAcknowledge.
[[nodiscard]] bool hasApi(const RecordedRequest& request, std::string_view api) {
  return request.api == api || (api == "ShareAcknowledge" && request.detail.starts_with("acknowledge"));
}

[[nodiscard]] FaultKind kindNamed(std::string_view name) {
  std::vector<std::string_view> known;
  for (const NamedKind& row : kFaultNames) {
    if (row.name == name) return row.kind;
    known.push_back(row.name);
  }
  rejectOption(formatted("unknown fault '{}': use {}", name, joinedWith(known, ", ")));
}

void checkApi(std::string_view name) {
  if (std::ranges::none_of(protocol::allApis(), [&](const protocol::ApiInfo& api) { return api.name == name; }))
    rejectOption(formatted("unknown API '{}': use Kafka's names, such as Produce or OffsetCommit", name));
}

[[nodiscard]] Names clientsOf(const Requests& requests) {
  Names names;
  for (const RecordedRequest& request : requests) names.insert(request.clientId);
  return names;
}

[[nodiscard]] Names topicsOf(const Requests& requests) {
  Names names;
  for (const RecordedRequest& request : requests) names.insert(request.topics.begin(), request.topics.end());
  return names;
}

/// Returns the names that both runs have used. The empty name, which matches any, replaces all others.
[[nodiscard]] Names stableNames(const Names& first, const Names& second) {
  Names stable;
  for (const std::string& name : first) stable.insert(second.contains(name) && isWord(name) ? name : "");
  return stable;
}

class Planner {
 public:
  Planner(const Requests& first, const Requests& second, const Selection& selection, const Topics& replicated)
      : first_(first), second_(second), selection_(selection), replicated_(replicated) {}

  [[nodiscard]] Plan plan() {
    std::vector<std::string> apis = selection_.apis;
    if (apis.empty()) apis.assign(std::begin(kDefaultApis), std::end(kDefaultApis));
    for (const std::string& api : apis) addApi(api);
    addFaults();
    if (points_.empty())
      plan_.notes.insert(formatted("The explorer looked for {}. If the program only reads, select the API Fetch.",
                                   joinedWith(apis, ", ")));
    if (leaderPoints_.empty() && isListed(selection_.faults, nameOf(FaultKind::KillLeader)))
      plan_.notes.insert("kill-leader needs a write with acks=1 to a topic with replicas on several nodes.");
    for (const std::string& client : selection_.clients)
      if (!clientsOf(first_).contains(client)) plan_.notes.insert(formatted("No client has the id {}.", client));
    return plan_;
  }

 private:
  /// Faults without a kind, by the number of their request in the first run.
  using InjectionPoints = std::map<std::int64_t, Fault>;

  void addApi(const std::string& api) {
    const Requests sent = seriesIn(first_, {.api = api});
    if (sent.empty() && !selection_.apis.empty()) plan_.notes.insert(formatted("The program sent no {}.", api));
    if (std::ranges::any_of(sent, [](const auto& request) { return !request.fault.empty(); })) {
      plan_.notes.insert(formatted("Skipped {}, because the test injects its own faults there.", api));
      return;
    }
    for (const std::string& client : stableNames(clientsOf(sent), clientsOf(seriesIn(second_, {.api = api})))) {
      if (!selection_.clients.empty() && !isListed(selection_.clients, client)) continue;
      const Fault series{.api = api, .client = client};
      // A rare topic, such as one for dead letters, must not get lost in the middle of a series.
      Names topics = stableNames(topicsOf(seriesIn(sent, series)), topicsOf(seriesIn(second_, series)));
      if (api != "Produce" || topics.size() < 2) topics = {""};
      for (const std::string& topic : topics) addSeries({.api = api, .client = client, .topic = topic});
    }
  }

  void addSeries(Fault point) {
    const Requests sent = seriesIn(first_, point);
    const auto sentInSecondRun = std::ssize(seriesIn(second_, point));
    const auto count = selection_.all ? std::ssize(sent) : sentInSecondRun;
    InjectionPoints own;  // a series without a name also counts those with one
    InjectionPoints unsafe;
    for (const RecordedRequest& request : sent) {
      ++point.ordinal;
      const bool isNew = covered_.insert(request.number).second;
      const bool isOwn = isNew || (!point.client.empty() && !point.topic.empty());
      if (!isOwn || (point.ordinal > count && !own.empty())) continue;
      if (own.empty() || selection_.all) longPoints_.push_back(point);
      own.emplace(request.number, point);
      if (request.detail == "acks=1" && namesAnyOf(request, replicated_)) unsafe.emplace(request.number, point);
    }
    points_.merge(sampleOf(own));
    leaderPoints_.merge(sampleOf(unsafe));
  }

  [[nodiscard]] InjectionPoints sampleOf(InjectionPoints points) const {
    if (!selection_.all && points.size() > 3) points.erase(std::next(points.begin(), 2), std::prev(points.end()));
    return points;
  }

  /// The long faults come last, so that the quick findings show first.
  void addFaults() {
    using enum FaultKind;
    const auto joined = std::ranges::find_if(first_, isJoin);
    for (const auto& [number, point] : points_)
      for (const FaultKind kind : {LoseRequest, LoseResponse, KillNode, Reject, Evict, CrashBefore, CrashAfter})
        if (kind != Evict || (joined != first_.end() && joined->number < number)) addFault(kind, point);
    for (const auto& [number, point] : leaderPoints_) addFault(KillLeader, point);
    for (const Fault& point : longPoints_)
      for (const FaultKind kind : {RejectLong, CrashInHang}) addFault(kind, point);
  }

  void addFault(FaultKind kind, Fault fault) {
    fault.kind = kind;
    if (!selection_.faults.empty() && !isListed(selection_.faults, nameOf(kind))) return;
    if (!fault.isRejection() || !rejectionOf(fault.api).empty()) plan_.faults.push_back(fault);
  }

  const Requests& first_;
  const Requests& second_;
  const Selection& selection_;
  const Topics& replicated_;
  InjectionPoints points_;  ///< a request that belongs to several series appears once
  InjectionPoints leaderPoints_;
  std::vector<Fault> longPoints_;
  std::set<std::int64_t> covered_;  ///< the requests of all series so far
  Plan plan_;
};

}  // namespace

Fault Fault::parse(std::string_view text) {
  if (trimmed(text) == kNoFault) return {};
  std::istringstream words{std::string(text)};
  std::string name;
  std::string point;
  words >> name >> point;
  const std::size_t mark = point.find('#');
  Fault fault{.kind = kindNamed(name),
              .api = point.substr(0, mark),
              .ordinal = parseDecimal<int>(point.substr(mark + 1)).value_or(0)};
  bool isValid = fault.ordinal > 0;
  for (std::string word; words >> word;) {
    std::string& value = word.starts_with("client=") ? fault.client : fault.topic;
    value = word.substr(word.find('=') + 1);
    isValid &= (word.starts_with("client=") || word.starts_with("topic=")) && isWord(value);
  }
  if (!isValid) rejectOption(formatted("expected a fault such as 'evict Produce#2 client=billing', got '{}'", text));
  checkApi(fault.api);
  if (fault.isRejection() && rejectionOf(fault.api).empty()) rejectOption("cannot reject " + fault.api);
  if (fault.kind == FaultKind::KillLeader && fault.api != "Produce")
    rejectOption("kill-leader applies only to Produce");
  return fault;
}

std::string Fault::text() const {
  const std::string_view name = nameOf(kind);
  return kind == FaultKind::None ? std::string(name) : formatted("{} {}#{}{}", name, api, ordinal, filter());
}

std::string Fault::filter() const {
  return (client.empty() ? "" : " client=" + client) + (topic.empty() ? "" : " topic=" + topic);
}

bool Fault::counts(const RecordedRequest& request) const {
  return hasApi(request, api) && (client.empty() || request.clientId == client) &&
         (topic.empty() || isListed(request.topics, topic));
}

std::optional<RecordedRequest> Fault::firstHitIn(const Requests& requests) const {
  const auto found = std::ranges::find_if(requests, [this](const RecordedRequest& request) { return hits(request); });
  return found == requests.end() ? std::nullopt : std::optional(*found);
}

Separation Fault::needs() const {
  if (isCrash()) return Separation::Process;
  return isRejection() ? Separation::Function : Separation::None;
}

void Selection::check() const {
  for (const std::string& name : faults) (void)kindNamed(name);
  for (const std::string& name : apis) checkApi(name);
  for (const std::string& name : clients)
    if (!isWord(name)) rejectOption(formatted("the client id '{}' must be a single word", name));
}

Plan makePlan(const Requests& first, const Requests& second, const Selection& selection, const Topics& replicated) {
  return Planner(first, second, selection, replicated).plan();
}

std::string_view nameOf(FaultKind kind) {
  for (const NamedKind& row : kFaultNames)
    if (row.kind == kind) return row.name;
  KLAMM_CHECK(kind == FaultKind::None);
  return kNoFault;
}

Requests seriesIn(const Requests& requests, const Fault& series) {
  Requests found;
  std::ranges::copy_if(requests, std::back_inserter(found),
                       [&](const auto& request) { return series.counts(request); });
  return found;
}

bool namesAnyOf(const RecordedRequest& request, const Topics& topics) {
  return std::ranges::any_of(request.topics, [&](const std::string& topic) { return topics.contains(topic); });
}

Topics topicsWrittenBy(const Requests& requests, std::optional<std::string_view> detail) {
  Topics topics;
  for (const RecordedRequest& request : requests)
    if (request.api == "Produce" && request.detail == detail.value_or(request.detail))
      topics.insert(request.topics.begin(), request.topics.end());
  return topics;
}

std::string_view rejectionOf(std::string_view api) {
  for (const auto& [name, error] : kRejections)
    if (name == api) return error;
  return {};
}

bool hasDefaultApi(const RecordedRequest& request) {
  return std::ranges::any_of(kDefaultApis, [&](std::string_view api) { return hasApi(request, api); });
}

bool isJoin(const RecordedRequest& request) {
  return request.api == "JoinGroup" || (request.api.ends_with("GroupHeartbeat") && request.detail == "join");
}

bool isWord(std::string_view name) {
  return !name.empty() && name.size() < 250 && name.front() != '#' &&
         std::ranges::all_of(name, [](unsigned char c) { return c > ' '; });
}

void rejectOption(const std::string& message) { throwError(Error(ErrorCode::InvalidConfig, message)); }

}  // namespace klamm::explore
