#include "config/authorizer_config.h"

#include <algorithm>

#include "base/format.h"
#include "base/text.h"
#include "config/node_config.h"

namespace klamm::broker::config {
namespace {

constexpr std::string_view kStandardAuthorizer = "org.apache.kafka.metadata.authorizer.StandardAuthorizer";
constexpr std::string_view kSuperUsers = "super.users";
constexpr std::string_view kAllowEveryone = "allow.everyone.if.no.acl.found";

[[nodiscard]] std::string_view entryOf(const BrokerConfig& config, std::string_view key) {
  const auto found = config.entries().find(key);
  return found == config.entries().end() ? std::string_view() : trimmed(found->second);
}

/// Semicolons separate the users, because the name from a certificate may contain commas.
[[nodiscard]] Status readSuperUsers(std::string_view list, AuthorizerConfig& authorizer) {
  while (!list.empty()) {
    const std::size_t end = std::min(list.find(';'), list.size() - 1);
    const std::string_view user = trimmed(list.substr(0, list[end] == ';' ? end : end + 1));
    list.remove_prefix(end + 1);
    if (user.empty()) continue;
    if (user.find(':') == std::string_view::npos)
      return fail(ErrorCode::InvalidConfig,
                  formatted("{0} lists {1} without a type: write User:{1}", kSuperUsers, user));
    authorizer.superUsers.emplace(user);
  }
  return {};
}

[[nodiscard]] Result<std::vector<std::string>> earlyListenersOf(const BrokerConfig& config) {
  std::vector<std::string> known = controllerListenerNamesOf(config);
  if (!config.isSet("early.start.listeners")) return known;
  KLAMM_TRY_ASSIGN(const auto listeners, allListenersOf(config));
  for (const Listener& listener : listeners) known.push_back(listener.name);
  std::vector<std::string> early;
  for (const std::string& name : config.list("early.start.listeners")) {
    const auto found = std::find_if(known.begin(), known.end(), [&](const std::string& listener) {
      return lowerCase(listener) == lowerCase(name);
    });
    if (found == known.end())
      return invalidValue(config.text("early.start.listeners"), "early.start.listeners",
                          formatted("no listener has the name {}", name));
    early.push_back(*found);
  }
  return early;
}

}  // namespace

Result<std::optional<AuthorizerConfig>> authorizerOf(const BrokerConfig& config) {
  AuthorizerConfig authorizer;
  KLAMM_TRY_ASSIGN(authorizer.earlyListeners, earlyListenersOf(config));
  const std::string_view name = config.text("authorizer.class.name");
  if (name.empty()) return std::nullopt;
  if (name != kStandardAuthorizer)
    return fail(ErrorCode::InvalidConfig,
                formatted("authorizer.class.name={} is not supported: use {}", name, kStandardAuthorizer));
  KLAMM_TRY(readSuperUsers(entryOf(config, kSuperUsers), authorizer));
  authorizer.allowsIfNoAcl = lowerCase(entryOf(config, kAllowEveryone)) == "true";
  return authorizer;
}

bool isAuthorizerKey(std::string_view key) noexcept { return key == kSuperUsers || key == kAllowEveryone; }

}  // namespace klamm::broker::config
