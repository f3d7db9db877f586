#pragma once
// The endpoints, apart from their routing.

#include <set>
#include <string>
#include <vector>

#include "registry/fields.h"
#include "schemas/formats/parsed_schema.h"

namespace klamm::registry {

/// The variable parts of a path. Those that it lacks are empty.
struct PathValues {
  std::string subject = {};
  std::string version = {};
  std::string id = {};
  std::string guid = {};
};

/// Handles one request. Each endpoint returns the body, or throws ApiError. A string is sent as it is.
/// Threading: one thread.
class RequestHandler {
 public:
  RequestHandler(const State& state, const http::Request& request, PathValues path);

  Json listSchemas();
  Json getSchema();
  Json getSchemaText();
  Json listIdsOfGuid();
  Json listSubjectsOfSchema();
  Json listUsesOfSchema();
  Json listSubjects();
  Json listVersions();
  Json getVersion();
  Json getVersionText();
  Json listReferrers();
  Json lookUp();
  Json registerSchema();
  Json checkCompatibility();
  Json deleteSubject();
  Json deleteVersion();
  Json getSettings();
  Json putSettings();
  Json deleteSettings();
  Json getRoot() { return Json::object(); }
  Json listTypes() { return Json::array({"AVRO", "JSON", "PROTOBUF"}); }
  Json listContexts() { return page(Json::array({"."})); }
  Json getMode() { return {{"mode", "READWRITE"}}; }
  Json changeMode();
  Json refuseMetadata();

  /// Returns the record that the endpoint wants stored, if any.
  [[nodiscard]] const std::string& record() const { return record_; }

 private:
  /// The schema of a request, in the form in which it would be stored.
  struct CandidateSchema {
    Schema schema;
    std::shared_ptr<const formats::ParsedSchema> parsed;
    std::string guid;
    std::int32_t id = 0;
  };
  using VersionNumbers = std::set<std::int32_t>;

  [[nodiscard]] std::string parameter(std::string_view name) const;
  [[nodiscard]] bool flag(std::string_view name) const;
  [[nodiscard]] Json page(Json list) const;
  [[nodiscard]] Json body(const std::set<std::string_view>& knownFields) const;
  [[nodiscard]] bool wantsOnlyDeleted() const;

  [[nodiscard]] VersionNumbers numbersOf(const std::string& subject, bool includesDeleted) const;
  [[nodiscard]] VersionNumbers requireSubject(bool includesDeleted) const;
  [[nodiscard]] std::int32_t requireVersion(bool includesDeleted) const;
  [[nodiscard]] std::int32_t requireId() const;
  [[nodiscard]] const Version& versionAt(std::int32_t number) const;
  [[nodiscard]] std::optional<std::int32_t> versionWith(std::int32_t id, const VersionNumbers& numbers) const;

  /// Adds the size of the schema and its references to `bytes`.
  [[nodiscard]] std::shared_ptr<const formats::ParsedSchema> parse(const Schema& schema,
                                                                   std::size_t* bytes = nullptr) const;
  [[nodiscard]] const StoredSchema* findSame(const Schema& printed, const std::string& givenText) const;
  [[nodiscard]] CandidateSchema readCandidate(bool isForRegistration) const;
  [[nodiscard]] std::vector<std::string> conflictsOf(const CandidateSchema& candidate, VersionNumbers numbers) const;
  [[nodiscard]] Json describe(const Schema& schema, const std::string& guid) const;
  [[nodiscard]] Json describe(const SubjectVersion& use) const;
  void remove(const VersionNumbers& numbers);
  void store(const char* action, Json fields);

  const State& state_;
  const http::Request& request_;
  PathValues path_;
  std::string record_;
};

}  // namespace klamm::registry
