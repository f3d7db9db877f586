#include "conformance/differential/requests/setting_values.h"

#include <cctype>
#include <cmath>

#include "base/format.h"
#include "base/text.h"
#include "config/throttle_rates.h"

namespace klamm::differential {
namespace {

namespace config = broker::config;
using RelatedKeys = std::vector<SettingKey>;
using Values = std::vector<std::string>;
using namespace config_ranges;

constexpr config::ConfigRow kGroupRows[] = {
#define KLAMM_GROUP(name, type, defaultValue, range, support, synonym, doc) \
  {{name, ConfigType::type, defaultValue, range}, config::Support::support, config::Update::Cluster, synonym},
#include "config/group_keys.def"
#undef KLAMM_GROUP
};

void addKey(RelatedKeys& family, ResourceType resource, const config::ConfigRow& row) {
  family.push_back({resource, row});
  if (const auto* synonym = config::findBrokerRow(row.synonym)) family.push_back({kBrokerResource, *synonym});
}

/// Returns one family for each key, with the broker key that gives its default.
std::vector<RelatedKeys> singleKeys() {
  std::vector<RelatedKeys> families;
  for (const auto& row : config::topicRows()) addKey(families.emplace_back(), kTopicResource, row);
  for (const auto& row : kGroupRows) addKey(families.emplace_back(), kGroupResource, row);
  for (const auto& row : config::kThrottleRates) addKey(families.emplace_back(), kBrokerResource, row);
  for (const auto& row : config::brokerRows())
    if (row.update != config::Update::ReadOnly) addKey(families.emplace_back(), kBrokerResource, row);
  for (const ResourceType resource : {kTopicResource, kBrokerResource, kGroupResource})
    families.push_back({{resource, {.name = "no.such.key"}}});
  families.push_back({{kBrokerResource, {.name = "listener.name.plaintext.max.connections", .type = ConfigType::Int}}});
  return families;
}

RelatedKeys familyOf(const Values& names) {
  RelatedKeys family;
  for (const std::string& name : names) {
    if (const auto* row = config::findTopicRow(name)) addKey(family, kTopicResource, *row);
    if (const auto* row = config::detail::findRow(kGroupRows, name)) addKey(family, kGroupResource, *row);
    if (const auto* row = config::findBrokerRow(name)) addKey(family, kBrokerResource, *row);
  }
  return family;
}

Values integersFor(const ConfigSpec& spec, RandomChoices& choices) {
  if (choices.percent(15))
    return {"1.0", "1e3", "0x10", "1_000", "--1", "+-1", "-", "2147483648", "9223372036854775808", "-2147483649"};
  Values values{"0", "-0", "-1", "-2", "-3", "1", "+2", "007", "2147483647", "-2147483648"};
  if (spec.type == ConfigType::Long) values.insert(values.end(), {"9223372036854775807", "-9223372036854775808"});
  for (const double limit : {spec.range.min, spec.range.max})
    for (const int step : {-1, 0, 0, 1})
      if (std::isfinite(limit)) values.push_back(std::to_string(static_cast<std::int64_t>(limit) + step));
  if (choices.percent(65)) return values;
  // The limits that other keys set.
  const auto limit =
      choices.oneOf<std::int64_t>({10, 500, 4000, 5000, 15'000, 45'000, 60'000, 300'000, 1 << 20, 1 << 21});
  return {std::to_string(limit + choices.between(-1, 1))};
}

Values wordsFor(const ConfigSpec& spec) {
  if (spec.range.entries == ConfigRange::Entries::Replicas)
    return {"0:1", "1:1", "0:1", "2:03", "*", "0", "0:1:2", "-1:1"};
  if (spec.name == "share.auto.offset.reset")
    return {"earliest", "latest", "none", "by_duration:PT1H", "by_duration:-PT1H", "by_duration:", "by_duration:1"};
  if (spec.name == "max.connections.per.ip.overrides") return {"127.0.0.2:5", "127.0.0.2:0,::2:1", "a:x", "a b:1", "a"};
  if (spec.type == ConfigType::Boolean) return {"true", "false", "TRUE", "False", "1", "yes"};
  return spec.range.choices.empty() ? Values{"a", "b", "sticky", "__a", "*"} : splitList(spec.range.choices);
}

std::string listFor(const ConfigSpec& spec, RandomChoices& choices) {
  std::string list = choices.oneOf(wordsFor(spec));
  while (choices.percent(35))
    list += choices.oneOf<const char*>({",", ",", ",", ",", " , ", ",,"}) + choices.oneOf(wordsFor(spec));
  return choices.percent(5) ? list + "," : list;
}

}  // namespace

std::vector<SettingKey> relatedKeys(RandomChoices& choices) {
  static const std::vector<RelatedKeys> kSingle = singleKeys();
  static const std::vector<RelatedKeys> kRelated{
      familyOf({"cleanup.policy"}),
      familyOf({"cleanup.policy", "leader.replication.throttled.replicas"}),
      familyOf({"min.compaction.lag.ms", "max.compaction.lag.ms"}),
      familyOf({"retention.ms", "local.retention.ms", "remote.copy.lag.ms", "log.retention.hours"}),
      familyOf({"retention.bytes", "local.retention.bytes", "remote.storage.enable"}),
      familyOf({"segment.ms", "segment.jitter.ms", "min.insync.replicas"}),
      familyOf({"log.cleaner.threads", "log.cleaner.dedupe.buffer.size"}),
      familyOf({"max.connections.per.ip", "max.connections.per.ip.overrides"}),
      familyOf({"consumer.session.timeout.ms", "consumer.heartbeat.interval.ms", "consumer.assignment.interval.ms"}),
      familyOf({"share.session.timeout.ms", "share.heartbeat.interval.ms"}),
      familyOf({"streams.session.timeout.ms", "streams.heartbeat.interval.ms"})};
  return choices.oneOf(choices.percent(30) ? kRelated : kSingle);
}

std::string edgeValue(const ConfigSpec& spec, RandomChoices& choices) {
  if (choices.percent(spec.type == ConfigType::List ? 15 : 6)) return choices.oneOf<const char*>({"", "", " ", "null"});
  std::string value;
  if (spec.type == ConfigType::Int || spec.type == ConfigType::Long || spec.type == ConfigType::Short)
    value = choices.oneOf(integersFor(spec, choices));
  else if (spec.type == ConfigType::Double)
    value = choices.oneOf<const char*>({"0", "-0.0", "1", "1.0000001", "-1", "-2", ".5", "+0.25", "1e-5", "1e7",
                                        "1.7976931348623157E308", "NaN", "-NaN", "nan", "Infinity", "-Infinity", "inf",
                                        "0,5"});
  else
    value = spec.type == ConfigType::List ? listFor(spec, choices) : choices.oneOf(wordsFor(spec));
  if (choices.percent(5)) value.front() = static_cast<char>(std::toupper(value.front()));
  return choices.percent(10) ? formatted(" {}\t", value) : value;
}

}  // namespace klamm::differential
