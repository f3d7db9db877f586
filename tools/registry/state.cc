#include "registry/state.h"

#include <algorithm>

#include "base/encoding.h"
#include "base/format.h"
#include "registry/fields.h"
#include "security/crypto.h"
#include "serdes/schema_source.h"
#include "serdes/wire_format.h"

namespace klamm::registry {
namespace {

void require(bool holds, const char* otherwise) {
  if (!holds) throw ApiError(Code::StoreFailed, otherwise);
}

std::int32_t integerOf(const Json& record, const char* name) {
  return readInteger(fieldOf(record, name), name, Code::StoreFailed);
}

void addVersion(State& state, const std::string& subject, const Json& record) {
  const Schema schema = readSchema(record);
  const std::string guid = guidOf(schema);
  const std::int32_t id = integerOf(record, "id");
  const std::int32_t version = state.nextVersion(subject);
  const bool isRightId = state.idsByGuid.contains(guid) ? id == state.idFor(guid) : id > state.lastId && id <= kMaxId;
  require(isRightId && integerOf(record, "version") == version, "it has the wrong id or version");
  require(id > state.lastId || state.schemas.at(id).schema == schema, "another schema has its GUID");
  for (const SchemaReference& reference : schema.references)
    require(state.find(reference.subject, reference.version) != nullptr, "it refers to a missing version");

  for (const SchemaReference& reference : schema.references)
    state.subjects[reference.subject][reference.version].referrers.insert(id);
  StoredSchema& stored = state.schemas.emplace(id, StoredSchema{schema, guid}).first->second;
  stored.uses.insert({.subject = subject, .version = version});
  state.idsByGuid[guid] = id;
  state.subjects[subject][version].id = id;
  state.lastId = std::max(state.lastId, id);
}

std::set<std::int32_t> listedVersions(const State& state, const std::string& subject, const Json& record) {
  std::set<std::int32_t> numbers;
  for (const Json& entry : fieldOf(record, "versions"))
    numbers.insert(readInteger(entry, "versions", Code::StoreFailed));
  require(!numbers.empty(), "it deletes nothing");
  for (const std::int32_t number : numbers)
    require(state.find(subject, number) != nullptr, "it deletes a missing version");
  return numbers;
}

void markDeleted(State& state, const std::string& subject, const std::set<std::int32_t>& numbers) {
  Versions& versions = state.subjects.at(subject);
  for (const std::int32_t number : numbers) versions.at(number).isDeleted = true;
  if (std::ranges::all_of(versions, [](const auto& entry) { return entry.second.isDeleted; }))
    state.settings.erase(subject);
}

void purge(State& state, const std::string& subject, const std::set<std::int32_t>& numbers) {
  require(!state.referrerOf(subject, numbers, /*includesDeleted=*/true),
          "it deletes a version that a schema refers to");
  Versions& versions = state.subjects.at(subject);
  for (const std::int32_t number : numbers) {
    const std::int32_t id = versions.at(number).id;
    StoredSchema& stored = state.schemas.at(id);
    stored.uses.erase({subject, number});
    if (!stored.uses.empty()) continue;
    for (const SchemaReference& reference : stored.schema.references)
      state.subjects.at(reference.subject).at(reference.version).referrers.erase(id);
    state.idsByGuid.erase(stored.guid);
    state.schemas.erase(id);
  }
  for (const std::int32_t number : numbers) versions.erase(number);
  if (versions.empty()) state.subjects.erase(subject);
}

}  // namespace

Status State::apply(std::string_view record) {
  try {
    const Json json = readObject(record);
    const std::string action = readText(json, "action", Code::StoreFailed);
    if (action == "reserve") {
      reservedId = std::max(reservedId, std::min(integerOf(json, "id"), kMaxId));
      return {};
    }
    require(integerOf(json, "sequence") == sequence + 1, "it does not follow the record before it");
    const std::string subject = readText(json, "subject", Code::StoreFailed);
    if (action == "register") {
      addVersion(*this, subject, json);
    } else if (action == "delete") {
      markDeleted(*this, subject, listedVersions(*this, subject, json));
    } else if (action == "purge") {
      purge(*this, subject, listedVersions(*this, subject, json));
    } else {
      require(action == "configure", "its action is unknown to this version of Klamm");
      const Settings configured = readSettings(json);
      if (configured == Settings())
        settings.erase(subject);
      else
        settings[subject] = configured;
    }
  } catch (const ApiError& error) {
    return fail(ErrorCode::IllegalState, error.what());
  }
  ++sequence;
  return {};
}

const Version* State::find(const std::string& subject, std::int32_t version) const {
  const auto found = subjects.find(subject);
  return found != subjects.end() && found->second.contains(version) ? &found->second.at(version) : nullptr;
}

std::optional<SubjectVersion> State::referrerOf(const std::string& subject, const std::set<std::int32_t>& versions,
                                                bool includesDeleted) const {
  for (const std::int32_t version : versions) {
    for (const std::int32_t id : subjects.at(subject).at(version).referrers) {
      for (const SubjectVersion& use : schemas.at(id).uses)
        if ((use.subject != subject || !versions.contains(use.version)) && (includesDeleted || !isDeleted(use)))
          return use;
    }
  }
  return std::nullopt;
}

std::int32_t State::idFor(const std::string& guid) const {
  return idsByGuid.contains(guid) ? idsByGuid.at(guid) : std::max(lastId, reservedId) + 1;
}

std::int32_t State::nextVersion(const std::string& subject) const {
  return subjects.contains(subject) ? subjects.at(subject).rbegin()->first + 1 : 1;
}

Settings State::ownSettings(const std::string& subject) const {
  return settings.contains(subject) ? settings.at(subject) : Settings();
}

Settings State::effectiveSettings(const std::string& subject) const {
  return ownSettings(subject).withFallback(ownSettings("")).withFallback({&kLevels[0]});
}

std::string guidOf(const Schema& schema) {
  std::string input = formatted("{} {}:{}", serdes::schemaTypeName(schema.type), schema.text.size(), schema.text);
  for (const auto& [name, subject, version] : schema.references)
    input += formatted(" {}:{} {}:{} {}", name.size(), name, subject.size(), subject, version);
  serdes::Guid guid;
  security::md5(input).copy(reinterpret_cast<char*>(guid.data()), guid.size());
  return uuidText(guid);
}

}  // namespace klamm::registry
