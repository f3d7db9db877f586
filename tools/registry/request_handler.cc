#include "registry/request_handler.h"

#include <algorithm>
#include <tuple>
#include <utility>

#include "base/format.h"
#include "base/text.h"
#include "base/utf8.h"
#include "json/json.h"

namespace klamm::registry {
namespace {

constexpr std::size_t kMaxListBytes = 32 * 1024 * 1024;
constexpr std::size_t kMaxConflicts = 20;
constexpr std::size_t kMaxComparedBytes = 32 * 1024 * 1024;
constexpr std::size_t kMaxSearchedBytes = 2 * 1024 * 1024;
constexpr std::size_t kMinParsedBytes = 2048;  // stands for the fixed cost of a parse
constexpr std::int32_t kLatest = -1;

ApiError unsupported(std::string_view feature) {
  return {Code::NotPermitted, formatted("This registry does not support {}", feature)};
}

/// Removes the prefix for the default context or for all contexts, which are the same here.
std::string withoutContext(const std::string& subject) {
  const std::string rest = subject.substr(subject.starts_with(":.:") || subject.starts_with(":*:") ? 3 : 0);
  if (rest.starts_with(":.")) throw unsupported("contexts");
  return rest;
}

/// Clients send such values for the features that they do not use.
bool isBlank(const Json& value) {
  if (value.is_structured()) return std::all_of(value.begin(), value.end(), isBlank);
  return value.is_null() || value == false || value == "" || value == 0 || value == -1;
}

/// Removes white space and sorts the keys. Returns other text than JSON unchanged.
std::string sortedJson(const std::string& text) {
  const auto tree = JsonTree::parse(text, kMaxJsonDepth, /*allowComments=*/true);
  if (!tree) return text;
  std::string sorted;
  tree->print(sorted, /*sortKeys=*/true);
  return sorted;
}

}  // namespace

RequestHandler::RequestHandler(const State& state, const http::Request& request, PathValues path)
    : state_(state), request_(request), path_(std::move(path)) {
  if (std::string& subject = path_.subject; !subject.empty()) {
    subject = withoutContext(subject);
    const auto isControl = [](unsigned char byte) { return byte < ' ' || byte == 0x7F; };
    if (subject.empty() || !isUtf8(subject) || std::ranges::any_of(subject, isControl))
      throw ApiError(Code::InvalidSubject, "A subject must be UTF-8 text without control characters");
  }
  (void)withoutContext(parameter("subject"));  // it only selects a context
  if (const std::string format = parameter("format"); !format.empty() && format != "serialized")
    throw unsupported("formats other than 'serialized'");
  for (const char* name : {"ruleType", "findTags"})
    if (!parameter(name).empty()) throw unsupported(name);
}

// ---- Parts of the request ----

std::string RequestHandler::parameter(std::string_view name) const {
  const auto found = request_.query.find(name);
  return found == request_.query.end() ? "" : found->second;
}

bool RequestHandler::flag(std::string_view name) const {
  const std::string value = lowerCase(parameter(name));
  if (!value.empty() && value != "true" && value != "false")
    throw ApiError(Code::BadRequest, formatted("The parameter {} must be true or false", name));
  return value == "true";
}

bool RequestHandler::wantsOnlyDeleted() const {
  return flag("deletedOnly") || flag("deleted_only");  // Python's spelling
}

Json RequestHandler::page(Json list) const {
  const auto count = [&](std::string_view name, std::ptrdiff_t byDefault) {
    const auto value = parameter(name).empty() ? byDefault : parseDecimal<std::ptrdiff_t>(parameter(name));
    if (!value) throw ApiError(Code::BadRequest, formatted("The parameter {} must be an integer", name));
    return std::min(*value < 0 ? byDefault : *value, std::ssize(list));
  };
  list.erase(list.begin(), list.begin() + count("offset", 0));
  list.erase(list.begin() + count("limit", std::ssize(list)), list.end());
  return list;
}

Json RequestHandler::body(const std::set<std::string_view>& knownFields) const {
  Json json = readObject(request_.body);
  for (auto field = json.begin(); field != json.end(); ++field)
    if (!knownFields.contains(field.key()) && !isBlank(*field)) throw unsupported("the field \"" + field.key() + '"');
  return json;
}

RequestHandler::VersionNumbers RequestHandler::numbersOf(const std::string& subject, bool includesDeleted) const {
  VersionNumbers numbers;
  if (!state_.subjects.contains(subject)) return numbers;
  for (const auto& [number, version] : state_.subjects.at(subject))
    if (includesDeleted || !version.isDeleted) numbers.insert(number);
  return numbers;
}

// Clients match the words of some errors, so those begin as Confluent's do.
RequestHandler::VersionNumbers RequestHandler::requireSubject(bool includesDeleted) const {
  VersionNumbers numbers = numbersOf(path_.subject, includesDeleted);
  if (numbers.empty()) throw ApiError(Code::SubjectNotFound, formatted("Subject '{}' not found.", path_.subject));
  return numbers;
}

std::int32_t RequestHandler::requireVersion(bool includesDeleted) const {
  const std::int32_t number = path_.version == "latest" ? kLatest : parseDecimal<int>(path_.version).value_or(0);
  if (number < 1 && number != kLatest)
    throw ApiError(Code::InvalidVersion,
                   formatted("The specified version '{}' is not a valid version id. Use 'latest' or a positive integer",
                             path_.version));
  const VersionNumbers numbers = requireSubject(includesDeleted);
  if (number != kLatest && !numbers.contains(number))
    throw ApiError(Code::VersionNotFound, formatted("Version {} not found in subject '{}'", number, path_.subject));
  if (number != kLatest) return number;
  // Clients pass deleted=true with every version, but must not write with a deleted schema.
  const VersionNumbers live = numbersOf(path_.subject, /*includesDeleted=*/false);
  return live.empty() || flag("permanent") ? *numbers.rbegin() : *live.rbegin();
}

std::int32_t RequestHandler::requireId() const {
  const std::int32_t id =
      path_.id.empty() ? state_.idFor(lowerCase(path_.guid)) : parseDecimal<int>(path_.id).value_or(0);
  if (!state_.schemas.contains(id))
    throw ApiError(Code::SchemaNotFound, formatted("Schema {}{} not found", path_.id, path_.guid));
  return id;
}

const Version& RequestHandler::versionAt(std::int32_t number) const {
  return state_.subjects.at(path_.subject).at(number);
}

std::optional<std::int32_t> RequestHandler::versionWith(std::int32_t id, const VersionNumbers& numbers) const {
  for (auto number = numbers.rbegin(); number != numbers.rend(); ++number)
    if (versionAt(*number).id == id) return *number;
  return std::nullopt;
}

// ---- Reading ----

Json RequestHandler::describe(const Schema& schema, const std::string& guid) const {
  Json json = toJson(schema);
  json["id"] = state_.idFor(guid);
  json["guid"] = guid;
  if (schema.type == SchemaType::Protobuf && parameter("format") == "serialized")
    json["schema"] = parse(schema)->serialized();
  return json;
}

Json RequestHandler::describe(const SubjectVersion& use) const {
  const StoredSchema& stored = state_.schemas.at(state_.subjects.at(use.subject).at(use.version).id);
  Json json = describe(stored.schema, stored.guid);
  json["subject"] = use.subject;
  json["version"] = use.version;
  if (state_.isDeleted(use)) json["deleted"] = true;
  return json;
}

Json RequestHandler::listSchemas() {
  const std::string prefix = withoutContext(parameter("subjectPrefix"));
  Json list = Json::array();
  for (const auto& [subject, versions] : state_.subjects) {
    if (!subject.starts_with(prefix)) continue;
    const VersionNumbers numbers = numbersOf(subject, flag("deleted"));
    for (const std::int32_t number : numbers)
      if (number == *numbers.rbegin() || !flag("latestOnly")) list.push_back(Json::array({subject, number}));
  }
  list = page(std::move(list));
  std::size_t bytes = 0;
  for (Json& entry : list) {
    entry = describe({entry[0].get<std::string>(), entry[1].get<std::int32_t>()});
    bytes += textOf(entry).size();
    if (bytes > kMaxListBytes)
      throw ApiError(Code::BadRequest, "The list exceeds 32 MiB: use the parameters offset and limit");
  }
  return list;
}

Json RequestHandler::getSchema() {
  const StoredSchema& stored = state_.schemas.at(requireId());
  Json json = describe(stored.schema, stored.guid);
  if (flag("fetchMaxId")) json["maxId"] = state_.lastId;
  return json;
}

Json RequestHandler::getSchemaText() { return getSchema()["schema"]; }

Json RequestHandler::listIdsOfGuid() {
  const Json entry = {{"context", "."}, {"id", requireId()}};
  return Json::array({entry});
}

Json RequestHandler::listSubjectsOfSchema() {
  Json list = Json::array();
  for (const SubjectVersion& use : state_.schemas.at(requireId()).uses) {
    if ((flag("deleted") || !state_.isDeleted(use)) && (list.empty() || list.back() != use.subject))
      list.push_back(use.subject);
  }
  return page(std::move(list));
}

Json RequestHandler::listUsesOfSchema() {
  Json list = Json::array();
  for (const SubjectVersion& use : state_.schemas.at(requireId()).uses)
    if (flag("deleted") || !state_.isDeleted(use)) list.push_back({{"subject", use.subject}, {"version", use.version}});
  return page(std::move(list));
}

Json RequestHandler::listSubjects() {
  const std::string prefix = withoutContext(parameter("subjectPrefix"));
  Json list = Json::array();
  for (const auto& [subject, versions] : state_.subjects) {
    const bool isDeleted = numbersOf(subject, /*includesDeleted=*/false).empty();
    if (subject.starts_with(prefix) && (wantsOnlyDeleted() ? isDeleted : !isDeleted || flag("deleted")))
      list.push_back(subject);
  }
  return page(std::move(list));
}

Json RequestHandler::listVersions() {
  Json list = Json::array();
  for (const std::int32_t number : requireSubject(flag("deleted") || wantsOnlyDeleted())) {
    const bool isDeleted = versionAt(number).isDeleted;
    if (isDeleted || !wantsOnlyDeleted()) list.push_back(isDeleted && flag("deletedAsNegative") ? -number : number);
  }
  return page(std::move(list));
}

Json RequestHandler::getVersion() {
  const std::int32_t number = requireVersion(flag("deleted"));
  return describe({path_.subject, number});
}

Json RequestHandler::getVersionText() { return getVersion()["schema"]; }

Json RequestHandler::listReferrers() {
  Json list = Json::array();
  const auto isLive = [this](const SubjectVersion& use) { return !state_.isDeleted(use); };
  for (const std::int32_t id : versionAt(requireVersion(/*includesDeleted=*/true)).referrers)
    if (flag("deleted") || std::ranges::any_of(state_.schemas.at(id).uses, isLive)) list.push_back(id);
  return page(std::move(list));
}

// ---- Requests with a schema ----

std::shared_ptr<const formats::ParsedSchema> RequestHandler::parse(const Schema& schema, std::size_t* bytes) const {
  const auto source = serdes::resolveReferences(schema, [this](const SchemaReference& reference) -> Result<Schema> {
    return state_.schemas.at(state_.subjects.at(reference.subject).at(reference.version).id).schema;
  });
  if (source && bytes != nullptr) {
    *bytes += source->text.size();
    for (const auto& imported : source->imports) *bytes += imported.text.size();
  }
  const auto parsed = source.and_then(formats::parseSchema);
  if (!parsed) throw ApiError(Code::InvalidSchema, "Invalid schema: " + parsed.error().context());
  return *parsed;
}

/// An earlier version of Klamm may have stored a schema with another text, or under several ids. Prefers one that this
/// subject uses, then one that is spelled like the request, then the oldest.
const StoredSchema* RequestHandler::findSame(const Schema& printed, const std::string& givenText) const {
  // For the other formats, the printed text is the identity.
  const std::string guid = printed.type == SchemaType::Protobuf
                               ? guidOf({printed.type, parse(printed)->identity(), printed.references})
                               : guidOf(printed);
  const auto mayBeSame = [&](const StoredSchema& stored) {
    return stored.schema.type == printed.type && stored.schema.references == printed.references;
  };
  std::size_t bytes = 0;
  const auto identify = [&](const StoredSchema& stored, std::size_t maxBytes) {
    if (!stored.printedGuid.empty() || bytes > maxBytes || !mayBeSame(stored)) return;
    bytes += kMinParsedBytes;
    try {
      stored.printedGuid = guidOf({printed.type, parse(stored.schema, &bytes)->identity(), printed.references});
    } catch (const ApiError&) {
      stored.printedGuid = stored.guid;
    }
  };
  // After a start, nothing is parsed yet. Missing another subject's schema costs only a second id, so those can wait.
  const VersionNumbers all = numbersOf(path_.subject, /*includesDeleted=*/true);
  for (auto number = all.rbegin(); number != all.rend(); ++number)
    identify(state_.schemas.at(versionAt(*number).id), kMaxComparedBytes);
  std::vector<const StoredSchema*> same;
  for (const auto& [id, stored] : state_.schemas) {
    identify(stored, kMaxSearchedBytes);
    if (stored.printedGuid == guid || (mayBeSame(stored) && stored.schema.text == printed.text))
      same.push_back(&stored);
  }
  if (same.size() < 2) return same.empty() ? nullptr : same.front();
  const VersionNumbers live = numbersOf(path_.subject, /*includesDeleted=*/false);
  const std::string given = sortedJson(givenText);
  return std::ranges::max(same, {}, [&](const StoredSchema* stored) {
    const std::int32_t id = state_.idFor(stored->guid);
    const bool isSpelledAlike = sortedJson(stored->schema.text) == given;
    return std::tuple(versionWith(id, flag("deleted") ? all : live).has_value(), isSpelledAlike, -id);
  });
}

RequestHandler::CandidateSchema RequestHandler::readCandidate(bool isForRegistration) const {
  const Json json = body({"schema", "schemaType", "references", "subject", "version", "id", "guid", "ts", "deleted"});
  if (isForRegistration && !(isBlank(fieldOf(json, "id")) && isBlank(fieldOf(json, "version"))))
    throw unsupported("import mode, so a new schema must have no id or version");
  Schema schema = readSchema(json);
  for (auto& [name, subject, version] : schema.references) {
    subject = withoutContext(subject);
    if (version == kLatest) {
      if (const VersionNumbers live = numbersOf(subject, /*includesDeleted=*/false); !live.empty())
        version = *live.rbegin();
    }
    if (const Version* found = state_.find(subject, version);
        found == nullptr || (isForRegistration && found->isDeleted))
      throw ApiError(Code::InvalidSchema,
                     formatted("Invalid schema: the reference '{}' needs version {} of subject '{}'; register it first",
                               name, version, subject));
  }
  const bool normalizes = flag("normalize") || state_.effectiveSettings(path_.subject).normalizes.value_or(false);
  if (normalizes) std::ranges::sort(schema.references);
  auto parsed = parse(schema);
  const std::string givenText = std::exchange(schema.text, parsed->text(normalizes));
  if (!isUtf8(schema.text)) throw ApiError(Code::InvalidSchema, "Invalid schema: its text is not UTF-8");
  if (const StoredSchema* same = findSame(schema, givenText); same != nullptr && same->guid != guidOf(schema))
    schema = same->schema;
  const std::string guid = guidOf(schema);
  const std::int32_t id = state_.idFor(guid);
  if (id <= state_.lastId && state_.schemas.at(id).schema != schema)
    throw ApiError(Code::InvalidSchema, formatted("Invalid schema: it has the same MD5 as schema {}", id));
  return {.schema = std::move(schema), .parsed = std::move(parsed), .guid = guid, .id = id};
}

/// Returns why the subject's compatibility level forbids the candidate, or nothing. Starts with the newest version, and
/// stops at the first one that has conflicts.
std::vector<std::string> RequestHandler::conflictsOf(const CandidateSchema& candidate, VersionNumbers numbers) const {
  const CompatibilityLevel& level = *state_.effectiveSettings(path_.subject).level;
  if (numbers.empty() || (!level.isBackward && !level.isForward)) return {};
  if (!level.isTransitive) numbers = {*numbers.rbegin()};
  std::vector<std::string> conflicts;
  std::size_t bytes = 0;
  for (auto number = numbers.rbegin(); number != numbers.rend() && conflicts.empty(); ++number) {
    const Schema& schema = state_.schemas.at(versionAt(*number).id).schema;
    if (schema.type != candidate.schema.type)
      return {formatted("version {} has the type {}, and only the level NONE allows another", *number,
                        serdes::schemaTypeName(schema.type))};
    if (bytes > kMaxComparedBytes)
      throw ApiError(Code::TooLarge,
                     "The versions to compare exceed 32 MiB with their references: delete old versions");
    const auto old = parse(schema, &bytes);
    if (level.isBackward) {
      for (const std::string& change : candidate.parsed->incompatibilities(*old))
        conflicts.push_back(formatted("the new schema cannot read data of version {}: {}", *number, change));
    }
    if (level.isForward) {
      for (const std::string& change : old->incompatibilities(*candidate.parsed))
        conflicts.push_back(formatted("version {} cannot read data of the new schema: {}", *number, change));
    }
  }
  conflicts.resize(std::min(conflicts.size(), kMaxConflicts));
  return conflicts;
}

Json RequestHandler::lookUp() {
  const VersionNumbers numbers = requireSubject(flag("deleted"));
  const auto number = versionWith(readCandidate(/*isForRegistration=*/false).id, numbers);
  if (!number) throw ApiError(Code::SchemaNotFound, "Schema not found");
  return describe({path_.subject, *number});
}

Json RequestHandler::registerSchema() {
  const CandidateSchema candidate = readCandidate(/*isForRegistration=*/true);
  const VersionNumbers live = numbersOf(path_.subject, /*includesDeleted=*/false);
  if (const auto number = versionWith(candidate.id, live)) return describe({path_.subject, *number});
  if (const auto conflicts = conflictsOf(candidate, live); !conflicts.empty())
    throw ApiError(
        Code::Incompatible,
        formatted("Schema being registered is incompatible with an earlier schema for subject '{}' at level {}: {}",
                  path_.subject, state_.effectiveSettings(path_.subject).level->name, joinedWith(conflicts, "; ")));
  if (candidate.id > kMaxId) throw ApiError(Code::NotPermitted, "This registry has used up its ids");
  (void)parse(candidate.schema);  // the stored text must be within the parser's limits too
  Json response = describe(candidate.schema, candidate.guid);
  Json fields = toJson(candidate.schema);
  response["subject"] = path_.subject;
  const std::int32_t version = state_.nextVersion(path_.subject);
  response["version"] = version;
  fields["version"] = version;
  fields["id"] = candidate.id;
  store("register", std::move(fields));
  return response;
}

Json RequestHandler::checkCompatibility() {
  VersionNumbers numbers = numbersOf(path_.subject, /*includesDeleted=*/false);
  const bool isFirstVersion = numbers.empty() && path_.version == "latest";  // deployments check before they register
  if (!path_.version.empty() && !isFirstVersion) numbers = {requireVersion(/*includesDeleted=*/false)};
  const auto conflicts = conflictsOf(readCandidate(/*isForRegistration=*/false), numbers);
  Json json = {{"is_compatible", conflicts.empty()}};
  if (flag("verbose")) json["messages"] = conflicts;
  return json;
}

// ---- Deletion and settings ----

void RequestHandler::store(const char* action, Json fields) {
  fields["sequence"] = state_.sequence + 1;
  fields["action"] = action;
  fields["subject"] = path_.subject;
  record_ = textOf(fields);
  if (record_.size() > kMaxRecordBytes)
    throw ApiError(Code::TooLarge,
                   formatted("The schema takes {} bytes, but the limit is {}", record_.size(), kMaxRecordBytes));
}

void RequestHandler::remove(const VersionNumbers& numbers) {
  const bool isPermanent = flag("permanent");
  if (const auto use = state_.referrerOf(path_.subject, numbers, isPermanent))
    throw ApiError(Code::Referenced,
                   formatted("Version {} of subject '{}' refers to subject '{}': delete it {}first", use->version,
                             use->subject, path_.subject, isPermanent ? "permanently " : ""));
  store(isPermanent ? "purge" : "delete", {{"versions", numbers}});
}

Json RequestHandler::deleteSubject() {
  const VersionNumbers all = requireSubject(/*includesDeleted=*/true);
  const VersionNumbers live = numbersOf(path_.subject, /*includesDeleted=*/false);
  if (flag("permanent") && !live.empty())
    throw ApiError(Code::SubjectNotDeleted,
                   formatted("First delete subject '{}' without permanent=true", path_.subject));
  if (!flag("permanent") && live.empty())
    throw ApiError(Code::SubjectDeleted,
                   formatted("Subject '{}' was soft deleted; permanent=true removes it", path_.subject));
  remove(live.empty() ? all : live);
  return live.empty() ? all : live;
}

Json RequestHandler::deleteVersion() {
  const std::int32_t number = requireVersion(/*includesDeleted=*/true);
  if (flag("permanent") && !versionAt(number).isDeleted)
    throw ApiError(Code::VersionNotDeleted, formatted("First delete version {} without permanent=true", number));
  if (!flag("permanent") && versionAt(number).isDeleted)
    throw ApiError(Code::VersionDeleted, formatted("Version {} was soft deleted; permanent=true removes it", number));
  remove({number});
  return number;
}

Json RequestHandler::getSettings() {
  if (!path_.subject.empty() && !state_.settings.contains(path_.subject) && !flag("defaultToGlobal"))
    throw ApiError(request_.method == "GET" ? Code::NoSubjectSettings : Code::SubjectNotFound,
                   formatted("Subject '{}' has no settings, so the global ones apply", path_.subject));
  return toJson(state_.effectiveSettings(path_.subject), "compatibilityLevel");
}

Json RequestHandler::putSettings() {
  const Settings given = readSettings(body({"compatibility", "compatibilityLevel", "normalize"}));
  const Settings old = state_.ownSettings(path_.subject);
  if (given.withFallback(old) != old) store("configure", toJson(given.withFallback(old), "compatibility"));
  return toJson(given, "compatibility");
}

Json RequestHandler::deleteSettings() {
  if (state_.settings.contains(path_.subject)) store("configure", Json::object());
  return getSettings();
}

Json RequestHandler::changeMode() {
  if (readText(body({"mode"}), "mode", Code::BadRequest) != "READWRITE")
    throw unsupported("modes other than READWRITE");
  return getMode();
}

Json RequestHandler::refuseMetadata() { throw unsupported("metadata and tags"); }

}  // namespace klamm::registry
