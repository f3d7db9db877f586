#include "kafka/configs/clients.h"

#include <algorithm>

#include "base/float_text.h"
#include "base/format.h"
#include "base/text.h"
#include "common/lists.h"
#include "common/terminal.h"

namespace klamm::tools {
namespace {

using Entities = std::vector<ConfigEntity>;
using ClientChanges = std::vector<AlterConfigOp>;

struct QuotaType {
  std::string_view typeName;  ///< as in --entity-type
  const char* entityType;
  std::string_view label;  ///< in the output
};

constexpr QuotaType kQuotaTypes[] = {
    {"users", ClientQuotaEntity::kUser, "user-principal"},
    {"clients", ClientQuotaEntity::kClientId, "client-id"},
    {"ips", ClientQuotaEntity::kIp, "ip"},
};

const char* quotaTypeOf(const ConfigEntity& entity) {
  return std::find_if(std::begin(kQuotaTypes), std::end(kQuotaTypes),
                      [&](const QuotaType& type) { return type.typeName == entity.typeName; })
      ->entityType;
}

bool isOnlyUsers(const Entities& entities) { return entities.size() == 1 && entities.front().typeName == "users"; }

bool isQuotaKey(const Entities& entities, std::string_view key) {
  if (entities.front().typeName == "ips") return key == "connection_creation_rate";
  return key == "producer_byte_rate" || key == "consumer_byte_rate" || key == "request_percentage" ||
         key == "controller_mutation_rate";
}

std::optional<ScramMechanism> mechanismNamed(std::string_view key) {
  for (const ScramMechanism mechanism : {ScramMechanism::ScramSha256, ScramMechanism::ScramSha512})
    if (toString(mechanism) == key) return mechanism;
  return std::nullopt;
}

std::map<ClientQuotaEntity, ClientQuotas> quotasOf(Admin& admin, const Entities& entities) {
  using Component = ClientQuotaFilterComponent;
  ClientQuotaFilter filter{.strict = true};
  for (const ConfigEntity& entity : entities) {
    const char* const type = quotaTypeOf(entity);
    if (!entity.name)
      filter.components.push_back(Component::ofEntityType(type));
    else
      filter.components.push_back(entity.name->empty() ? Component::ofDefaultEntity(type)
                                                       : Component::ofEntity(type, *entity.name));
  }
  return admin.describeClientQuotas(std::move(filter)).get();
}

std::string quotaLine(const ClientQuotaEntity& entity, const ClientQuotas& quotas) {
  std::vector<std::string> names;
  for (const QuotaType& type : kQuotaTypes) {
    const auto entry = entity.entries.find(type.entityType);
    if (entry == entity.entries.end()) continue;
    const std::string name = entry->second.value_or("");
    names.push_back(name.empty() ? formatted("the default {}", type.label) : formatted("{} '{}'", type.label, name));
  }
  std::vector<std::string> values;
  for (const auto& [key, value] : quotas) values.push_back(key + "=" + floatText(value));
  return formatted("Quota configs for {} are {}\n", joinList(names, ", "), joinList(values, ", "));
}

void printCredentials(Admin& admin, const std::optional<std::string>& name) {
  const auto users = admin.describeUserScramCredentials(name ? std::vector{*name} : std::vector<std::string>()).get();
  for (const auto& [user, credentials] : users) {
    std::vector<std::string> values;
    for (const ScramCredentialInfo& info : credentials)
      values.push_back(formatted("{}=iterations={}", toString(info.mechanism), info.iterations));
    if (!values.empty())
      print(formatted("SCRAM credential configs for user-principal '{}' are {}\n", user, joinList(values, ", ")));
  }
}

void rejectUnknownKeys(const Entities& entities, const ClientChanges& changes, AlterConfigOp::Type type) {
  const bool isUser = isOnlyUsers(entities);
  std::vector<std::string> unknown;
  for (const AlterConfigOp& change : changes)
    if (change.type == type && !isQuotaKey(entities, change.name) && !(isUser && mechanismNamed(change.name)))
      unknown.push_back(change.name);
  if (unknown.empty()) return;
  const bool isIp = entities.front().typeName == "ips";
  std::string_view allowed = "quota";
  if (isUser)
    allowed = "quota and SCRAM credential";
  else if (isIp)
    allowed = "connection quota";
  throw UsageError(formatted("Only {} configs can be {} for '{}' using --bootstrap-server. Unexpected config names: {}",
                             allowed, type == AlterConfigOp::Type::Set ? "added" : "deleted",
                             entities.size() == 1 ? entities.front().typeName : "clients", joinList(unknown)));
}

/// Parses "[iterations=N,]password=PASSWORD". -1 iterations selects the default.
UserScramCredentialUpsertion parseCredential(const std::string& user, ScramMechanism mechanism, std::string_view text) {
  constexpr std::string_view kIterations = "iterations=";
  constexpr std::string_view kPassword = "password=";
  const std::int32_t minimum = ScramCredentialInfo().iterations;
  std::optional<std::int32_t> iterations = -1;
  if (const std::size_t comma = text.find(','); text.starts_with(kIterations) && comma != std::string_view::npos) {
    iterations = parseDecimal<std::int32_t>(text.substr(kIterations.size(), comma - kIterations.size()));
    text.remove_prefix(comma + 1);
  }
  if (!iterations || !text.starts_with(kPassword))
    throw UsageError(
        formatted("Invalid credential property {}: expected password=PASSWORD or iterations=N,password=PASSWORD",
                  toString(mechanism)));
  if (*iterations == -1) iterations = minimum;
  if (*iterations < minimum)
    throw UsageError(formatted("Iterations {} is less than the minimum {} required for {}", *iterations, minimum,
                               toString(mechanism)));
  return {user, {mechanism, *iterations}, std::string(text.substr(kPassword.size()))};
}

void alterCredentials(Admin& admin, const std::string& user, const ClientChanges& changes) {
  if (user.empty())
    throw UsageError(
        "The use of --entity-default or --user-defaults is not allowed with User SCRAM Credentials using "
        "--bootstrap-server.");
  std::vector<UserScramCredentialAlteration> alterations;
  for (const AlterConfigOp& change : changes) {
    const auto mechanism = mechanismNamed(change.name);
    if (!mechanism)
      throw UsageError(
          "Cannot alter both quota and SCRAM credential configs simultaneously for 'users' using --bootstrap-server.");
    if (change.value)
      alterations.emplace_back(parseCredential(user, *mechanism, *change.value));
    else
      alterations.emplace_back(UserScramCredentialDeletion{user, *mechanism});
  }
  admin.alterUserScramCredentials(std::move(alterations)).all.get();
}

void alterQuotas(Admin& admin, const Entities& entities, const ClientChanges& changes) {
  ClientQuotaAlteration alteration;
  for (const ConfigEntity& entity : entities)
    alteration.entity.entries[quotaTypeOf(entity)] = entity.name == "" ? std::nullopt : entity.name;
  const ClientQuotas present = quotasOf(admin, entities)[alteration.entity];
  std::vector<std::string> missing;
  for (const AlterConfigOp& change : changes) {
    const auto value = change.value ? parseDecimal<double>(*change.value) : std::nullopt;
    if (change.value && !value)
      throw UsageError(formatted("Cannot parse quota configuration value for {}: {}", change.name, *change.value));
    if (!change.value && !present.contains(change.name)) missing.push_back(change.name);
    alteration.ops.push_back({change.name, value});
  }
  if (!missing.empty()) throw UsageError("Invalid config(s): " + joinList(missing));
  admin.alterClientQuotas({alteration}).all.get();
}

}  // namespace

void describeClients(Admin& admin, const Entities& entities) {
  for (const auto& [entity, quotas] : quotasOf(admin, entities)) print(quotaLine(entity, quotas));
  if (isOnlyUsers(entities) && entities.front().name != "") printCredentials(admin, entities.front().name);
}

void alterClients(Admin& admin, const Entities& entities, const ClientChanges& changes) {
  for (const auto type : {AlterConfigOp::Type::Set, AlterConfigOp::Type::Delete})
    rejectUnknownKeys(entities, changes, type);
  if (std::any_of(changes.begin(), changes.end(),
                  [](const AlterConfigOp& change) { return mechanismNamed(change.name).has_value(); }))
    alterCredentials(admin, entities.front().name.value(), changes);
  else
    alterQuotas(admin, entities, changes);
}

}  // namespace klamm::tools
