// klamm storage: Kafka's StorageTool.

#include <filesystem>

#include "base/clock.h"
#include "base/format.h"
#include "base/random.h"
#include "common/terminal.h"
#include "common/tools.h"
#include "config/file_check.h"
#include "config/ignored_keys.h"
#include "kafka/features/levels.h"
#include "kafka/storage/plan.h"
#include "kafka/storage/scram_users.h"
#include "protocol/features.h"
#include "raft/format.h"

namespace klamm::tools {
namespace {

namespace log = broker::log;
namespace raft = broker::raft;

constexpr Option kStorageOptions[] = {
    {"config", Takes::Value, "FILE", "The node's server.properties.", 'c'},
    {"cluster-id", Takes::Value, "ID",
     "format: the id of the cluster, the same for all nodes. random-uuid generates one.", 't'},
    {"ignore-formatted", Takes::Nothing, "", "format: skip directories that are already formatted.", 'g'},
    {"release-version", Takes::Value, "VERSION", "format: the release whose feature levels the cluster starts with.",
     'r'},
    {"feature", Takes::Value, "FEATURE=LEVEL", "The level of a feature; may be repeated.", 'f'},
    {"standalone", Takes::Nothing, "", "format: this controller is the only voter of a new cluster.", 's'},
    {"no-initial-controllers", Takes::Nothing, "", "format: the node joins a quorum, or its voters are static.", 'N'},
    {"initial-controllers", Takes::Value, "ID@HOST:PORT:DIRECTORY,...",
     "format: the voters of a new cluster, the same on all of them.", 'I'},
    {"add-scram", Takes::Value, "MECHANISM=[name=USER,password=PASSWORD]",
     "format: a user that the cluster starts with, for SCRAM-SHA-256 or SCRAM-SHA-512; may be repeated. Add "
     "iterations=N "
     "or salt=BASE64 to choose them. With a salt, saltedpassword=BASE64 can replace the password.",
     'S'},
};

constexpr Verb kStorageVerbs[] = {
    {"format", "Format a node's directories.",
     "config cluster-id ignore-formatted release-version feature standalone no-initial-controllers "
     "initial-controllers add-scram"},
    {"info", "Show which cluster and node the directories belong to.", "config"},
    {"random-uuid", "Print a new id for a cluster or a directory.", ""},
    {"version-mapping", "Show the feature levels that belong to a release.", "release-version"},
    {"feature-dependencies", "Show the dependencies of feature levels.", "feature"},
};

/// Reads the node's file, and rejects the mistakes that klamm-broker rejects.
config::BrokerConfig readNode(const Arguments& arguments) {
  const auto file = arguments.text("config");
  if (!file) throw UsageError("argument --config/-c is required");
  config::BrokerConfig node = serverConfigOf(readPropertiesFile(*file));
  std::vector<std::string> warnings;  // the broker logs them
  orThrow(config::checkConsistency(node, warnings));
  return node;
}

/// These are only warnings, because the directories may be meant for Apache Kafka.
void warnAboutTheBroker(const config::BrokerConfig& node) {
  if (const Status secure = config::checkSecurity(node); !secure)
    say("warning: klamm-broker will not start with this file: " + secure.error().context());
  if (!config::namesDirectory(node) && !config::namesOtherNodes(node))
    say("warning: klamm-broker will not start with this file unless you set log.dirs=" +
        config::metadataDirectoryOf(node));
}

/// Describes the initial metadata in the format of Kafka's tool, but without the users' keys.
std::string metadataText(const raft::InitialMetadata& metadata) {
  std::string records;
  for (const auto& [name, level] : raft::storedLevels(metadata))
    records += formatted("{}ApiMessageAndVersion(FeatureLevelRecord(name='{}', featureLevel={}) at version 0)",
                         records.empty() ? "" : ", ", name, level);
  for (const auto& user : metadata.users)
    records += formatted(
        ", ApiMessageAndVersion(UserScramCredentialRecord(name='{}', mechanism={}, salt=[hidden], "
        "storedKey=[hidden], serverKey=[hidden], iterations={}) at version 0)",
        user.name, user.mechanism, user.iterations);
  return formatted(
      "Bootstrap metadata: BootstrapMetadata(records=[{}], metadataVersionLevel={}, source=format command)\n", records,
      metadata.levels.find(protocol::kMetadataVersionFeature)->second);
}

void format(const Arguments& arguments) {
  if (!arguments.has("cluster-id")) throw UsageError("argument --cluster-id/-t is required");
  const std::string_view quorums[] = {"standalone", "no-initial-controllers", "initial-controllers"};
  for (const std::string_view option : quorums)
    for (const std::string_view other : quorums)
      if (option < other && arguments.has(option) && arguments.has(other))
        throw UsageError(formatted("argument --{}: not allowed with argument --{}", other, option));
  const config::BrokerConfig node = readNode(arguments);
  warnAboutTheBroker(node);
  const std::int32_t nodeId = orThrow(config::nodeIdOf(node));
  const std::string clusterId = arguments.required("cluster-id");
  const QuorumPlan quorum = planQuorum(arguments, node, Uuid::random(systemRandom()));
  raft::InitialMetadata metadata{planLevels(arguments, quorum.isDynamic), quorum.voters};
  const std::int16_t level = metadata.levels.find(protocol::kMetadataVersionFeature)->second;
  metadata.users = planUsers(arguments, level);
  if (!metadata.users.empty() && !config::isController(node))
    say("warning: --add-scram has no effect on a node that is not a controller");

  const std::vector<std::string> paths = directoriesOf(node);
  const std::string metadataPath = config::metadataDirectoryOf(node);
  const auto directories = orThrow(raft::readDirectories(log::systemDisk(), paths, clusterId, nodeId));
  std::vector<std::string> empty;
  for (const raft::NodeDirectory& directory : directories) {
    if (!directory.owner) empty.push_back(directory.path);
    if (directory.owner && !arguments.has("ignore-formatted"))
      throw ToolError("Log directory " + directory.path +
                      " is already formatted. Use --ignore-formatted to ignore this directory and format the others.");
  }
  if (empty.empty()) {
    print("All of the log directories are already formatted.\n");
    return;
  }

  print(metadataText(metadata));
  const std::string_view release = protocol::findMetadataVersion(level)->name;
  for (const std::string& path : empty) {
    raft::DirectoryFormat directoryFormat{{clusterId, nodeId, Uuid::random(systemRandom())}, {}};
    std::string_view kind = "data directory";
    if (path == metadataPath) {
      kind = quorum.voters ? "dynamic metadata directory" : "metadata directory";
      if (config::isController(node)) directoryFormat.metadata = metadata;
      if (quorum.voters)
        for (const auto& voter : quorum.voters->voters)
          if (voter.voterId == nodeId) {
            kind = "dynamic metadata voter directory";
            directoryFormat.owner.directoryId = voter.voterDirectoryId;
          }
    }
    print(formatted("Formatting {} {} with metadata.version {}.\n", kind, path, release));
    const Status done = raft::formatDirectory(log::systemDisk(), path, directoryFormat, systemClock().wallMillis());
    if (!done) throw ToolError("Error while writing meta.properties file " + path + ": " + done.error().context());
  }
}

/// Returns exit code 1 if something is wrong with the directories.
int info(const Arguments& arguments) {
  std::vector<std::string> found;
  std::vector<std::string> problems;
  std::optional<log::MetaProperties> first;
  for (const std::string& path : directoriesOf(readNode(arguments))) {
    if (!std::filesystem::is_directory(path)) {
      problems.push_back(path + (std::filesystem::exists(path) ? " is not a directory" : " does not exist"));
      continue;
    }
    found.push_back(path);
    const std::string file = log::metaPropertiesPath(path);
    if (!std::filesystem::exists(file)) {
      problems.push_back(path + " is not formatted.");
      continue;
    }
    const auto text = log::systemDisk().readText(file);
    const auto owner = text ? log::parseMetaProperties(*text, file) : Result<log::MetaProperties>(fail(text.error()));
    if (!owner)
      problems.push_back("Error loading " + file + ": " + owner.error().context());
    else if (!first)
      first = *owner;
    else if (first->clusterId != owner->clusterId)
      problems.emplace_back("Mismatched cluster IDs between storage directories.");
    else if (first->nodeId != owner->nodeId)
      problems.emplace_back("Mismatched node IDs between storage directories.");
  }
  const auto list = [](std::string_view singular, std::string_view plural, const std::vector<std::string>& lines) {
    if (lines.empty()) return;
    print(formatted("{}\n  {}\n\n", lines.size() == 1 ? singular : plural, joinedWith(lines, "\n  ")));
  };
  list("Found log directory:", "Found log directories:", found);
  if (first)
    print(formatted("Found metadata: {{cluster.id={}, directory.id={}, node.id={}, version=1}}\n\n", first->clusterId,
                    first->directoryId.toString(), first->nodeId));
  list("Found problem:", "Found problems:", problems);
  return problems.empty() ? 0 : 1;
}

int runStorage(const Arguments& arguments) {
  const std::string_view verb = arguments.verb();
  if (verb == "info") return info(arguments);
  if (verb == "format")
    format(arguments);
  else if (verb == "random-uuid")
    print(Uuid::random(systemRandom()).toString() + "\n");
  else if (verb == "version-mapping")
    print(versionMappingText(arguments.textOr("release-version", "")));
  else if (!arguments.has("feature"))
    throw UsageError("argument --feature/-f is required");
  else
    print(dependenciesText(arguments.all("feature"), /*forStorage=*/true));
  return 0;
}

}  // namespace

extern const Command kStorageCommand = {
    .summary = "Formats a node's directories before its first start, and shows their cluster and node ids.",
    .usage = "(format --config FILE --cluster-id ID | info --config FILE | random-uuid) [options]",
    .examples =
        "  klamm storage random-uuid\n"
        "  klamm storage format --config server.properties --cluster-id MkU3OEVBNTcwNTJENDM2Qg --standalone\n"
        "  klamm storage info --config server.properties\n",
    .options = kStorageOptions,
    .verbs = kStorageVerbs,
    .run = runStorage};

}  // namespace klamm::tools
