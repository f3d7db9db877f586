#pragma once
// The first step of `klamm tail` and `klamm send`: reaching the cluster and finding the topic.

#include <klamm/admin.h>

#include "common/client_config.h"

namespace klamm::tools {

/// For the habits of kcat and Kafka's tools.
inline constexpr Option kTopicOption = {.name = "topic",
                                        .takes = Takes::Value,
                                        .value = "TOPIC",
                                        .help = "The topic, instead of the first argument.",
                                        .letter = 't'};
/// Returns the value of --key-separator, with a tab for `\t`. Throws UsageError if it is empty.
[[nodiscard]] std::optional<std::string> keySeparator(const Arguments& arguments);

struct TopicCheck {
  std::int32_t partitions = 0;  ///< 0 if the topic does not exist
  std::string suggestion = {};  ///< ". Did you mean orders?", or empty
};

/// Never creates the topic. Throws at once if every bootstrap address refuses connections or needs a login, and
/// otherwise waits for up to `timeout`.
[[nodiscard]] TopicCheck checkTopic(const PropertyMap& properties, const std::string& topic, Millis timeout);

/// These describe a topic that is known to exist. If it is new, the broker that they ask may not have heard of it yet.
[[nodiscard]] TopicDescription awaitTopic(Admin& admin, const std::string& topic, Millis timeout);
[[nodiscard]] std::vector<ConfigEntry> awaitTopicConfigs(Admin& admin, const std::string& topic, Millis timeout);

/// Like clientConfig(), but a request to a silent node fails early enough to try others within `timeout`. The client's
/// warnings are safe for a terminal.
[[nodiscard]] Config configWithTimeout(const PropertyMap& properties, ClientKind kind, Millis timeout);

}  // namespace klamm::tools
