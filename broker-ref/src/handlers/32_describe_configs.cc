// DescribeConfigs: v1-4
// * Returns the keys of topics, groups and this broker, each with its effective value, source, type and documentation
// * A broker resource without a name stands for the dynamic defaults of all brokers
// * A resource that is named twice is listed once, with the keys of both entries
// * A group need not exist
// * Loggers and client metrics have no settings here: InvalidRequest
// Version notes:
// * v3: types, and documentation on request

#include "protocol/32_describe_configs.h"

#include <map>
#include <set>
#include <string_view>
#include <utility>

#include "config/provided_values.h"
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

  /// A group need not exist, and its keys take a thousand times the bytes of its name.
  static constexpr int kMaxGroups = 10'000;

  /// Merges repeats, because ten request bytes can produce a hundred thousand response bytes.
  static void prepare(Request& request) {
    std::map<std::pair<std::int8_t, std::string>, std::size_t> places;
    for (Requested& resource : std::exchange(request.resources, {})) {
      auto& more = resource.configurationKeys;
      if (more && more->empty()) more.reset();
      const auto [place, isNew] = places.try_emplace({resource.resourceType, resource.resourceName}, places.size());
      if (isNew)
        request.resources.push_back(std::move(resource));
      else if (auto& keys = request.resources[place->second].configurationKeys; keys && more)
        keys->insert(keys->end(), more->begin(), more->end());
      else
        keys.reset();
    }
  }

  static Steps handle(Context context, Request request, Reply<Response> reply) {
    Response response;
    int groups = 0;
    for (const Requested& requested : request.resources) {
      co_yield {};
      if (!requested.configurationKeys) {
        const bool isGroup = image::ConfigResourceType{requested.resourceType} == image::ConfigResourceType::Group;
        if (isGroup) ++groups;
        if (groups > kMaxGroups) {
          reply.close({ErrorCode::InvalidRequest, formatted("describes more than {} groups", kMaxGroups)});
          co_return;
        }
        response.results.push_back(describe(context, request, requested, nullptr));
        continue;
      }
      Keys wanted;
      for (const std::string& key : *requested.configurationKeys) {
        wanted.insert(key);
        co_yield {};
      }
      response.results.push_back(describe(context, request, requested, &wanted));
    }
    co_yield Steps::finishOn(context.broker.compute);
    reply(response);
  }

 private:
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
      if (wanted == nullptr || wanted->contains(config.name))
        described.configs.push_back(show(context.broker.config, request, config, forBroker));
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
    Keys keys;
    if (!name.empty())
      for (const config::ConfigRow& row : config::brokerRows()) keys.insert(row.name);
    for (const std::string& level : {std::string(), name})
      for (const auto& entry : context.broker.image->configs({image::ConfigResourceType::Broker, level}))
        keys.insert(entry.first);
    std::vector<controller::EffectiveConfig> configs;
    for (const std::string_view key : keys) {
      controller::EffectiveConfig config = view.brokerConfig(key);
      if (name.empty()) {
        std::erase_if(config.synonyms, [](const auto& synonym) {
          return synonym.source != controller::ConfigSource::DynamicDefaultBroker;
        });
        if (config.synonyms.empty()) continue;
        config.value = config.synonyms.front().value;
      }
      configs.push_back(std::move(config));
    }
    return configs;
  }

  static Response::DescribeConfigsResourceResult show(const config::BrokerConfig& file, const Request& request,
                                                      const controller::EffectiveConfig& config, bool forBroker) {
    Response::DescribeConfigsResourceResult shown;
    constexpr config::ConfigRow kUnknown{{.type = config::ConfigType{}}};  // its value may be a plugin's secret
    const config::ConfigRow& row = config.row != nullptr ? *config.row : kUnknown;
    shown.name = config.name;
    const auto isProvided = [&file](const controller::ConfigSynonym& place) {
      return place.source == controller::ConfigSource::StaticBroker && config::isExpanded(file, place.name);
    };
    // Clients need the effective settings of a topic or group, which are only numbers and choices.
    shown.isSensitive = config.row == nullptr || row.type == config::ConfigType::Password ||
                        (forBroker && config.value && !config.synonyms.empty() && isProvided(config.synonyms.front()));
    shown.value = shown.isSensitive ? std::nullopt : config.value;
    shown.readOnly = forBroker && (row.update == config::Update::ReadOnly || row.name != config.name);
    shown.configSource = static_cast<std::int8_t>(config.synonyms.empty() ? controller::ConfigSource::Default
                                                                          : config.synonyms.front().source);
    shown.configType = static_cast<std::int8_t>(row.type);
    shown.documentation = request.includeDocumentation ? std::optional<std::string>(row.doc) : std::nullopt;
    if (!request.includeSynonyms) return shown;
    for (const controller::ConfigSynonym& place : config.synonyms) {
      Response::DescribeConfigsSynonym synonym;
      synonym.name = place.name;
      synonym.value = shown.isSensitive || isProvided(place) ? std::nullopt : std::optional(place.value);
      synonym.source = static_cast<std::int8_t>(place.source);
      shown.synonyms.push_back(std::move(synonym));
    }
    return shown;
  }
};

}  // namespace

KLAMM_HANDLER(DescribeConfigs)

}  // namespace klamm::broker::handlers
