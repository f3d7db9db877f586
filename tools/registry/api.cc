#include "registry/api.h"

#include <algorithm>
#include <span>

#include "base/text.h"
#include "http_server/host.h"
#include "registry/exchange.h"

namespace klamm::registry {
namespace {

constexpr std::string_view kContentTypes[] = {"application/vnd.schemaregistry.v1+json",
                                              "application/vnd.schemaregistry+json", "application/json",
                                              "application/octet-stream"};

/// When a state that lags can give the response.
enum class FromMemory { Never, IfFound, IfReferenced };

struct Route {
  std::string_view method;
  std::string_view path;
  Json (Exchange::*endpoint)();
  FromMemory fromMemory = FromMemory::Never;
};

constexpr Route kRoutes[] = {
    {"GET", "/", &Exchange::getRoot, FromMemory::IfFound},
    {"GET", "/schemas", &Exchange::listSchemas},
    {"GET", "/schemas/types", &Exchange::listTypes, FromMemory::IfFound},
    {"GET", "/schemas/ids/ID", &Exchange::getSchema, FromMemory::IfFound},
    {"GET", "/schemas/ids/ID/schema", &Exchange::getSchemaText, FromMemory::IfFound},
    {"GET", "/schemas/ids/ID/subjects", &Exchange::listSubjectsOfSchema},
    {"GET", "/schemas/ids/ID/versions", &Exchange::listUsesOfSchema},
    {"GET", "/schemas/guids/GUID", &Exchange::getSchema, FromMemory::IfFound},
    {"GET", "/schemas/guids/GUID/ids", &Exchange::listIdsOfGuid},
    {"GET", "/subjects", &Exchange::listSubjects},
    {"POST", "/subjects/SUBJECT", &Exchange::lookUp},
    {"DELETE", "/subjects/SUBJECT", &Exchange::deleteSubject},
    {"GET", "/subjects/SUBJECT/metadata", &Exchange::refuseMetadata},
    {"GET", "/subjects/SUBJECT/versions", &Exchange::listVersions},
    {"POST", "/subjects/SUBJECT/versions", &Exchange::registerSchema},
    {"GET", "/subjects/SUBJECT/versions/VERSION", &Exchange::getVersion, FromMemory::IfReferenced},
    {"DELETE", "/subjects/SUBJECT/versions/VERSION", &Exchange::deleteVersion},
    {"GET", "/subjects/SUBJECT/versions/VERSION/schema", &Exchange::getVersionText},
    {"GET", "/subjects/SUBJECT/versions/VERSION/referencedby", &Exchange::listReferrers},
    {"POST", "/subjects/SUBJECT/versions/VERSION/tags", &Exchange::refuseMetadata},
    {"POST", "/compatibility/subjects/SUBJECT/versions", &Exchange::checkCompatibility},
    {"POST", "/compatibility/subjects/SUBJECT/versions/VERSION", &Exchange::checkCompatibility},
    {"GET", "/config", &Exchange::getSettings},
    {"PUT", "/config", &Exchange::putSettings},
    {"DELETE", "/config", &Exchange::deleteSettings},
    {"GET", "/config/SUBJECT", &Exchange::getSettings},
    {"PUT", "/config/SUBJECT", &Exchange::putSettings},
    {"DELETE", "/config/SUBJECT", &Exchange::deleteSettings},
    {"GET", "/mode", &Exchange::getMode, FromMemory::IfFound},
    {"PUT", "/mode", &Exchange::changeMode},
    {"GET", "/mode/SUBJECT", &Exchange::getMode, FromMemory::IfFound},
    {"PUT", "/mode/SUBJECT", &Exchange::changeMode},
    {"DELETE", "/mode/SUBJECT", &Exchange::getMode},
    {"GET", "/contexts", &Exchange::listContexts, FromMemory::IfFound},
};

std::optional<PathValues> match(const Route& route, std::span<const std::string> segments) {
  if (!segments.empty() && !route.path.substr(1).starts_with(segments[0])) return std::nullopt;
  const std::vector<std::string> pattern = http::segmentsOf(route.path);
  if (pattern.size() != segments.size()) return std::nullopt;
  PathValues values;
  for (std::size_t i = 0; i < pattern.size(); ++i) {
    std::string* const value = pattern[i] == "SUBJECT"   ? &values.subject
                               : pattern[i] == "VERSION" ? &values.version
                               : pattern[i] == "ID"      ? &values.id
                               : pattern[i] == "GUID"    ? &values.guid
                                                         : nullptr;
    if (value != nullptr ? segments[i].empty() : segments[i] != pattern[i]) return std::nullopt;
    if (value != nullptr) *value = segments[i];
  }
  return values;
}

std::pair<const Route*, PathValues> routeOf(const http::Request& request) {
  if (http::isFromOtherOrigin(request)) throw Refusal(Code::Forbidden, "Requests from other web sites are not allowed");
  if (request.segments.size() > 1 && request.segments[0] == "contexts")
    throw Refusal(Code::NotPermitted, "This registry does not support contexts");
  const std::string header = request.header("content-type");
  const std::string type = lowerCase(trimmed(header.substr(0, header.find(';'))));
  std::string methods;
  for (const Route& route : kRoutes) {
    const auto values = match(route, request.segments);
    if (values) methods.append(methods.empty() ? "" : " or ").append(route.method);
    if (!values || route.method != request.method) continue;
    if (!request.body.empty() && !type.empty() && std::ranges::count(kContentTypes, type) == 0)
      throw Refusal(Code::WrongContentType, "Send the header 'Content-Type: application/json'");
    return {&route, *values};
  }
  if (methods.empty()) throw Refusal(Code::UnknownPath, "This registry has no such path");
  throw Refusal(Code::WrongMethod, "This path needs the method " + methods);
}

std::string contentTypeFor(const http::Request& request) {
  for (const std::string_view type : std::span(kContentTypes).first(3))
    if (request.header("accept").find(type) != std::string::npos) return std::string(type);
  return std::string(kContentTypes[0]);
}

}  // namespace

Outcome respond(const State& state, const http::Request& request) {
  try {
    const auto [route, path] = routeOf(request);
    Exchange exchange(state, request, path);
    const Json body = (exchange.*route->endpoint)();
    return {{200, body.is_string() ? body.get<std::string>() : textOf(body), contentTypeFor(request)},
            exchange.record()};
  } catch (const Refusal& refusal) {
    return {errorResponse(refusal.code, refusal.what())};
  }
}

std::optional<http::Response> respondFromMemory(const State& state, const http::Request& request) {
  try {
    const auto [route, path] = routeOf(request);
    if (route->fromMemory == FromMemory::Never) return std::nullopt;
    if (route->fromMemory == FromMemory::IfReferenced) {
      const Version* version = state.find(path.subject, parseDecimal<int>(path.version).value_or(0));
      if (version == nullptr || version->referrers.empty()) return std::nullopt;
    }
  } catch (const Refusal& refusal) {
    return errorResponse(refusal.code, refusal.what());
  }
  http::Response response = respond(state, request).response;
  return response.status == 200 ? std::optional(std::move(response)) : std::nullopt;
}

http::Response errorResponse(Code code, std::string_view message) {
  const int number = static_cast<int>(code);
  return {number < 1000 ? number : number / 100, textOf({{"error_code", number}, {"message", message}}),
          std::string(kContentTypes[0])};
}

}  // namespace klamm::registry
