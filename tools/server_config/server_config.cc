#include "server_config/server_config.h"

#include <algorithm>
#include <map>

#include "base/text.h"
#include "common/tools.h"

namespace klamm::tools {
namespace {

/// Parses "NAME://HOST:PORT"; the host may be missing or in brackets.
RaftVoterEndpoint endpointOf(const std::string& text) {
  const std::size_t scheme = text.find("://");
  const auto endpoint = parseEndpoint(text);
  if (scheme == std::string::npos || !endpoint) throw ToolError("Unable to parse '" + text + "' to an endpoint");
  return {upper(text.substr(0, scheme)), endpoint->host, endpoint->port};
}

}  // namespace

std::string upper(std::string text) {
  std::transform(text.begin(), text.end(), text.begin(),
                 [](char c) { return c >= 'a' && c <= 'z' ? static_cast<char>(c - 'a' + 'A') : c; });
  return text;
}

std::optional<std::string> valueOf(const PropertyMap& properties, std::string_view key) {
  const auto found = properties.find(key);
  const std::string value(found == properties.end() ? "" : trimmed(found->second));
  return value.empty() ? std::nullopt : std::optional(value);
}

bool hasRole(const PropertyMap& properties, std::string_view role) {
  const auto roles = splitList(valueOf(properties, "process.roles").value_or(""));
  return std::find(roles.begin(), roles.end(), role) != roles.end();
}

std::string metadataDirectory(const PropertyMap& properties) {
  if (const auto directory = valueOf(properties, "metadata.log.dir")) return *directory;
  const auto directories =
      splitList(valueOf(properties, "log.dirs").value_or(valueOf(properties, "log.dir").value_or("")));
  return directories.empty() ? "" : directories.front();
}

std::vector<RaftVoterEndpoint> controllerEndpoints(const PropertyMap& properties) {
  std::map<std::string, RaftVoterEndpoint> byName;
  for (const std::string_view key : {"listeners", "advertised.listeners"}) {
    for (const std::string& text : splitList(valueOf(properties, key).value_or(""))) {
      RaftVoterEndpoint endpoint = endpointOf(text);
      byName[endpoint.listener] = endpoint;
    }
  }
  const auto names = valueOf(properties, "controller.listener.names");
  if (!names)
    throw ToolError("controller.listener.names was not found. Is this a valid controller configuration file?");
  std::vector<RaftVoterEndpoint> endpoints;
  for (const std::string& name : splitList(*names)) {
    const auto found = byName.find(upper(name));
    if (found == byName.end())
      throw ToolError("Cannot find information about controller listener name: " + upper(name));
    endpoints.push_back(found->second);
  }
  return endpoints;
}

}  // namespace klamm::tools
