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
  std::string value = {};  ///< as it was written
  ConfigSource source = ConfigSource::Default;
};

/// A key and its effective value, in its normal spelling. Threading: value type.
struct EffectiveConfig {
  const config::ConfigRow* row = nullptr;  ///< null for an unknown broker key
  std::string_view name = {};
  std::optional<std::string> value = {};
  ConfigSource source = ConfigSource::Default;
  /// Highest precedence first. As in Kafka, a broker key in a coarser unit is listed only after the key itself.
  std::vector<ConfigSynonym> synonyms = {};
};

/// Looks up settings in this order:
///
///     topic key:   topic's own > broker's dynamic > all brokers' dynamic > file or command line > Kafka's default
///     group key:   group's own > broker's dynamic > all brokers' dynamic > file or command line > Kafka's default
///     broker key:                broker's dynamic > all brokers' dynamic > file or command line > Kafka's default
///
/// Skips a broker's dynamic value that fails checkBrokerValue(), which an older version may have stored.
/// Threading: holds references; used on one thread.
class ConfigView {
 public:
  ConfigView(const config::BrokerConfig& file, const image::ClusterImage& image, std::int32_t brokerId)
      : file_(file), image_(image), brokerId_(brokerId) {}

  /// `own` holds the topic's current or proposed overrides.
  [[nodiscard]] EffectiveConfig topicConfig(const config::ConfigRow& row, const image::ConfigMap& own) const;
  [[nodiscard]] EffectiveConfig brokerConfig(std::string_view key) const;
  [[nodiscard]] std::vector<EffectiveConfig> topicConfigs(const image::ConfigMap& own) const;
  [[nodiscard]] std::vector<EffectiveConfig> groupConfigs(const image::ConfigMap& own) const;
  /// Faster lookups that return only the value.
  [[nodiscard]] std::int64_t topicNumber(config::TopicKey key, const image::ConfigMap& own) const;
  [[nodiscard]] std::int64_t brokerNumber(config::BrokerKey key) const;
  [[nodiscard]] double brokerReal(config::BrokerKey key) const;
  [[nodiscard]] std::string topicText(config::TopicKey key, const image::ConfigMap& own) const;

 private:
  void addBrokerSynonyms(std::string_view key, std::vector<ConfigSynonym>& synonyms) const;
  [[nodiscard]] EffectiveConfig inherit(const config::ConfigRow& row, const image::ConfigMap& own,
                                        ConfigSource source) const;

  const config::BrokerConfig& file_;
  const image::ClusterImage& image_;
  std::int32_t brokerId_;
};

}  // namespace klamm::broker::controller
