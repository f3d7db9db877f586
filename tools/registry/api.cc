#include "registry/api.h"

#include <algorithm>
#include <span>

#include "base/text.h"
#include "http_server/host.h"
#include "registry/request_handler.h"

namespace klamm::registry {
namespace {

constexpr std::string_view kContentTypes[] = {"application/vnd.schemaregistry.v1+json",
                                              "application/vnd.schemaregistry+json", "application/json",
                                              "application/octet-stream"};

/// When a route may respond without reading the topic first: never, if the requested item is already in memory, or if
/// another schema refers to the version.
enum class FromMemory { Never, IfFound, IfReferenced };

struct Route {
  std::string_view method;
  std::string_view path;
  Json (RequestHandler::*endpoint)();
  FromMemory fromMemory = FromMemory::Never;
};

constexpr Route kRoutes[] = {
    {"GET", "/", &RequestHandler::getRoot, FromMemory::IfFound},
    {"GET", "/schemas", &RequestHandler::listSchemas},
    {"GET", "/schemas/types", &RequestHandler::listTypes, FromMemory::IfFound},
    {"GET", "/schemas/ids/ID", &RequestHandler::getSchema, FromMemory::IfFound},
    {"GET", "/schemas/ids/ID/schema", &RequestHandler::getSchemaText, FromMemory::IfFound},
    {"GET", "/schemas/ids/ID/subjects", &RequestHandler::listSubjectsOfSchema},
    {"GET", "/schemas/ids/ID/versions", &RequestHandler::listUsesOfSchema},
    {"GET", "/schemas/guids/GUID", &RequestHandler::getSchema, FromMemory::IfFound},
    {"GET", "/schemas/guids/GUID/ids", &RequestHandler::listIdsOfGuid},
    {"GET", "/subjects", &RequestHandler::listSubjects},
    {"POST", "/subjects/SUBJECT", &RequestHandler::lookUp},
    {"DELETE", "/subjects/SUBJECT", &RequestHandler::deleteSubject},
    {"GET", "/subjects/SUBJECT/metadata", &RequestHandler::refuseMetadata},
    {"GET", "/subjects/SUBJECT/versions", &RequestHandler::listVersions},
    {"POST", "/subjects/SUBJECT/versions", &RequestHandler::registerSchema},
    {"GET", "/subjects/SUBJECT/versions/VERSION", &RequestHandler::getVersion, FromMemory::IfReferenced},
    {"DELETE", "/subjects/SUBJECT/versions/VERSION", &RequestHandler::deleteVersion},
    {"GET", "/subjects/SUBJECT/versions/VERSION/schema", &RequestHandler::getVersionText},
    {"GET", "/subjects/SUBJECT/versions/VERSION/referencedby", &RequestHandler::listReferrers},
    {"POST", "/subjects/SUBJECT/versions/VERSION/tags", &RequestHandler::refuseMetadata},
    {"POST", "/compatibility/subjects/SUBJECT/versions", &RequestHandler::checkCompatibility},
    {"POST", "/compatibility/subjects/SUBJECT/versions/VERSION", &RequestHandler::checkCompatibility},
    {"GET", "/config", &RequestHandler::getSettings},
    {"PUT", "/config", &RequestHandler::putSettings},
    {"DELETE", "/config", &RequestHandler::deleteSettings},
    {"GET", "/config/SUBJECT", &RequestHandler::getSettings},
    {"PUT", "/config/SUBJECT", &RequestHandler::putSettings},
    {"DELETE", "/config/SUBJECT", &RequestHandler::deleteSettings},
    {"GET", "/mode", &RequestHandler::getMode, FromMemory::IfFound},
    {"PUT", "/mode", &RequestHandler::changeMode},
    {"GET", "/mode/SUBJECT", &RequestHandler::getMode, FromMemory::IfFound},
    {"PUT", "/mode/SUBJECT", &RequestHandler::changeMode},
    {"DELETE", "/mode/SUBJECT", &RequestHandler::getMode},
    {"GET", "/contexts", &RequestHandler::listContexts, FromMemory::IfFound},
};

/// Returns the member that a segment of a route stands for, or null if the segment is literal.
std::string* placeholderIn(PathValues& values, std::string_view segment) {
  if (segment == "SUBJECT") return &values.subject;
  if (segment == "VERSION") return &values.version;
  if (segment == "ID") return &values.id;
  if (segment == "GUID") return &values.guid;
  return nullptr;
}

std::optional<PathValues> match(const Route& route, std::span<const std::string> segments) {
  if (!segments.empty() && !route.path.substr(1).starts_with(segments[0])) return std::nullopt;
  const std::vector<std::string> pattern = http::segmentsOf(route.path);
  if (pattern.size() != segments.size()) return std::nullopt;
  PathValues values;
  for (std::size_t i = 0; i < pattern.size(); ++i) {
    std::string* const value = placeholderIn(values, pattern[i]);
    if (value != nullptr ? segments[i].empty() : segments[i] != pattern[i]) return std::nullopt;
    if (value != nullptr) *value = segments[i];
  }
  return values;
}

std::pair<const Route*, PathValues> routeOf(const http::Request& request) {
  if (http::isFromOtherOrigin(request))
    throw ApiError(Code::Forbidden, "Requests from other web sites are not allowed");
  if (request.segments.size() > 1 && request.segments[0] == "contexts")
    throw ApiError(Code::NotPermitted, "This registry does not support contexts");
  const std::string header = request.header("content-type");
  const std::string type = lowerCase(trimmed(header.substr(0, header.find(';'))));
  std::string methods;
  for (const Route& route : kRoutes) {
    const auto values = match(route, request.segments);
    if (values) methods.append(methods.empty() ? "" : " or ").append(route.method);
    if (!values || route.method != request.method) continue;
    if (!request.body.empty() && !type.empty() && std::ranges::count(kContentTypes, type) == 0)
      throw ApiError(Code::WrongContentType, "Send the header 'Content-Type: application/json'");
    return {&route, *values};
  }
  if (methods.empty()) throw ApiError(Code::UnknownPath, "This registry has no such path");
  throw ApiError(Code::WrongMethod, "This path needs the method " + methods);
}

std::string contentTypeFor(const http::Request& request) {
  for (const std::string_view type : std::span(kContentTypes).first(3))
    if (request.header("accept").find(type) != std::string::npos) return std::string(type);
  return std::string(kContentTypes[0]);
}

}  // namespace

ApiResult respond(const State& state, const http::Request& request) {
  try {
    const auto [route, path] = routeOf(request);
    RequestHandler handler(state, request, path);
    const Json body = (handler.*route->endpoint)();
    return {{200, body.is_string() ? body.get<std::string>() : textOf(body), contentTypeFor(request)},
            handler.record()};
  } catch (const ApiError& error) {
    return {errorResponse(error.code, error.what())};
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
  } catch (const ApiError& error) {
    return errorResponse(error.code, error.what());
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
