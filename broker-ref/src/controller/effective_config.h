#pragma once
// Finds the effective value of a setting and its source.

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "config/broker_config.h"
#include "image/cluster_image.h"

namespace klamm::broker::controller {

/// The numbers are the wire values of DescribeConfigs.
enum class ConfigSource : std::int8_t {
  Unknown = 0,
  Topic = 1,
  DynamicBroker = 2,
  DynamicDefaultBroker = 3,
  StaticBroker = 4,
  Default = 5,
  Group = 8,
};

/// One source of a value, with the name that the key has in that source. Threading: value type.
struct ConfigSynonym {
  std::string name = {};
  std::optional<std::string> value = {};
  ConfigSource source = ConfigSource::Default;
};

/// A key and its effective value. `synonyms` lists all its sources, highest precedence first.
struct EffectiveConfig {
  const config::ConfigRow* row = nullptr;
  std::vector<ConfigSynonym> synonyms = {};
  [[nodiscard]] const std::optional<std::string>& value() const { return synonyms.front().value; }
  [[nodiscard]] ConfigSource source() const { return synonyms.front().source; }
  [[nodiscard]] bool isSensitive() const noexcept { return row->type == config::ConfigType::Password; }
};

/// Looks up settings in this order:
///
///     topic key:   topic's own > broker's dynamic > all brokers' dynamic > file or command line > Kafka's default
///     group key:   group's own > broker's dynamic > all brokers' dynamic > file or command line > Kafka's default
///     broker key:                broker's dynamic > all brokers' dynamic > file or command line > Kafka's default
///
/// Threading: holds references; used on one thread.
class ConfigView {
 public:
  ConfigView(const config::BrokerConfig& file, const image::ClusterImage& image, std::int32_t brokerId)
      : file_(file), image_(image), brokerId_(brokerId) {}

  /// `own` holds the topic's current or proposed overrides.
  [[nodiscard]] EffectiveConfig topicConfig(const config::ConfigRow& row, const image::ConfigMap& own) const;
  [[nodiscard]] EffectiveConfig brokerConfig(const config::ConfigRow& row) const;
  [[nodiscard]] std::vector<EffectiveConfig> topicConfigs(const image::ConfigMap& own) const;
  [[nodiscard]] std::vector<EffectiveConfig> groupConfigs(const image::ConfigMap& own) const;
  /// Faster lookups that return only the value.
  [[nodiscard]] std::int64_t topicNumber(config::TopicKey key, const image::ConfigMap& own) const;
  [[nodiscard]] double topicReal(config::TopicKey key, const image::ConfigMap& own) const;
  [[nodiscard]] std::int64_t brokerNumber(config::BrokerKey key) const;
  [[nodiscard]] double brokerReal(config::BrokerKey key) const;
  [[nodiscard]] std::string topicText(config::TopicKey key, const image::ConfigMap& own) const;

 private:
  void addBrokerPlaces(std::string_view key, std::string_view as, std::vector<ConfigSynonym>& places) const;

  const config::BrokerConfig& file_;
  const image::ClusterImage& image_;
  std::int32_t brokerId_;
};

}  // namespace klamm::broker::controller
