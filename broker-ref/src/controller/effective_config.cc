#include "controller/effective_config.h"

#include <array>

#include "base/text.h"
#include "config/file_check.h"
#include "config/group_keys.h"
#include "config/throttle_rates.h"

namespace klamm::broker::controller {
namespace {

/// A broker key in another unit. The key in config.def takes precedence; `factor` converts to its unit.
struct UnitSynonym {
  std::string_view primaryKey = {};
  std::string_view key = {};
  std::int64_t factor = 1;
};
constexpr auto kUnitSynonyms = std::to_array<UnitSynonym>({
    {"log.retention.ms", "log.retention.minutes", 60'000},
    {"log.retention.ms", "log.retention.hours", 3'600'000},
    {"log.retention.minutes", "log.retention.hours", 60},
    {"log.roll.ms", "log.roll.hours", 3'600'000},
    {"log.roll.jitter.ms", "log.roll.jitter.hours", 3'600'000},
    {"log.flush.interval.ms", "log.flush.scheduler.interval.ms", 1},
});

}  // namespace

/// Adds the sources of a broker key, highest precedence first.
void ConfigView::addBrokerSynonyms(std::string_view key, std::vector<ConfigSynonym>& synonyms) const {
  const auto add = [&](const auto& map, ConfigSource source) {
    const auto found = map.find(key);  // the file was checked at the start
    if (found != map.end() && (source == ConfigSource::StaticBroker || config::checkBrokerValue(key, found->second)))
      synonyms.push_back({found->first, found->second, source});
  };
  add(image_.configs({image::ConfigResourceType::Broker, std::to_string(brokerId_)}), ConfigSource::DynamicBroker);
  add(image_.configs({image::ConfigResourceType::Broker, ""}), ConfigSource::DynamicDefaultBroker);
  add(file_.entries(), ConfigSource::StaticBroker);
  if (const config::ConfigRow* row = config::findBrokerRow(key); row != nullptr && row->defaultValue != nullptr)
    synonyms.push_back({std::string(key), row->defaultValue, ConfigSource::Default});
}

EffectiveConfig ConfigView::brokerConfig(std::string_view key) const {
  EffectiveConfig effective{config::findAnyBrokerRow(key), key};
  addBrokerSynonyms(key, effective.synonyms);
  if (effective.synonyms.empty()) return effective;
  const ConfigSynonym& first = effective.synonyms.front();
  const config::ConfigRow* const row = config::findBrokerRow(key);
  effective.value = row == nullptr ? first.value : config::plainValue(*row, first.value);
  effective.source = first.source;
  if (effective.row != nullptr && effective.row->name != key)
    addBrokerSynonyms(effective.row->name, effective.synonyms);
  for (const UnitSynonym& unit : kUnitSynonyms)
    if (unit.primaryKey == key) addBrokerSynonyms(unit.key, effective.synonyms);
  return effective;
}

/// Looks up a topic or group key. `source` names the resource that `own` belongs to.
EffectiveConfig ConfigView::inherit(const config::ConfigRow& row, const image::ConfigMap& own,
                                    ConfigSource source) const {
  EffectiveConfig effective =
      row.synonym.empty() ? EffectiveConfig{.value = row.defaultValue} : brokerConfig(row.synonym);
  effective.row = &row;
  effective.name = row.name;
  if (row.synonym.empty() && source == ConfigSource::Group)
    effective.synonyms = {{std::string(row.name), row.defaultValue}};
  for (const UnitSynonym& unit : kUnitSynonyms) {
    if (effective.value || unit.primaryKey != row.synonym) continue;
    const EffectiveConfig coarse = brokerConfig(unit.key);
    if (coarse.value)
      effective.value = std::to_string(parseDecimal<std::int64_t>(*coarse.value).value_or(0) * unit.factor);
    effective.source = coarse.source;
  }
  if (row.name == "retention.ms" && effective.value->starts_with('-')) effective.value = "-1";
  if (const auto found = own.find(row.name); found != own.end()) {
    effective.value = config::plainValue(row, found->second);
    effective.source = source;
    effective.synonyms.insert(effective.synonyms.begin(), {found->first, *effective.value, source});
  }
  return effective;
}

EffectiveConfig ConfigView::topicConfig(const config::ConfigRow& row, const image::ConfigMap& own) const {
  return inherit(row, own, ConfigSource::Topic);
}

std::vector<EffectiveConfig> ConfigView::topicConfigs(const image::ConfigMap& own) const {
  std::vector<EffectiveConfig> all;
  all.reserve(config::topicRows().size());
  for (const config::ConfigRow& row : config::topicRows()) all.push_back(topicConfig(row, own));
  return all;
}

std::vector<EffectiveConfig> ConfigView::groupConfigs(const image::ConfigMap& own) const {
  std::vector<EffectiveConfig> all;
  for (const config::ConfigRow& row : config::groupRows()) all.push_back(inherit(row, own, ConfigSource::Group));
  return all;
}

std::string ConfigView::topicText(config::TopicKey key, const image::ConfigMap& own) const {
  if (const auto found = own.find(key.row().name); found != own.end())
    return config::plainValue(key.row(), found->second);
  return topicConfig(key.row(), own).value.value_or("");
}

std::int64_t ConfigView::topicNumber(config::TopicKey key, const image::ConfigMap& own) const {
  return parseDecimal<std::int64_t>(topicText(key, own)).value_or(0);
}

std::int64_t ConfigView::brokerNumber(config::BrokerKey key) const {
  return parseDecimal<std::int64_t>(brokerConfig(key.row().name).value.value_or("")).value_or(0);
}

double ConfigView::brokerReal(config::BrokerKey key) const {
  return parseDecimal<double>(brokerConfig(key.row().name).value.value_or("")).value_or(0);
}

}  // namespace klamm::broker::controller
