#include "cluster/secured.h"

#include <algorithm>
#include <map>
#include <utility>

#include "base/format.h"
#include "base/properties.h"
#include "cluster/directories.h"
#include "common/server_config.h"

#ifdef KLAMM_WITH_BROKER
#include "authentication/local_security.h"
#include "raft/format.h"
#endif

namespace klamm::tools {

bool asksForSecurity(const Arguments& arguments) {
  return arguments.has("user") || arguments.has("user-file") || arguments.has("acls") || arguments.has("tls");
}

std::vector<std::string> clientFilesIn(const std::filesystem::path& directory) {
  std::vector<std::string> files;
  for (const auto& entry : std::filesystem::directory_iterator(directory)) {
    if (entry.path().filename().string().starts_with("client") && entry.path().extension() == ".properties")
      files.push_back(entry.path().string());
  }
  std::sort(files.begin(), files.end());
  return files;
}

#ifdef KLAMM_WITH_BROKER
namespace {

using broker::authentication::LocalSecurity;

LocalSecurity::Settings readUsers(const std::string& file) {
  const Properties properties = orThrow(Properties::load(file));
  LocalSecurity::Settings users;
  for (const auto& [name, password, line] : properties.entries()) {
    if (name.empty() || name.find('/') != std::string::npos || password.empty())
      throw ToolError(formatted("{}:{}: expected NAME=PASSWORD, with no slash in the name", file, line));
    users.emplace(name, password);
  }
  if (users.empty()) throw ToolError(file + " names no user, so the cluster would need no login");
  return users;
}

LocalSecurity securityFrom(const Arguments& arguments) {
  LocalSecurity::Options options{.acls = arguments.has("acls"), .tls = arguments.has("tls")};
  if (const auto file = arguments.text("user-file")) options.users = readUsers(*file);
  for (const std::string& user : arguments.all("user")) {
    const std::size_t colon = user.find(':');
    if (colon == std::string::npos || user.find('/') < colon)
      throw UsageError("--user must be NAME:PASSWORD, with no slash in the name");
    if (!options.users.emplace(user.substr(0, colon), user.substr(colon + 1)).second)
      throw UsageError(formatted("the user {} is named twice", user.substr(0, colon)));
  }
  return orThrow(LocalSecurity::make(std::move(options)));
}

std::string propertiesText(const LocalSecurity::Settings& settings) {
  std::string text;
  for (const auto& [key, value] : settings) {
    text += key + "=";
    for (const char c : value) {
      if (c == '\n')
        text += "\\n";
      else if (c == '\\')
        text += "\\\\";
      else
        text += c;
    }
    text += '\n';
  }
  return text;
}

std::map<std::filesystem::path, std::string> filesForClients(const std::filesystem::path& directory,
                                                             const LocalSecurity& security) {
  std::map<std::filesystem::path, std::string> files;
  if (!security.certificate().empty()) files[certificateIn(directory)] = security.certificate();
  if (security.users().empty())
    files[directory / "client.properties"] = propertiesText(orThrow(security.clientSettings("")));
  for (const auto& [user, password] : security.users())
    files[directory / formatted("client-{}.properties", user)] = propertiesText(orThrow(security.clientSettings(user)));
  return files;
}

}  // namespace

std::vector<ClusterNode> makeSecuredFiles(const std::filesystem::path& directory, const ClusterLayout& layout,
                                          const Arguments& arguments) {
  const LocalSecurity security = securityFrom(arguments);
  const auto files = filesForClients(directory, security);
  for (const auto& [path, text] : files)
    if (std::filesystem::exists(path))
      throw ToolError(path.string() + " exists, and a new cluster would replace it: use another directory");
  const std::vector<ClusterNode> nodes =
      makeFiles(directory, layout, security.protocol(), propertiesText(security.nodeSettings()));
  for (const auto& [path, text] : files) writePrivateFile(path, text);
  if (security.users().empty()) return nodes;
  const std::string clusterId = Uuid::random(systemRandom()).toString();
  for (const ClusterNode& node : nodes) {
    orThrow(broker::raft::formatWithUsers(broker::log::systemDisk(), node.data,
                                          {clusterId, node.id, Uuid::random(systemRandom())}, security.users(),
                                          systemClock().wallMillis()));
  }
  return nodes;
}
#else
std::vector<ClusterNode> makeSecuredFiles(const std::filesystem::path&, const ClusterLayout&, const Arguments&) {
  throw ToolError("a secured cluster needs a build of klamm that includes the broker");
}
#endif

}  // namespace klamm::tools
