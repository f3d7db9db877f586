// Random changes to the settings of a topic, a group, the broker and all brokers. Each change is first only validated.
// If both brokers give the same verdict, it is sent again to be applied, and the settings are described.

#include <unistd.h>

#include <algorithm>
#include <memory>

#include "base/format.h"
#include "base/text.h"
#include "conformance/differential/requests/setting_values.h"
#include "conformance/differential/requests/topics.h"
#include "protocol/19_create_topics.h"
#include "protocol/32_describe_configs.h"
#include "protocol/33_alter_configs.h"
#include "protocol/44_incremental_alter_configs.h"
#include "protocol/57_update_features.h"

namespace klamm::differential {
namespace {

using IncrementalRequest = protocol::IncrementalAlterConfigsRequest;
using Edit = IncrementalRequest::AlterableConfig;
using Names = std::vector<std::string>;

constexpr std::string_view kOurBroker = "klamm-broker";
constexpr std::int8_t kDefaultSource = 5;

enum Operation : std::int8_t { kSet, kDelete, kAppend, kSubtract };
enum class Api { IncrementalRequest, Legacy, Create };

struct Resource {
  ResourceType type = kTopicResource;
  std::string word = {};
  [[nodiscard]] std::string name(const Peer& peer) const { return type == kBrokerResource ? word : peer.name(word); }
};

struct Change {
  Api api = Api::IncrementalRequest;
  Resource resource = {};
  std::vector<Edit> edits = {};
  bool isOnlyValidated = false;
  bool mayDiffer = false;  ///< a listed deviation that no error message identifies
};

bool containsAny(std::string_view text, std::initializer_list<std::string_view> parts) {
  return std::ranges::any_of(parts, [&](std::string_view part) { return text.find(part) != std::string_view::npos; });
}

// --- the differences that docs/deviations.md lists -------------------------------------------------------------------

/// The arguments are the error messages, which are empty for an accepted change.
bool isListedDeviation(const std::string& ours, const std::string& kafkas, bool isForAllBrokers) {
  if (containsAny(ours, {"reads security settings only"})) return true;
  // Rules that Kafka has for its file but not for requests.
  if (containsAny(ours, {"must not exceed log.cleaner.max.compaction.lag.ms", "'config.providers' values"}))
    return true;
  // Klamm checks a default even if this broker overrides it.
  if (isForAllBrokers && containsAny(ours, {"log.retention.ms: it", "log.roll.ms: it", "log.roll.jitter.ms: it"}))
    return true;
  // Values that Klamm accepts in its file too.
  if (containsAny(kafkas,
                  {"thread count update", "Log cleaner threads", "must not be duplicated", "Invalid max.connection"}))
    return true;
  // Rules for keys that have no effect in Klamm.
  return containsAny(
      kafkas, {"log.local.retention.", "log.remote.copy.lag.", "cordoned.log.dirs must", "cordoned.log.dirs is set",
               "Validation of dynamic config update", "group.share.max.assignment", "group.streams.max.assignment"});
}

Verdict checkVerdicts(const Json& ours, const Json& kafkas) {
  if (!ours.contains("verdict")) return Verdict::Different;
  if (ours["verdict"] == kafkas["verdict"]) return Verdict::Same;  // the wording may differ
  const bool isListed =
      ours["mayDiffer"] == true || isListedDeviation(ours["message"], kafkas["message"], ours["of"] == "");
  return ours["validateOnly"] == true && isListed ? Verdict::Same : Verdict::Different;
}

/// Klamm has lower defaults for two keys of consumer groups and of share groups.
void dropOwnDefaults(std::vector<protocol::DescribeConfigsResponse::DescribeConfigsSynonym>& synonyms) {
  std::erase_if(synonyms, [](const auto& synonym) {
    return synonym.source == kDefaultSource &&
           containsAny(synonym.name, {"consumer.assignment.interval", "consumer.heartbeat.interval",
                                      "share.assignment.interval", "share.heartbeat.interval"});
  });
}

// --- requests --------------------------------------------------------------------------------------------------------

template <class Request>
Request requestFor(const Peer& peer, const Change& change, bool validateOnly) {
  Request request;
  request.validateOnly = validateOnly;
  auto& resource = request.resources.emplace_back();
  resource.resourceType = change.resource.type;
  resource.resourceName = change.resource.name(peer);
  for (const Edit& edit : change.edits) {
    if constexpr (std::is_same_v<Request, IncrementalRequest>)
      resource.configs.push_back(edit);
    else
      resource.configs.push_back({.name = edit.name, .value = edit.value});
  }
  return request;
}

/// Returns the error code and message.
std::pair<ErrorCode, std::string> submit(Peer& peer, const Change& change, bool validateOnly) {
  const auto verdictOf = [](const auto& result) {
    return std::pair(result.errorCode, result.errorMessage.value_or(""));
  };
  if (change.api == Api::IncrementalRequest)
    return verdictOf(
        peer.call(requestFor<IncrementalRequest>(peer, change, validateOnly), /*version=*/1).responses.at(0));
  if (change.api == Api::Legacy)
    return verdictOf(peer.call(requestFor<protocol::AlterConfigsRequest>(peer, change, validateOnly), /*version=*/2)
                         .responses.at(0));
  protocol::CreateTopicsRequest request{.timeoutMs = 10'000, .validateOnly = true};
  request.topics.push_back({.name = peer.name("new"), .numPartitions = 1, .replicationFactor = 1});
  for (const Edit& edit : change.edits) request.topics[0].configs.push_back({.name = edit.name, .value = edit.value});
  return verdictOf(peer.call(request, /*version=*/7).topics.at(0));
}

auto describe(Peer& peer, const std::vector<Resource>& resources, const Names& keys) {
  protocol::DescribeConfigsRequest request{.includeSynonyms = true};
  for (const Resource& resource : resources) request.resources.push_back({resource.type, resource.name(peer), keys});
  return peer.call(request, /*version=*/4).results;
}

/// Apache Kafka responds to a change before its broker has applied it. A later change that is visible proves that the
/// broker has read the first one. A second one proves that it has also finished applying a broker's settings.
void awaitChange(Peer& peer, const Change& change) {
  if (peer.broker() == kOurBroker) return;
  const Resource marker{kGroupResource, "marker"};
  const std::string key = "errors.deadletterqueue.topic.name";
  for (int round = 0; round < (change.resource.type == kBrokerResource ? 2 : 1); ++round) {
    const auto markerNumber = ++peer.numbers["marker"];
    const std::string value = std::to_string(markerNumber);
    (void)submit(peer, {.resource = marker, .edits = {{key, kSet, value}}}, /*validateOnly=*/false);
    for (int tries = 0; describe(peer, {marker}, {key}).at(0).configs.at(0).value != value; ++tries) {
      if (tries == 10'000) throw std::runtime_error(peer.broker() + " did not apply a change");
      ::usleep(2'000);
    }
  }
}

void noteResult(Peer& peer, const Resource& resource,
                protocol::DescribeConfigsResponse::DescribeConfigsResult described) {
  std::ranges::sort(described.configs, {}, [](const auto& config) { return config.name; });
  Names names;
  for (auto& config : described.configs) {
    names.push_back(config.name);
    dropOwnDefaults(config.synonyms);
  }
  peer.note({{"of", resource.word}, {"error", static_cast<int>(described.errorCode)}, {"keys", names}});
  for (const auto& config : described.configs) {
    Json entry{{"of", resource.word},
               {"key", config.name},
               {"value", config.value ? Json(*config.value) : Json()},
               {"source", config.configSource},
               {"type", config.configType},
               {"readOnly", config.readOnly},
               {"sensitive", config.isSensitive}};
    for (const auto& synonym : config.synonyms)
      entry["synonyms"].push_back({synonym.name, synonym.value ? Json(*synonym.value) : Json(), synonym.source});
    peer.note(std::move(entry));
  }
}

/// Empty `keys` select all keys of the topic and the group.
void noteSettings(Peer& peer, const Names& keys) {
  std::vector<Resource> resources{
      {kTopicResource, "t"}, {kGroupResource, "g"}, {kBrokerResource, "1"}, {kBrokerResource, ""}};
  if (keys.empty()) resources.resize(2);
  const auto results = describe(peer, resources, keys);
  for (std::size_t i = 0; i < resources.size(); ++i) noteResult(peer, resources[i], results.at(i));
}

/// Removes the brokers' dynamic settings. Kafka checks each step, so overrides first lift its rules between keys.
void resetBrokers(Peer& peer) {
  if (!peer.numbers.contains("changed brokers")) return;
  const Change steps[] = {{Api::IncrementalRequest,
                           {kBrokerResource, "1"},
                           {{"log.local.retention.ms", kSet, "-2"},
                            {"log.local.retention.bytes", kSet, "-2"},
                            {"log.remote.copy.lag.ms", kSet, "0"},
                            {"log.remote.copy.lag.bytes", kSet, "-1"},
                            {"log.cleaner.min.compaction.lag.ms", kSet, "0"}}},
                          {Api::Legacy, {kBrokerResource, ""}, {{"min.insync.replicas", kSet, "1"}}},
                          {Api::Legacy, {kBrokerResource, "1"}}};
  for (const Change& step : steps) {
    const auto [code, message] = submit(peer, step, /*validateOnly=*/false);
    if (code != ErrorCode::None) throw std::runtime_error(peer.broker() + " keeps its settings: " + message);
    awaitChange(peer, step);
  }
}

/// Kafka starts with eligible leader replicas, which restrict min.insync.replicas.
void prepare(Peer& ours, Peer&) {
  protocol::UpdateFeaturesRequest request;
  request.featureUpdates.push_back({.feature = "eligible.leader.replicas.version", .maxVersionLevel = 1});
  if (ours.call(request, /*version=*/2).errorCode != ErrorCode::None) throw std::runtime_error("cannot enable ELR");
}

// --- sequences -------------------------------------------------------------------------------------------------------

/// Returns true if Apache Kafka might lock the harness out, run out of memory or stop working afterwards.
bool endangersKafka(const Edit& edit) {
  if (edit.name == "log.flush.interval.ms") return containsAny(edit.value.value_or(""), {"-"});
  // Kafka accepts blanks here, and then applies no further settings.
  if (edit.name.ends_with(".assignment.interval.ms") && edit.name.starts_with("group."))
    return containsAny(edit.value.value_or(""), {" "});
  return containsAny(edit.name, {"max.connection", "threads", "thread.pool", "fetchers", "buffer.size", "cordoned"});
}

std::string textOf(const Change& change) {
  constexpr const char* kApis[] = {"IncrementalAlterConfigs", "AlterConfigs", "CreateTopics"};
  constexpr const char* kOperations[] = {"SET", "DELETE", "APPEND", "SUBTRACT"};
  std::string text = formatted("{} '{}':", kApis[static_cast<int>(change.api)], change.resource.word);
  for (const Edit& edit : change.edits)
    text += formatted(" {} {}={}", kOperations[edit.configOperation], edit.name,
                      edit.value ? Json(*edit.value).dump() : "null");
  return text;
}

/// Makes the steps of one sequence. Threading: one thread.
class SettingsSequence {
 public:
  explicit SettingsSequence(Random& random) : choices_(random) {
    while (keys_.size() < 6)
      for (const SettingKey& key : relatedKeys(choices_)) keys_.push_back(key);
    // The two brokers have different listeners, and different files.
    for (const SettingKey& key : keys_)
      if (!containsAny(key.spec.name, {"listeners", "protocol.map", "log.retention.hours"}))
        names_.emplace_back(key.spec.name);
  }

  std::vector<Step> steps() && {
    steps_.push_back({"create the topic t", [](Peer& peer) { createTopic(peer, "t", 1); }, true});
    for (std::int64_t count = choices_.between(10, 40); count > 0; --count) add(nextChange());
    if (choices_.percent(10)) {
      steps_.push_back({"restart klamm-broker", [names = names_](Peer& peer) {
                          if (peer.broker() == kOurBroker) peer.restart();
                          awaitTopic(peer, "t");
                          noteSettings(peer, names);
                        }});
    }
    steps_.push_back({"describe all keys of t and g", [](Peer& peer) { noteSettings(peer, {}); }});
    return std::move(steps_);
  }

 private:
  Change nextChange() {
    const SettingKey first = choices_.oneOf(keys_);
    const bool ofTopic = first.resource == kTopicResource;
    Change change{.api = static_cast<Api>(choices_.weighted({80, 10, ofTopic ? 10U : 0U})),
                  .resource = {first.resource, "g"}};
    if (ofTopic) change.resource.word = choices_.percent(2) ? "missing" : "t";
    if (first.resource == kBrokerResource) change.resource.word = choices_.percent(50) ? "1" : "";
    addEdit(change, first.spec);
    while (choices_.percent(45)) {
      const SettingKey other = choices_.oneOf(keys_);
      const bool isNew = std::ranges::count(change.edits, other.spec.name, &Edit::name) == 0;
      if (other.resource == first.resource && (isNew || choices_.percent(10))) addEdit(change, other.spec);
    }
    if (change.api == Api::Legacy && change.resource.word.empty() && choices_.percent(80))
      change.edits.push_back({"min.insync.replicas", kSet, "1"});
    return change;
  }

  void addEdit(Change& change, const ConfigSpec& spec) {
    const std::uint64_t forList = spec.type == ConfigType::List ? 40 : 2;
    const auto operation = change.api == Api::IncrementalRequest ? choices_.weighted({70, 15, forList, forList}) : 0;
    Edit edit{std::string(spec.name), static_cast<std::int8_t>(operation), edgeValue(spec, choices_)};
    const bool isUntidy = containsAny("," + *edit.value + ",", {" ", ",,"});
    // The lowest level at which the key may be set. Only cleanup.policy has another name on brokers.
    int& lowest =
        lowestLevels_.try_emplace(edit.name == "cleanup.policy" ? "log.cleanup.policy" : edit.name, 2).first->second;
    lowest = std::min(lowest, levelOf(change));
    if (operation >= kAppend && spec.type == ConfigType::List) {
      change.mayDiffer |= isUntidy || untidy_.contains(edit.name);
      // Kafka starts from the built-in default, and Klamm from the inherited list.
      change.mayDiffer |= lowest < levelOf(change);
    } else if (isUntidy && !edit.value->empty()) {
      untidy_.insert(edit.name);
    }
    // Kafka divides by this number. Once the JVM has compiled that code, the exception has no message.
    change.mayDiffer |= edit.name == "log.cleaner.threads" && operation == kSet && parseDecimal<int>(*edit.value) == 0;
    if (choices_.percent(operation == kDelete ? 70 : 2)) edit.value.reset();
    change.isOnlyValidated |= change.api == Api::Create || change.mayDiffer || endangersKafka(edit);
    change.edits.push_back(std::move(edit));
  }

  /// A resource inherits from the lower levels.
  static int levelOf(const Change& change) {
    if (change.resource.type != kBrokerResource) return 2;
    return change.resource.word.empty() ? 0 : 1;
  }

  void add(const Change& change) {
    // Each run of the sequence has another prefix.
    const auto verdicts = std::make_shared<std::map<std::string, std::set<ErrorCode>>>();
    const auto send = [change](Peer& peer, bool validateOnly) {
      const auto [code, message] = submit(peer, change, validateOnly);
      peer.note({{"of", change.resource.word},
                 {"verdict", static_cast<int>(code)},
                 {"message", message},
                 {"validateOnly", validateOnly},
                 {"mayDiffer", change.mayDiffer}});
      return code;
    };
    steps_.push_back(
        {"validate " + textOf(change), [=](Peer& peer) { (*verdicts)[peer.prefix()].insert(send(peer, true)); }});
    if (change.isOnlyValidated) return;
    steps_.push_back({"apply it", [=, names = names_](Peer& peer) {
                        if ((*verdicts)[peer.prefix()].size() != 1) return;
                        if (change.resource.type == kBrokerResource) peer.numbers["changed brokers"] = 1;
                        if (send(peer, false) == ErrorCode::None) awaitChange(peer, change);
                        noteSettings(peer, names);
                      }});
  }

  RandomChoices choices_;
  std::vector<SettingKey> keys_;
  Names names_;                   ///< the keys to describe
  std::set<std::string> untidy_;  ///< keys that may hold blanks or empty entries
  std::map<std::string, int> lowestLevels_;
  std::vector<Step> steps_;
};

}  // namespace

Suite settingsSuite() {
  return {.name = "settings",
          .makeSteps = [](Random& random) { return SettingsSequence(random).steps(); },
          .prepare = prepare,
          .cleanUp = resetBrokers,
          .check = checkVerdicts,
          // As in Apache Kafka's file, so that the sources agree.
          .config = {{"group.share.assignment.interval.ms", "0"},
                     {"group.share.heartbeat.interval.ms", "500"},
                     {"group.share.min.record.lock.duration.ms", "1000"},
                     {"log.cleaner.backoff.ms", "50"},
                     {"log.retention.minutes", "10080"},
                     {"log.roll.hours", "168"},
                     {"log.segment.delete.delay.ms", "1000"},
                     {"min.insync.replicas", "1"},
                     {"num.io.threads", "1"},
                     {"num.network.threads", "1"}}};
}

}  // namespace klamm::differential
