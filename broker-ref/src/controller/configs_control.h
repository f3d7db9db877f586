#pragma once
// Changing the configuration of topics, brokers and groups.

#include <map>
#include <string_view>
#include <utility>

#include "controller/control.h"
#include "protocol/33_alter_configs.h"
#include "protocol/44_incremental_alter_configs.h"

namespace klamm::broker::controller {

/// Limits the settings per resource, because they are checked in a single step. No real resource has this many.
inline constexpr std::size_t kMaxConfigs = 10'000;

/// Checks one key and value against Kafka's topic configuration table.
[[nodiscard]] Status checkTopicConfig(std::string_view name, std::string_view value);
/// Checks rules that span several keys, such as the order of the compaction lags.
[[nodiscard]] Status checkTopicConfigsTogether(const ControlContext& context, const image::ConfigMap& own);
/// Checks the settings that a node would have after a change to the resource of this broker or of all brokers, as if
/// they were its file. Leaves other mistakes in the request to the controller, which does not know that file.
template <class Resource>
[[nodiscard]] Status checkWithFile(const image::ClusterImage& image, const config::BrokerConfig& file,
                                   std::int32_t nodeId, const Resource& requested);

/// Logs one line with the new or changed settings of a resource that have no effect, if there are any.
void warnAboutIgnoredConfigs(const Log& log, const image::ConfigResource& resource, const image::ConfigMap& before,
                             const image::ConfigMap& after);

/// Logs what the metadata holds that has no effect: settings, and Apache Kafka's delegation tokens.
void warnAboutIgnoredMetadata(const Log& log, const image::ClusterImage& image);
/// Names the keys of the properties file that a different value in the metadata overrides.
void warnAboutOverriddenKeys(const Log& log, const image::ClusterImage& image, const config::BrokerConfig& file,
                             std::int32_t nodeId);
/// Fails if Apache Kafka has stored a security setting for this node that differs from the node's file.
[[nodiscard]] Status checkStoredSecurity(const image::ClusterImage& image, const config::BrokerConfig& file,
                                         std::int32_t nodeId);

/// Implements IncrementalAlterConfigs (set, delete, append, subtract) and AlterConfigs (replace all keys). Each
/// resource changes atomically. If a resource is listed twice, both entries are rejected.
template <class RequestType>
class ConfigChange {
 public:
  using Request = RequestType;
  using Response = typename Request::Response;
  ConfigChange(const ControlContext& context, const Request& request) : context_(context), request_(request) {}
  bool step();
  ControllerResult<Response> outcome;

 private:
  void apply(const typename Request::AlterConfigsResource& requested);

  const ControlContext& context_;
  const Request& request_;
  std::size_t nextToCount_ = 0;  ///< the first pass finds repeated entries
  std::size_t nextToApply_ = 0;  ///< the second pass builds the records and the response
  std::map<std::pair<std::int8_t, std::string_view>, int> occurrences_;  ///< by resource type and name
};
extern template class ConfigChange<protocol::IncrementalAlterConfigsRequest>;
extern template class ConfigChange<protocol::AlterConfigsRequest>;

[[nodiscard]] inline auto incrementalAlterConfigs(const ControlContext& context,
                                                  const protocol::IncrementalAlterConfigsRequest& request) {
  return changeAtOnce<ConfigChange<protocol::IncrementalAlterConfigsRequest>>(context, request);
}
[[nodiscard]] inline auto alterConfigs(const ControlContext& context, const protocol::AlterConfigsRequest& request) {
  return changeAtOnce<ConfigChange<protocol::AlterConfigsRequest>>(context, request);
}

}  // namespace klamm::broker::controller
