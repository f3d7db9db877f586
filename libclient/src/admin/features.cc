#include "admin/features.h"

#include "admin/call_helpers.h"
#include "client/network/node_versions.h"
#include "protocol/18_api_versions.h"
#include "protocol/57_update_features.h"

namespace klamm::admin {
namespace {

using protocol::ApiVersionsRequest;
using protocol::ApiVersionsResponse;
using protocol::UpdateFeaturesRequest;
using protocol::UpdateFeaturesResponse;

FeatureMetadata featuresOf(const ApiVersionsResponse& response) {
  FeatureMetadata features;
  for (const auto& feature : response.finalizedFeatures)
    features.finalizedFeatures[feature.name] = {feature.minVersionLevel, feature.maxVersionLevel};
  if (response.finalizedFeaturesEpoch >= 0) features.finalizedFeaturesEpoch = response.finalizedFeaturesEpoch;
  for (const auto& feature : response.supportedFeatures)
    features.supportedFeatures[feature.name] = {feature.minVersion, feature.maxVersion};
  for (const auto& api : response.apiKeys) features.apiVersions[api.apiKey] = {api.minVersion, api.maxVersion};
  return features;
}

/// Performs the same local checks as Kafka's FeatureUpdate and admin client.
Status checkUpdate(const std::string& feature, const FeatureUpdate& update) {
  if (feature.find_first_not_of(" \t") == std::string::npos)
    return fail(ErrorCode::IllegalArgument, "the name of a feature is empty");
  if (update.maxVersionLevel < 0) return fail(ErrorCode::IllegalArgument, "Cannot specify a negative version level.");
  if (update.maxVersionLevel == 0 && update.upgradeType == FeatureUpdate::UpgradeType::Upgrade)
    return fail(ErrorCode::IllegalArgument,
                "The upgradeType flag should be set to SAFE_DOWNGRADE or UNSAFE_DOWNGRADE when the provided "
                "maxVersionLevel:0 is < 1.");
  return {};
}

}  // namespace

void describeFeatures(Router& router, const DescribeNodeOptions& options, OutcomeCallback<FeatureMetadata> done) {
  if (options.nodeId && !options.address.empty()) {
    done({{ErrorCode::IllegalArgument, kNodeOrAddress}, {}});
    return;
  }
  Route route = options.nodeId ? Route::to(*options.nodeId) : Route::anyNode();
  auto spec = specOf<ApiVersionsRequest>(router, "describing features",
                                         std::move(route).orAddress(options.address).orActiveController(), options);
  spec.build = [](std::int16_t) -> Result<ApiVersionsRequest> { return client::apiVersionsRequest(); };
  spec.done = [done = std::move(done)](Result<ApiVersionsResponse> response) {
    if (!response) {
      done({response.error(), {}});
      return;
    }
    if (response->errorCode != ErrorCode::None) {
      done({Error(response->errorCode), {}});
      return;
    }
    done({Error(), featuresOf(*response)});
  };
  RoutedCall<ApiVersionsRequest>::start(router, std::move(spec));
}

void updateFeatures(Router& router, std::map<std::string, FeatureUpdate> updates, const AlterOptions& options,
                    TextOutcomes done) {
  auto collector = std::make_shared<ResultCollector<std::string, Nothing>>(std::move(done));
  for (const auto& [feature, update] : updates) collector->expect(feature);
  for (const auto& [feature, update] : updates) {
    if (const Status valid = checkUpdate(feature, update); !valid) {
      collector->failRest(valid.error());  // all or none
      return;
    }
  }
  if (updates.empty()) return;
  UpdateFeaturesRequest request;
  request.validateOnly = options.validateOnly;
  for (const auto& [feature, update] : updates) {
    auto& entry = request.featureUpdates.emplace_back();
    entry.feature = feature;
    entry.maxVersionLevel = update.maxVersionLevel;
    entry.upgradeType = static_cast<std::int8_t>(update.upgradeType);
  }
  auto spec =
      specOf<UpdateFeaturesRequest>(router, "updating features", Route::controller().orActiveController(), options);
  spec.build = [request = std::move(request)](std::int16_t) -> Result<UpdateFeaturesRequest> { return request; };
  spec.retriableError = [](const UpdateFeaturesResponse& response) {
    return response.errorCode == ErrorCode::NotController ? Error(response.errorCode) : Error();
  };
  spec.done = [collector](Result<UpdateFeaturesResponse> response) {
    if (!response) {
      collector->failRest(response.error());
      return;
    }
    // Since v2 there are no per-feature results, so the top-level error applies to all.
    const Error error = errorOf(response->errorCode, response->errorMessage);
    if (error || response->results.empty()) {
      collector->failRest(error);
      return;
    }
    for (const auto& result : response->results)
      collector->complete(result.feature, errorOf(result.errorCode, result.errorMessage));
  };
  RoutedCall<UpdateFeaturesRequest>::start(router, std::move(spec));
}

}  // namespace klamm::admin
