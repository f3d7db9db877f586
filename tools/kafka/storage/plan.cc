#include "kafka/storage/plan.h"

#include <algorithm>
#include <set>

#include "base/format.h"
#include "base/text.h"
#include "common/tools.h"
#include "kafka/features/levels.h"
#include "protocol/features.h"

namespace klamm::tools {
namespace {

using Voter = protocol::VotersRecord::Voter;
using protocol::kKRaftVersionFeature;
using protocol::kMetadataVersionFeature;

/// Parses "id@host:port:directory". An IPv6 address is in brackets.
Voter parseVoter(const std::string& text, const std::string& listener) {
  const std::size_t at = text.find('@');
  if (at == std::string::npos) throw ToolError("No @ found in dynamic voter string.");
  const auto id = parseDecimal<std::int32_t>(text.substr(0, at));
  if (!id || *id < 0) throw ToolError("Failed to parse node id in dynamic voter string.");
  const std::size_t end = text.rfind(':');
  const std::size_t colon = end == std::string::npos || end == 0 ? end : text.rfind(':', end - 1);
  if (colon == std::string::npos || colon <= at + 1)
    throw ToolError("A dynamic voter is of the form id@host:port:directory, not " + text);
  const auto endpoint = parseEndpoint(text.substr(at + 1, end - at - 1));
  if (!endpoint) throw ToolError("Failed to parse port in dynamic voter string.");
  const auto directory = Uuid::parse(text.substr(end + 1));
  if (!directory) throw ToolError("Failed to parse directory ID in dynamic voter string.");
  Voter voter;
  voter.voterId = *id;
  voter.voterDirectoryId = *directory;
  voter.endpoints.push_back({listener, endpoint->host, endpoint->port});
  voter.kRaftVersionFeature.maxSupportedVersion = 1;
  return voter;
}

/// Returns the metadata level that the options select. It determines the defaults of all other features.
std::int16_t planMetadataLevel(const Arguments& arguments, const FeatureLevels& given) {
  const auto release = arguments.text("release-version");
  const auto level = given.find(kMetadataVersionFeature);
  if (level != given.end()) {
    if (release) throw ToolError("Use --release-version instead of --feature metadata.version=X to avoid ambiguity.");
    const protocol::MetadataVersion* version = protocol::findMetadataVersion(level->second);
    if (version == nullptr) throw ToolError(formatted("No MetadataVersion with feature level {}", level->second));
    if (version->level > protocol::kLatestMetadataVersion.level)
      throw ToolError(formatted("metadata.version {} is not yet stable.", version->name));
    return version->level;
  }
  if (!release) return protocol::kLatestMetadataVersion.level;
  const protocol::MetadataVersion* version = protocol::findRelease(*release);
  const auto all = protocol::metadataVersions();
  if (version == nullptr || version->level > protocol::kLatestMetadataVersion.level)
    throw ToolError(protocol::unknownRelease(*release, all.first(all.size() - 1)));
  return version->level;
}

void checkKRaftLevel(std::int16_t level, bool isDynamic) {
  if (level == 0 && isDynamic)
    throw ToolError(
        "Cannot set kraft.version to 0 if controller.quorum.voters is empty and one of the flags --standalone, "
        "--initial-controllers, or --no-initial-controllers is used. For dynamic controllers support, try removing the "
        "--feature flag for kraft.version.");
  if (level != 0 && !isDynamic)
    throw ToolError(formatted(
        "Cannot set kraft.version to {} unless controller.quorum.voters is empty and one of the flags --standalone, "
        "--initial-controllers, or --no-initial-controllers is used. For dynamic controllers support, try using one of "
        "--standalone, --initial-controllers, or --no-initial-controllers and removing controller.quorum.voters.",
        level));
}

std::string featureNames() {
  std::set<std::string_view> names;
  for (const protocol::Feature& feature : protocol::allFeatures()) names.insert(feature.name);
  return joinedWith(names, ", ");
}

}  // namespace

protocol::VotersRecord parseVoters(const std::string& text, const std::string& listener) {
  protocol::VotersRecord voters;
  std::set<std::int32_t> ids;
  for (const std::string& voterText : splitList(text)) {
    voters.voters.push_back(parseVoter(voterText, listener));
    const std::int32_t id = voters.voters.back().voterId;
    if (!ids.insert(id).second) throw ToolError(formatted("Node id {} was specified more than once.", id));
  }
  if (voters.voters.empty()) throw ToolError("No voters given.");
  std::sort(voters.voters.begin(), voters.voters.end(),
            [](const Voter& a, const Voter& b) { return a.voterId < b.voterId; });
  return voters;
}

QuorumPlan planQuorum(const Arguments& arguments, const config::BrokerConfig& node, const Uuid& directory) {
  const bool standalone = arguments.has("standalone");
  const auto initial = arguments.text("initial-controllers");
  const bool none = arguments.has("no-initial-controllers");
  const bool isController = config::isController(node);
  const bool isStatic = !node.list("controller.quorum.voters").empty();
  const bool isSingleNode = orThrow(config::controllerListenersOf(node)).empty();
  if (isStatic && (standalone || initial))
    throw ToolError(
        "You cannot specify controller.quorum.voters and format the node with --initial-controllers or --standalone. "
        "If you want to use dynamic quorum, please remove controller.quorum.voters and specify "
        "controller.quorum.bootstrap.servers instead.");
  if (standalone && !isController) throw ToolError("You can only use --standalone on a controller.");
  if (isController && !isStatic && !isSingleNode && !standalone && !initial && !none)
    throw ToolError(
        "Because controller.quorum.voters is not set on this controller, you must specify one of the following: "
        "--standalone, --initial-controllers, or --no-initial-controllers.");
  QuorumPlan plan;
  plan.isDynamic = !isStatic && (standalone || initial || (none && !(isController && isSingleNode)));
  if (initial) {
    const auto names = config::controllerListenerNamesOf(node);
    if (names.empty()) throw ToolError("--initial-controllers needs controller.listener.names in the node's file.");
    plan.voters = parseVoters(*initial, names.front());
  }
  if (standalone) {
    const std::int32_t nodeId = orThrow(config::nodeIdOf(node));
    const RaftVoterEndpoint endpoint = controllerEndpoints(node).front();
    const std::string host = endpoint.host.find(':') == std::string::npos ? endpoint.host : "[" + endpoint.host + "]";
    plan.voters =
        parseVoters(formatted("{}@{}:{}:{}", nodeId, host, endpoint.port, directory.toString()), endpoint.listener);
  }
  return plan;
}

std::map<std::string, std::int16_t, std::less<>> planLevels(const Arguments& arguments, bool isDynamic) {
  FeatureLevels given;
  for (const std::string& word : arguments.all("feature")) {
    auto [name, level] = parseLevel(word);
    given[name] = level;
  }
  const std::int16_t metadata = planMetadataLevel(arguments, given);
  FeatureLevels levels = levelsOf(metadata);
  levels[std::string(kKRaftVersionFeature)] = isDynamic ? 1 : 0;
  for (const auto& [name, level] : given) {
    if (!levels.contains(name))
      throw ToolError("Unsupported feature: " + name + ". Supported features are: " + featureNames());
    levels[name] = level;
  }
  checkKRaftLevel(levels.find(kKRaftVersionFeature)->second, isDynamic);
  for (const protocol::Feature& feature : protocol::allFeatures()) {
    const std::int16_t level = levels.find(feature.name)->second;
    const protocol::FeatureLevel* found = feature.find(level);
    if (found == nullptr) throw ToolError(formatted("No feature:{} with feature level {}", feature.name, level));
    if (found->needs > metadata)
      throw ToolError(formatted("{} could not be set to {} because it depends on metadata.version level {}",
                                feature.name, level, found->needs));
  }
  return levels;
}

std::vector<std::string> directoriesOf(const config::BrokerConfig& node) {
  std::set<std::string> directories{config::metadataDirectoryOf(node)};
  for (const std::string& directory : config::logDirectoriesOf(node)) directories.insert(directory);
  return {directories.begin(), directories.end()};
}

}  // namespace klamm::tools
