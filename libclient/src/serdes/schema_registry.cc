#include <klamm/serdes/schema_registry.h>

#include <optional>

#include "base/encoding.h"
#include "client/config/checked_config.h"
#include "serdes/registry_state.h"

namespace klamm {

using detail::RegistryState;
using serdes::RegistryCall;

void serdes::throwRegistryError(const Error& error, const RegistryCall* call) {
  // If Cancelled were thrown as it is, poll() would report a bad record.
  if (error.code() == ErrorCode::Cancelled) throwError({ErrorCode::RegistryAccessFailed, error.context()});
  if (call == nullptr || error.code() != ErrorCode::SerializationFailed) throwError(error);
  throw SchemaRegistryException(error, call->status(), call->errorCode());
}

SchemaRegistry RegistryState::connect(const Config& config, serdes::RegistryEnvironment environment) {
  SchemaRegistry registry;
  const Config expanded = serdes::orThrow(client::withVariablesExpanded(config));
  auto client = serdes::orThrow(serdes::RegistryClient::create(expanded, std::move(environment)));
  registry.state_ = std::make_shared<RegistryState>(RegistryState{expanded, std::move(client)});
  return registry;
}

const RegistryState& RegistryState::of(const SchemaRegistry& registry) { return *registry.state_; }

SchemaRegistry SchemaRegistry::connect(const Config& config) { return RegistryState::connect(config, {}); }

std::int32_t SchemaRegistry::registerSchema(std::string_view subject, const Schema& schema, bool normalize) const {
  return state_->invoke(&RegistryCall::add, subject, schema, normalize).id;
}

RegisteredSchema SchemaRegistry::getIdWithResponse(std::string_view subject, const Schema& schema,
                                                   bool normalize) const {
  return state_->invoke(&RegistryCall::lookUp, subject, schema, normalize);
}

std::int32_t SchemaRegistry::getId(std::string_view subject, const Schema& schema, bool normalize) const {
  return getIdWithResponse(subject, schema, normalize).id;
}

Schema SchemaRegistry::getSchemaById(std::int32_t id) const {
  return state_->invoke(&RegistryCall::byId, serdes::SchemaId{id}, "", false).schema;
}

Schema SchemaRegistry::getSchemaByGuid(std::string_view guid) const {
  const serdes::SchemaId id{0, uuidBytes(guid)};
  if (!id.guid) throwError({ErrorCode::IllegalArgument, "a schema's GUID must be a UUID with dashes"});
  return state_->invoke(&RegistryCall::byId, id, "", false).schema;
}

RegisteredSchema SchemaRegistry::getSchemaMetadata(std::string_view subject, std::int32_t version) const {
  return state_->invoke(&RegistryCall::version, subject, version, "");
}

RegisteredSchema SchemaRegistry::getLatestSchemaMetadata(std::string_view subject) const {
  return getSchemaMetadata(subject, serdes::kLatestVersion);
}

std::vector<std::string> SchemaRegistry::getAllSubjects() const { return state_->invoke(&RegistryCall::subjects); }

std::vector<std::int32_t> SchemaRegistry::getAllVersions(std::string_view subject) const {
  return state_->invoke(&RegistryCall::versions, subject);
}

bool SchemaRegistry::testCompatibility(std::string_view subject, const Schema& schema) const {
  return testCompatibilityVerbose(subject, schema).empty();
}

std::vector<std::string> SchemaRegistry::testCompatibilityVerbose(std::string_view subject,
                                                                  const Schema& schema) const {
  return state_->invoke(&RegistryCall::incompatibilities, subject, schema, std::nullopt);
}

std::string SchemaRegistry::getCompatibility(std::string_view subject) const {
  return state_->invoke(&RegistryCall::compatibility, subject);
}

void SchemaRegistry::updateCompatibility(std::string_view subject, std::string_view level) const {
  state_->invoke(&RegistryCall::setCompatibility, subject, level);
}

std::vector<std::int32_t> SchemaRegistry::deleteSubject(std::string_view subject, bool permanent) const {
  return state_->invoke(&RegistryCall::remove, subject, std::nullopt, permanent);
}

void SchemaRegistry::deleteSchemaVersion(std::string_view subject, std::int32_t version, bool permanent) const {
  state_->invoke(&RegistryCall::remove, subject, version, permanent);
}

void SchemaRegistry::close() const noexcept { state_->client->cancel(); }

}  // namespace klamm
