// DescribeConfigs: v1-4
// * Returns the keys of topics, groups and this broker, each with its effective value, source, type and documentation
// * A broker resource without a name stands for the dynamic defaults of all brokers
// * Repeated requests for all keys of a resource are listed once
// * A group need not exist
// * Loggers and client metrics have no settings here: InvalidRequest
// Version notes:
// * v3: types, and documentation on request

#include "protocol/32_describe_configs.h"

#include <set>
#include <string_view>
#include <utility>

#include "config/group_keys.h"
#include "config/store_keys.h"
#include "config/throttle_rates.h"
#include "controller/effective_config.h"
#include "handlers/authorization.h"

namespace klamm::broker::handlers {
namespace {

struct DescribeConfigs {
  using Request = protocol::DescribeConfigsRequest;
  using Response = protocol::DescribeConfigsResponse;
  using Requested = Request::DescribeConfigsResource;
  using Described = Response::DescribeConfigsResult;
  using Keys = std::set<std::string_view>;

  static Steps handle(Context context, Request request, Reply<Response> reply) {
    Response response;
    std::set<std::pair<std::int8_t, std::string_view>> describedInFull;
    for (const Requested& requested : request.resources) {
      co_yield {};
      if (!requested.configurationKeys || requested.configurationKeys->empty()) {
        // Repeats are dropped because ten request bytes can produce a hundred thousand response bytes.
        if (describedInFull.emplace(requested.resourceType, requested.resourceName).second)
          response.results.push_back(describe(context, request, requested, nullptr));
        continue;
      }
      Keys wanted;
      for (const std::string& key : *requested.configurationKeys) {
        addIfKnown(key, wanted);
        co_yield {};
      }
      response.results.push_back(describe(context, request, requested, &wanted));
    }
    co_yield Steps::finishOn(context.broker.compute);
    reply(response);
  }

 private:
  /// Stores only known keys, however many the request lists.
  static void addIfKnown(const std::string& key, Keys& keys) {
    for (const config::ConfigRow* row : {config::findTopicRow(key), config::findGroupRow(key),
                                         config::findBrokerRow(key), config::findThrottleRate(key)})
      if (row != nullptr) keys.insert(row->name);
    if (config::isReloadableKey(key)) keys.insert(key);
  }

  /// A null `wanted` selects all keys.
  static Described describe(const Context& context, const Request& request, const Requested& requested,
                            const Keys* wanted) {
    Described described;
    described.resourceType = requested.resourceType;
    described.resourceName = requested.resourceName;
    const auto configs = find(context, requested);
    if (!configs) {
      described.errorCode = configs.error().code();
      described.errorMessage = configs.error().context();
      return described;
    }
    const bool forBroker = requested.resourceType == static_cast<std::int8_t>(image::ConfigResourceType::Broker);
    for (const controller::EffectiveConfig& config : *configs) {
      if (wanted == nullptr || wanted->contains(nameOf(config, forBroker)))
        described.configs.push_back(show(request, config, forBroker));
    }
    return described;
  }

  static Result<std::vector<controller::EffectiveConfig>> find(const Context& context, const Requested& requested) {
    const ErrorCode denied =
        checkConfigAccess(context, Operation::DescribeConfigs, requested.resourceType, requested.resourceName);
    if (denied != ErrorCode::None) return fail(denied, std::string(errorSentence(denied)));
    const controller::ConfigView view(context.broker.config, *context.broker.image, context.broker.nodeId);
    switch (static_cast<image::ConfigResourceType>(requested.resourceType)) {
      case image::ConfigResourceType::Topic:
        return findTopic(context, view, requested.resourceName);
      case image::ConfigResourceType::Broker:
        return findBroker(context, view, requested.resourceName);
      case image::ConfigResourceType::Group:
        if (requested.resourceName.empty()) return fail(ErrorCode::InvalidRequest, "Group name must not be empty");
        return view.groupConfigs(
            context.broker.image->configs({image::ConfigResourceType::Group, requested.resourceName}));
      default:
        return fail(ErrorCode::InvalidRequest,
                    "This broker can describe topic, group and broker configurations, but not resource type " +
                        std::to_string(requested.resourceType) + ".");
    }
  }

  static Result<std::vector<controller::EffectiveConfig>> findTopic(const Context& context,
                                                                    const controller::ConfigView& view,
                                                                    const std::string& name) {
    if (context.broker.image->topic(name) == nullptr) {
      const ErrorCode bad = context.broker.topicCreator.check(name);
      return fail(bad == ErrorCode::InvalidTopicException ? bad : ErrorCode::UnknownTopicOrPartition,
                  "There is no topic '" + name + "'.");
    }
    return view.topicConfigs(context.broker.image->topicConfigs(name));
  }

  static Result<std::vector<controller::EffectiveConfig>> findBroker(const Context& context,
                                                                     const controller::ConfigView& view,
                                                                     const std::string& name) {
    if (!name.empty() && name != std::to_string(context.broker.nodeId)) {
      return fail(ErrorCode::InvalidRequest, "Unexpected broker id, expected " + std::to_string(context.broker.nodeId) +
                                                 " or empty string, but received " + name);
    }
    std::vector<controller::EffectiveConfig> configs;
    const image::ConfigMap& defaults = context.broker.image->configs({image::ConfigResourceType::Broker, ""});
    const auto add = [&](const config::ConfigRow& row) {
      if (!name.empty()) {
        configs.push_back(view.brokerConfig(row));
      } else if (const auto set = defaults.find(row.name); set != defaults.end()) {
        configs.push_back({&row,
                           {{std::string(row.name), config::plainValue(row, set->second),
                             controller::ConfigSource::DynamicDefaultBroker}}});
      }
    };
    for (const config::ConfigRow& row : config::brokerRows()) add(row);
    for (const config::ConfigRow& row : config::kThrottleRates)
      if (view.brokerConfig(row).value()) add(row);
    for (const auto& [key, value] : context.broker.image->configs({image::ConfigResourceType::Broker, name})) {
      if (!config::isReloadableKey(key)) continue;
      configs.push_back(
          {config::findBrokerRow(config::scopeOf(key).key), {{key, value, controller::ConfigSource::DynamicBroker}}});
    }
    return configs;
  }

  /// A broker's key may have a listener's prefix.
  static std::string_view nameOf(const controller::EffectiveConfig& config, bool forBroker) {
    return forBroker ? std::string_view(config.synonyms.front().name) : config.row->name;
  }

  static Response::DescribeConfigsResourceResult show(const Request& request, const controller::EffectiveConfig& config,
                                                      bool forBroker) {
    Response::DescribeConfigsResourceResult shown;
    shown.name = nameOf(config, forBroker);
    shown.isSensitive = config.isSensitive();
    if (!shown.isSensitive) shown.value = config.value();
    shown.readOnly = forBroker && config.row->update == config::Update::ReadOnly;
    shown.configSource = static_cast<std::int8_t>(config.source());
    shown.configType = static_cast<std::int8_t>(config.row->type);
    shown.documentation = request.includeDocumentation ? std::optional<std::string>(config.row->doc) : std::nullopt;
    if (!request.includeSynonyms) return shown;
    for (const controller::ConfigSynonym& place : config.synonyms) {
      Response::DescribeConfigsSynonym synonym;
      synonym.name = place.name;
      if (!shown.isSensitive) synonym.value = place.value;
      synonym.source = static_cast<std::int8_t>(place.source);
      shown.synonyms.push_back(std::move(synonym));
    }
    return shown;
  }
};

}  // namespace

KLAMM_HANDLER(DescribeConfigs)

}  // namespace klamm::broker::handlers
