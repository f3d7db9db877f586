#include "serdes/registry_rest.h"

#include <algorithm>
#include <chrono>

#include "base/encoding.h"
#include "base/format.h"
#include "base/never_destroyed.h"
#include "base/peer_text.h"
#include "base/read_text.h"
#include "base/text.h"
#include "json/json.h"
#include "json/json_text.h"
#include "security/oauth/oidc.h"

namespace klamm::serdes {
namespace {

const JsonTree& member(const JsonTree& object, std::string_view name) {
  static NeverDestroyed<JsonTree> null;
  const JsonTree* found = object.type == JsonTree::Type::Object ? object.find(name) : nullptr;
  return found == nullptr ? *null : *found;
}

bool isNullOr(JsonTree::Type type, const JsonTree& json) {
  return json.type == type || json.type == JsonTree::Type::Null;
}

// These return nullopt if the JSON has another shape.

std::optional<std::string> asString(const JsonTree& json) {
  return json.type == JsonTree::Type::String ? std::optional(json.text) : std::nullopt;
}

std::optional<std::int32_t> asInt(const JsonTree& json) {
  return json.type == JsonTree::Type::Number ? parseDecimal<std::int32_t>(json.text) : std::nullopt;
}

/// Takes null as an empty list, as servers in Go write it.
template <class T, std::optional<T> (*AsItem)(const JsonTree&)>
std::optional<std::vector<T>> asList(const JsonTree& json) {
  if (!isNullOr(JsonTree::Type::Array, json)) return std::nullopt;
  std::vector<T> list;
  for (const JsonTree& item : json.items) {
    std::optional<T> value = AsItem(item);
    if (!value) return std::nullopt;
    list.push_back(*std::move(value));
  }
  return list;
}

std::optional<SchemaReference> asReference(const JsonTree& json) {
  const auto name = asString(member(json, "name"));
  const auto subject = asString(member(json, "subject"));
  const auto version = asInt(member(json, "version"));
  if (!name || !subject || !version) return std::nullopt;
  return SchemaReference{*name, *subject, *version};
}

/// The arguments stand in for the parts that the response may omit.
std::optional<RegisteredSchema> asRegistered(const JsonTree& json, std::string_view subject,
                                             std::optional<std::int32_t> id = {}, const Schema* schema = nullptr) {
  if (!id) id = asInt(member(json, "id"));
  if (!id || *id < 0) return std::nullopt;
  RegisteredSchema result{.id = *id,
                          .guid = asString(member(json, "guid")).value_or(""),
                          .subject = std::string(subject),
                          .version = asInt(member(json, "version")).value_or(0)};
  const auto type = schemaTypeNamed(asString(member(json, "schemaType")).value_or("AVRO"));
  const auto text = asString(member(json, "schema"));
  const auto references = asList<SchemaReference, asReference>(member(json, "references"));
  if (schema == nullptr && (!type || !text || !references)) return std::nullopt;
  result.schema = schema != nullptr ? *schema : Schema{*type, *text, *references};
  return result;
}

/// Leaves out migration rules, which Confluent's readers also run only on request.
std::optional<DataRules> asDataRules(const JsonTree& json) {
  const JsonTree& ruleSet = member(json, "ruleSet");
  if (!isNullOr(JsonTree::Type::Object, ruleSet)) return std::nullopt;
  DataRules rules{.areKnown = asString(member(json, "schema")).has_value()};
  for (const std::string_view kind : {"domainRules", "encodingRules"}) {
    const JsonTree& list = member(ruleSet, kind);
    if (!isNullOr(JsonTree::Type::Array, list)) return std::nullopt;
    for (const JsonTree& rule : list.items) {
      if (member(rule, "disabled").text == "true") continue;
      const std::string name = printableText(member(rule, "name").text);
      // The last action is the reader's. With NONE, the owner lets readers without a key see an encrypted field.
      const std::vector<std::string> actions = splitList(member(rule, "onFailure").text);
      const bool mayFail = kind == "domainRules" && !actions.empty() && lowerCase(actions.back()) == "none";
      if (!rules.forWriters) rules.forWriters = name;
      if (!rules.forReaders && member(rule, "mode").text != "WRITE" && !mayFail) rules.forReaders = name;
    }
  }
  return rules;
}

/// Qualifies the references with the context of a subject like ":.context:name".
Schema inContextOf(std::string_view subject, Schema schema) {
  const std::size_t end = subject.starts_with(":.") ? subject.find(':', 2) : std::string_view::npos;
  if (end == std::string_view::npos) return schema;
  for (SchemaReference& reference : schema.references) {
    if (!reference.subject.starts_with(":.")) reference.subject.insert(0, subject.substr(0, end + 1));
  }
  return schema;
}

std::string bodyOf(const Schema& schema) {
  JsonText::Members body{{"schema", withoutByteOrderMark(schema.text)}};
  if (schema.type != SchemaType::Avro) body.emplace_back("schemaType", schemaTypeName(schema.type));
  std::vector<JsonText> references;
  for (const SchemaReference& each : schema.references)
    references.push_back(JsonText::object({{"name", each.name}, {"subject", each.subject}, {"version", each.version}}));
  if (!references.empty()) body.emplace_back("references", JsonText::array(references));
  return JsonText::object(body).text();
}

std::string versionPath(std::int32_t version) {
  return version == kLatestVersion ? "/versions/latest" : formatted("/versions/{}", version);
}

/// Converts an error of http/client.h. A wrong certificate or URL must not look like an outage, which callers wait out.
Error transportError(const Error& error) {
  const bool isTransient = error.code() == ErrorCode::NetworkException && !isTlsRefusal(error);
  return {isTransient ? ErrorCode::RegistryUnavailable : ErrorCode::RegistryAccessFailed, error.context()};
}

}  // namespace

Status RegistryConnection::sleepUntil(TimePoint time, const IsInterrupted& isInterrupted) const {
  Mutex mutex;
  CondVar never;
  const MutexLock lock(mutex);
  while (!cancelled_) {
    if (isInterrupted && isInterrupted()) return fail(ErrorCode::Wakeup);
    const Duration step = std::min<Duration>(time - now(), Millis(20));
    if (step <= Duration::zero()) return {};
    if (environment_.sleep)
      environment_.sleep(step);
    else
      never.waitUntil(mutex, systemClock().now() + step, [] { return false; });
  }
  return fail(ErrorCode::Cancelled, "the schema registry client is closed");
}

Result<std::string> RegistryConnection::token(std::string_view rejected, Millis timeout,
                                              const IsInterrupted& isInterrupted) {
  const TimePoint start = now();
  {
    const MutexLock lock(mutex_);
    if (token_ != rejected && start < renewTokenAt_) return token_;
  }
  HttpRequest request = *settings_.tokenRequest;
  request.totalTimeout = timeout;
  request.isInterrupted = isInterrupted;
  KLAMM_TRY_ASSIGN(const auto issued,
                   security::requestToken(request, settings_.clientSecret, environment_.http, cancelled_));
  const Duration lifetime = issued.lifetime.value_or(std::chrono::hours(1));
  const MutexLock lock(mutex_);
  token_ = issued.value;
  renewTokenAt_ = start + std::max(lifetime / 2, lifetime - settings_.tokenExpiryBuffer);
  return token_;
}

struct RegistryCall::Request {
  /// Returns a request for `folder`/`subject``rest`. The subject's name completes `action`.
  static Request about(std::string_view subject, std::string_view action, const char* method, std::string_view rest,
                       std::string body = {}, std::string_view folder = "/subjects") {
    return {.action = formatted("{} subject '{}'", action, printableText(subject)),
            .method = method,
            .path = formatted("{}/{}{}", folder, urlEncoded(subject), rest),
            .body = std::move(body),
            .hasBadSubject = subject.empty() || subject == "." || subject == ".."};
  }

  std::string action = {};  ///< follows "cannot"
  std::string method = {};
  std::string path = {};
  std::string body = {};
  bool hasBadSubject = false;                        ///< the path would name another resource
  std::function<bool(const JsonTree&)> accept = {};  ///< returns false if the response is malformed
};

template <class T, class Parse>
Result<T> RegistryCall::fetch(Request request, const Parse& parse) {
  std::optional<T> value;
  request.accept = [&](const JsonTree& json) {
    const auto rules = asDataRules(json);
    if (!rules) return false;
    rules_ = *rules;
    value = parse(json);
    return value.has_value();
  };
  KLAMM_TRY(send(request));
  return *std::move(value);
}

Status RegistryCall::send(const Request& request) {
  const RegistrySettings& settings = connection_.settings();
  outcome_ = {{ErrorCode::RegistryUnavailable, "schema.registry.timeout.ms has elapsed"}};
  if (request.hasBadSubject) outcome_ = {{ErrorCode::IllegalArgument, "the name is invalid"}};
  TimePoint next = connection_.now();
  std::int64_t retries = 0;
  while (outcome_.error.retriable() && retries <= settings.maxRetries && next < deadline_) {
    KLAMM_TRY(connection_.sleepUntil(next, isInterrupted_));
    outcome_ = tryEachServer(request);
    ++retries;
    next = connection_.now() + settings.backoff.after(retries, systemRandom());
  }
  if (!outcome_.error) return {};
  KLAMM_TRY(connection_.sleepUntil({}, isInterrupted_));
  return fail(outcome_.error.code(), formatted("cannot {}: {}", request.action, outcome_.error.context()));
}

RegistryCall::Outcome RegistryCall::tryEachServer(const Request& request) {
  const auto& servers = connection_.settings().servers;
  const std::size_t first = connection_.preferredServer_;
  Outcome failure;
  for (std::size_t tried = 0; tried < servers.size(); ++tried) {
    const std::size_t index = (first + tried) % servers.size();
    const TimePoint now = connection_.now();
    // A silent server must leave time for the others.
    Outcome outcome =
        tryServer(servers[index], request, now + (deadline_ - now) / static_cast<int>(servers.size() - tried));
    if (!outcome.error || outcome.error.code() == ErrorCode::SerializationFailed) {
      connection_.preferredServer_ = index;
      return outcome;
    }
    if (!failure.error.retriable()) failure = std::move(outcome);
  }
  return failure;
}

RegistryCall::Outcome RegistryCall::tryServer(const HttpRequest& server, const Request& request, TimePoint deadline) {
  const auto timeLeft = [&] { return std::max(Millis(1), std::chrono::ceil<Millis>(deadline - connection_.now())); };
  std::string token;
  for (bool mayRenew = true;; mayRenew = false) {
    HttpRequest http = server;
    http.method = request.method;
    http.url += request.path;
    http.body = request.body;
    http.isInterrupted = isInterrupted_;
    if (connection_.settings().tokenRequest) {
      const auto fresh = connection_.token(token, timeLeft(), isInterrupted_);
      if (!fresh) return {transportError(fresh.error())};
      token = *fresh;
      http.headers.push_back("Authorization: Bearer " + token);
    }
    http.totalTimeout = timeLeft();
    const auto response = connection_.environment_.http(http, connection_.cancelled_);
    if (!response) return {transportError(response.error())};
    if (response->status != 401 || token.empty() || !mayRenew)
      return classifyResponse(request, server.url, *response, token);
  }
}

RegistryCall::Outcome RegistryCall::classifyResponse(const Request& request, const std::string& url,
                                                     const HttpResponse& response, const std::string& token) const {
  constexpr std::size_t kMaxDepth = 32;
  const int status = static_cast<int>(response.status);
  const auto json = JsonTree::parse(response.body, kMaxDepth);
  if (status / 100 == 2) {
    if (json && request.accept(*json)) return {};
    return {{ErrorCode::RegistryUnavailable, formatted("the response from {} is malformed", url)}, status};
  }
  const int code = json ? asInt(member(*json, "error_code")).value_or(0) : 0;
  const std::string message = json ? asString(member(*json, "message")).value_or("") : "";
  const auto repeats = [&](const std::string& secret) {
    return !secret.empty() && message.find(secret) != std::string::npos;
  };
  const auto& secrets = connection_.settings().secrets;
  std::string text = formatted("{} responded with status {}", url, status);
  if (code != 0 && code != status) text += formatted(" and error code {}", code);
  if (!message.empty() && !repeats(token) && std::none_of(secrets.begin(), secrets.end(), repeats))
    text += ": " + printableText(message, 2000);  // an incompatible schema has a list of reasons

  const auto outcome = [&](ErrorCode error, const char* advice = "") {
    return Outcome{{error, text + advice}, status, code};
  };
  if (status < 300 || status >= 500 || status == 408 || status == 429) return outcome(ErrorCode::RegistryUnavailable);
  if (status == 401 || status == 403)
    return outcome(ErrorCode::RegistryAccessFailed, "; check basic.auth.user.info or the bearer.auth.* keys");
  if (status == 413 && !request.body.empty())
    return outcome(ErrorCode::SerializationFailed, "; the schema is too large for the registry or its proxy");
  if (status >= 400 && (status == 404 ? code / 100 == 404 : code != 0)) return outcome(ErrorCode::SerializationFailed);
  return outcome(ErrorCode::RegistryAccessFailed, request.path.starts_with("/schemas/guids/")
                                                      ? "; check that schema.registry.url names a registry with GUIDs"
                                                      : "; check schema.registry.url");
}

Result<RegisteredSchema> RegistryCall::byId(const SchemaId& id, std::string_view subject, bool serialized) {
  std::string path = id.guid ? "/schemas/guids/" + uuidText(*id.guid) : formatted("/schemas/ids/{}", id.number);
  if (serialized) path += "?format=serialized";
  const bool hasSubject = !id.guid && !subject.empty();
  if (hasSubject) path += (serialized ? "&subject=" : "?subject=") + urlEncoded(subject);
  auto found = fetch<RegisteredSchema>({"fetch the schema with " + id.text(), "GET", path}, [&](const JsonTree& json) {
    return asRegistered(json, member(json, "subject").text, id.number);
  });
  if (!found && hasSubject && found.error().code() == ErrorCode::SerializationFailed) return byId(id, {}, serialized);
  return found;
}

Result<RegisteredSchema> RegistryCall::version(std::string_view subject, std::int32_t version, std::string_view query) {
  const std::string action =
      version == kLatestVersion ? "fetch the latest version of" : formatted("fetch version {} of", version);
  return fetch<RegisteredSchema>(Request::about(subject, action, "GET", versionPath(version).append(query)),
                                 [&](const JsonTree& json) { return asRegistered(json, subject); });
}

Result<RegisteredSchema> RegistryCall::add(std::string_view subject, const Schema& schema, bool normalize) {
  const char* rest = normalize ? "/versions?normalize=true" : "/versions";
  return fetch<RegisteredSchema>(Request::about(subject, "register the schema in", "POST", rest, bodyOf(schema)),
                                 [&](const JsonTree& json) { return asRegistered(json, subject, {}, &schema); });
}

Result<RegisteredSchema> RegistryCall::lookUp(std::string_view subject, const Schema& schema, bool normalize) {
  const char* rest = normalize ? "?normalize=true" : "";
  return fetch<RegisteredSchema>(Request::about(subject, "find the schema in", "POST", rest, bodyOf(schema)),
                                 [&](const JsonTree& json) { return asRegistered(json, subject, {}, &schema); });
}

Result<SchemaSource> RegistryCall::resolve(const Schema& schema, std::string_view subject) {
  return resolveReferences(inContextOf(subject, schema), [&](const SchemaReference& reference) -> Result<Schema> {
    KLAMM_TRY_ASSIGN(RegisteredSchema found, version(reference.subject, reference.version, "?deleted=true"));
    return inContextOf(reference.subject, std::move(found.schema));
  });
}

Result<std::vector<std::string>> RegistryCall::incompatibilities(std::string_view subject, const Schema& schema,
                                                                 std::optional<std::int32_t> version) {
  using Reasons = std::vector<std::string>;
  const std::string rest = (version ? versionPath(*version) : "/versions") + "?verbose=true";
  const auto parse = [](const JsonTree& json) -> std::optional<Reasons> {
    const JsonTree& verdict = member(json, "is_compatible");
    if (verdict.type != JsonTree::Type::Boolean) return std::nullopt;
    if (verdict.text == "true") return Reasons();
    auto reasons = asList<std::string, asString>(member(json, "messages"));
    if (reasons && reasons->empty()) reasons->emplace_back("the registry gave no reason");
    return reasons;
  };
  return fetch<Reasons>(
      Request::about(subject, "test the schema against", "POST", rest, bodyOf(schema), "/compatibility/subjects"),
      parse);
}

Result<std::vector<std::string>> RegistryCall::subjects() {
  return fetch<std::vector<std::string>>({"list the subjects", "GET", "/subjects"}, &asList<std::string, asString>);
}

Result<std::vector<std::int32_t>> RegistryCall::versions(std::string_view subject) {
  return fetch<std::vector<std::int32_t>>(Request::about(subject, "list the versions of", "GET", "/versions"),
                                          &asList<std::int32_t, asInt>);
}

Result<std::vector<std::int32_t>> RegistryCall::remove(std::string_view subject, std::optional<std::int32_t> version,
                                                       bool permanent) {
  const std::string rest = (version ? versionPath(*version) : "") + (permanent ? "?permanent=true" : "");
  const auto parse = [](const JsonTree& json) {
    const auto deleted = asInt(json);
    return deleted ? std::vector{*deleted} : asList<std::int32_t, asInt>(json);
  };
  return fetch<std::vector<std::int32_t>>(
      Request::about(subject, version ? "delete a version of" : "delete", "DELETE", rest), parse);
}

Result<std::string> RegistryCall::compatibility(std::string_view subject) {
  return fetch<std::string>(subject.empty() ? Request{"get the default compatibility", "GET", "/config"}
                                            : Request::about(subject, "get the compatibility of", "GET",
                                                             "?defaultToGlobal=true", {}, "/config"),
                            [](const JsonTree& json) { return asString(member(json, "compatibilityLevel")); });
}

Result<std::string> RegistryCall::setCompatibility(std::string_view subject, std::string_view level) {
  const std::string body = JsonText::object({{"compatibility", level}}).text();
  return fetch<std::string>(
      subject.empty()
          ? Request{.action = "set the default compatibility", .method = "PUT", .path = "/config", .body = body}
          : Request::about(subject, "set the compatibility of", "PUT", "", body, "/config"),
      [](const JsonTree& json) { return asString(member(json, "compatibility")); });
}

}  // namespace klamm::serdes
