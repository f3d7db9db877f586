#include "security/aws/credentials.h"

#include <pwd.h>
#include <unistd.h>

#include <algorithm>
#include <cstdint>
#include <initializer_list>
#include <optional>
#include <sstream>
#include <string_view>
#include <utility>

#include "base/encoding.h"
#include "base/fork_guard.h"
#include "base/format.h"
#include "base/peer_text.h"
#include "base/platform/system.h"
#include "base/read_text.h"
#include "base/text.h"
#include "base/time_text.h"
#include "base/url.h"
#include "security/oauth/jwt.h"

namespace klamm::security {
namespace {

constexpr ErrorCode kRefused = ErrorCode::SaslAuthenticationFailed;

/// Returns the first of these values that is not empty, or "".
std::string valueIn(const AwsValues& values, std::initializer_list<std::string_view> names) {
  for (const std::string_view name : names) {
    if (const auto found = values.find(name); found != values.end() && !found->second.empty()) return found->second;
  }
  return {};
}

std::string orElse(std::string value, std::string_view fallback) {
  if (value.empty()) value = fallback;
  return value;
}

/// Returns whole seconds, in milliseconds. The caches of AWS's command line tool end a time with "UTC".
std::optional<std::int64_t> parseExpiry(std::string_view text) {
  const auto millis = parseDateTime(trimmed(text.substr(0, text.find("UTC"))));
  return millis ? std::optional(*millis / 1000 * 1000) : std::nullopt;
}

/// STS's responses have no attributes or entities in the elements that we read.
std::string elementOf(std::string_view xml, std::string_view name) {
  const std::size_t tag = xml.find(formatted("<{}>", name));
  if (tag == std::string_view::npos) return {};
  xml.remove_prefix(tag + name.size() + 2);
  return std::string(trimmed(xml.substr(0, xml.find('<'))));
}

/// Adds the keys of the section `[section]` in an INI file. A missing file has none.
Status readSection(const std::string& path, std::string_view section, AwsValues& values) {
  if (::access(path.c_str(), F_OK) != 0) return {};
  KLAMM_TRY_ASSIGN(const std::string text, readText(path, kRefused));
  std::istringstream lines(text);
  bool isInside = false;
  for (std::string whole; std::getline(lines, whole);) {
    const std::string_view line =
        trimmed(std::string_view(whole).substr(0, std::min(whole.find(" #"), whole.find(" ;"))));
    const std::size_t equals = line.find('=');
    if (line.starts_with('['))
      isInside = trimmed(line.substr(1, line.find(']') - 1)) == section;
    else if (isInside && equals != std::string_view::npos)
      values[lowerCase(trimmed(line.substr(0, equals)))] = trimmed(line.substr(equals + 1));
  }
  return {};
}

struct Role {
  std::string arn = {};
  std::string sessionName = {};
  std::string externalId = {};
};

/// One search for credentials.
class CredentialFinder {
 public:
  CredentialFinder(const AwsValues& options, const AwsValues& environment, const TokenDependencies& dependencies,
                   const std::atomic<bool>& cancelled)
      : options_(options), environment_(environment), dependencies_(dependencies), cancelled_(cancelled) {}

  Result<AwsLogin> find() {
    const std::string name = orElse(option("awsProfileName"), variable("AWS_PROFILE"));
    KLAMM_TRY_ASSIGN(const AwsValues profile, readProfile(orElse(name, "default")));
    region_ = orElse(valueIn(environment_, {"AWS_REGION", "AWS_DEFAULT_REGION"}), valueIn(profile, {"region"}));
    KLAMM_TRY_ASSIGN(AwsCredentials credentials, fromFirstSource(name, profile));
    if (const Role role{option("awsRoleArn"), option("awsRoleSessionName"), option("awsRoleExternalId")};
        !role.arn.empty()) {
      KLAMM_TRY_ASSIGN(credentials, assume(role, credentials));
    }
    return AwsLogin{std::move(credentials), region_};
  }

 private:
  [[nodiscard]] std::string option(std::string_view name) const { return valueIn(options_, {name}); }
  [[nodiscard]] std::string variable(std::string_view name) const { return valueIn(environment_, {name}); }

  static Result<AwsCredentials> complete(AwsCredentials credentials, std::string_view source,
                                         ErrorCode code = kRefused) {
    if (!credentials.accessKeyId.empty() && !credentials.secretAccessKey.empty()) return credentials;
    return fail(code, formatted("{} has no AWS access key with a secret", source));
  }

  Result<AwsCredentials> fromFirstSource(const std::string& profileName, const AwsValues& profile) const {
    if (!option("awsRoleArn").empty() && !option("awsRoleAccessKeyId").empty()) {
      return complete({option("awsRoleAccessKeyId"), option("awsRoleSecretAccessKey"), option("awsRoleSessionToken")},
                      "sasl.jaas.config");
    }
    if (!option("awsProfileName").empty()) return fromProfile(profileName, 0);
    if (!variable("AWS_ACCESS_KEY_ID").empty()) return fromEnvironment();
    if (const std::string file = variable("AWS_WEB_IDENTITY_TOKEN_FILE"); !file.empty())
      return fromWebIdentity({variable("AWS_ROLE_ARN"), variable("AWS_ROLE_SESSION_NAME")}, file);
    if (!profileName.empty() || needsTool(profile) || !valueIn(profile, {"aws_access_key_id", "role_arn"}).empty())
      return fromProfile(orElse(profileName, "default"), 0);
    return containerUrl().empty() ? fromInstance() : fromContainer();
  }

  Result<AwsCredentials> fromEnvironment() const {
    return complete({.accessKeyId = variable("AWS_ACCESS_KEY_ID"),
                     .secretAccessKey = variable("AWS_SECRET_ACCESS_KEY"),
                     .sessionToken = variable("AWS_SESSION_TOKEN"),
                     .expiresAt = parseExpiry(variable("AWS_CREDENTIAL_EXPIRATION"))},
                    "the environment");
  }

  Result<AwsValues> readProfile(const std::string& name) const {
    const std::string folder = variable("HOME") + "/.aws/";
    const std::string config = orElse(variable("AWS_CONFIG_FILE"), folder + "config");
    AwsValues profile;
    if (name == "default") KLAMM_TRY(readSection(config, name, profile));
    KLAMM_TRY(readSection(config, "profile " + name, profile));
    KLAMM_TRY(readSection(orElse(variable("AWS_SHARED_CREDENTIALS_FILE"), folder + "credentials"), name, profile));
    return profile;
  }

  static bool needsTool(const AwsValues& profile) {
    return !valueIn(profile, {"sso_session", "sso_start_url", "login_session", "credential_process"}).empty();
  }

  static Result<AwsCredentials> keysOf(const AwsValues& profile, const std::string& name) {
    if (needsTool(profile) && !profile.contains("aws_access_key_id")) {
      return fail(kRefused, formatted("the AWS profile {} uses SSO or credential_process, which are not supported; "
                                      "use 'aws configure export-credentials --format env'",
                                      name));
    }
    return complete({valueIn(profile, {"aws_access_key_id"}), valueIn(profile, {"aws_secret_access_key"}),
                     valueIn(profile, {"aws_session_token"})},
                    "the profile " + name);
  }

  Result<AwsCredentials> fromProfile(const std::string& name, int depth) const {
    constexpr int kMaxDepth = 8;
    if (depth > kMaxDepth) return fail(kRefused, formatted("source_profile of the AWS profile {} forms a loop", name));
    KLAMM_TRY_ASSIGN(const AwsValues profile, readProfile(name));
    const Role role{valueIn(profile, {"role_arn"}), valueIn(profile, {"role_session_name"}),
                    valueIn(profile, {"external_id"})};
    if (role.arn.empty() || (depth > 0 && profile.contains("aws_access_key_id"))) return keysOf(profile, name);
    if (const std::string file = valueIn(profile, {"web_identity_token_file"}); !file.empty())
      return fromWebIdentity(role, file);
    KLAMM_TRY_ASSIGN(const AwsCredentials caller, callerOf(profile, name, depth));
    return assume(role, caller);
  }

  /// Returns the credentials with which a profile assumes its role.
  Result<AwsCredentials> callerOf(const AwsValues& profile, const std::string& name, int depth) const {
    const std::string source = valueIn(profile, {"credential_source"});
    if (source == "Environment") return fromEnvironment();
    if (source == "EcsContainer") return fromContainer();
    if (source == "Ec2InstanceMetadata") return fromInstance();
    const std::string parent = valueIn(profile, {"source_profile"});
    return parent.empty() ? keysOf(profile, name) : fromProfile(parent, depth + 1);
  }

  /// The session name is part of the principal, which must not change when a connection logs in again.
  static std::string formOf(std::string_view action, const Role& role) {
    return formatted("Action={}&Version=2011-06-15&RoleArn={}&RoleSessionName={}", action, urlEncoded(role.arn),
                     urlEncoded(orElse(role.sessionName, "aws-msk-iam-auth")));
  }

  Result<AwsCredentials> fromWebIdentity(const Role& role, const std::string& file) const {
    if (role.arn.empty()) return fail(kRefused, "AWS_WEB_IDENTITY_TOKEN_FILE needs AWS_ROLE_ARN");
    KLAMM_TRY_ASSIGN(const std::string token, readText(file, kRefused));
    const std::string form = formOf("AssumeRoleWithWebIdentity", role);
    return callSts(role, form + "&WebIdentityToken=" + urlEncoded(trimmed(token)), nullptr);
  }

  Result<AwsCredentials> assume(const Role& role, const AwsCredentials& caller) const {
    const std::string externalId = role.externalId.empty() ? "" : "&ExternalId=" + urlEncoded(role.externalId);
    return callSts(role, formOf("AssumeRole", role) + externalId, &caller);
  }

  Result<AwsCredentials> callSts(const Role& role, std::string form, const AwsCredentials* caller) const {
    const std::string region = orElse(option("awsStsRegion"), region_);
    const bool isGlobal = region.empty() || region == "aws-global";
    const std::string url = orElse(valueIn(environment_, {"AWS_ENDPOINT_URL_STS", "AWS_ENDPOINT_URL"}),
                                   formatted("https://sts.{}amazonaws.com{}/", isGlobal ? "" : region + '.',
                                             region.starts_with("cn-") ? ".cn" : ""));
    if (!Url::parse(url).isHttp())
      return fail(kRefused, "AWS_ENDPOINT_URL_STS and AWS_ENDPOINT_URL must be https: or http: URLs");
    HttpRequest request{.method = "POST",
                        .url = url,
                        .headers = {"Content-Type: application/x-www-form-urlencoded"},
                        .body = std::move(form)};
    if (caller != nullptr)
      signStsRequest(request, *caller, isGlobal ? "us-east-1" : region, dependencies_.clock->wallMillis());
    KLAMM_TRY_ASSIGN(const HttpResponse response, dependencies_.http(request, cancelled_));
    const auto field = [&](std::string_view name) { return elementOf(response.body, name); };
    if (response.succeeded()) {
      return complete({.accessKeyId = field("AccessKeyId"),
                       .secretAccessKey = field("SecretAccessKey"),
                       .sessionToken = field("SessionToken"),
                       .expiresAt = parseExpiry(field("Expiration"))},
                      "the response of AWS STS", ErrorCode::NetworkException);
    }
    // Other messages can quote the request, with its tokens.
    const std::string code = field("Code");
    const std::string cause = code == "AccessDenied" ? code + ": " + field("Message") : code;
    const bool isTransient = code == "Throttling" || code == "IDPCommunicationError";
    return fail(
        isTransient ? ErrorCode::NetworkException : errorCodeOf(response),
        formatted("AWS STS refused the role {} with status {}: {}", role.arn, response.status, printableText(cause)));
  }

  /// Returns a request to a service on this machine, which responds quickly or not at all.
  static HttpRequest localRequest(std::string url) {
    return {.url = std::move(url), .connectTimeout = Millis(1000), .readTimeout = Millis(2000), .useProxy = false};
  }

  Result<std::string> fetch(const HttpRequest& request) const {
    KLAMM_TRY_ASSIGN(HttpResponse response, dependencies_.http(request, cancelled_));
    if (response.succeeded()) return std::move(response.body);
    return fail(errorCodeOf(response), formatted("the AWS credentials endpoint {} responded with status {}",
                                                 printableUrl(request.url), response.status));
  }

  Result<AwsCredentials> fetchCredentials(const HttpRequest& request) const {
    KLAMM_TRY_ASSIGN(const std::string text, fetch(request));
    const Json body = parseObject(text);
    return complete({.accessKeyId = textOf(body, "AccessKeyId"),
                     .secretAccessKey = textOf(body, "SecretAccessKey"),
                     .sessionToken = textOf(body, "Token"),
                     .expiresAt = parseExpiry(textOf(body, "Expiration"))},
                    "the response of " + printableUrl(request.url), ErrorCode::NetworkException);
  }

  [[nodiscard]] std::string containerUrl() const {
    const std::string path = variable("AWS_CONTAINER_CREDENTIALS_RELATIVE_URI");
    return path.empty() ? variable("AWS_CONTAINER_CREDENTIALS_FULL_URI") : "http://169.254.170.2" + path;
  }

  Result<AwsCredentials> fromContainer() const {
    HttpRequest request = localRequest(containerUrl());
    if (request.url.empty()) return fail(kRefused, "AWS_CONTAINER_CREDENTIALS_RELATIVE_URI and _FULL_URI are not set");
    std::string token = variable("AWS_CONTAINER_AUTHORIZATION_TOKEN");
    if (const std::string file = variable("AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE"); !file.empty()) {
      KLAMM_TRY_ASSIGN(token, readText(file, kRefused));
    }
    if (!token.empty()) request.headers = {formatted("Authorization: {}", trimmed(token))};
    return fetchCredentials(request);
  }

  Result<AwsCredentials> fromInstance() const {
    constexpr std::string_view kNone =
        "found no AWS credentials in the environment, a profile or the instance metadata";
    if (lowerCase(variable("AWS_EC2_METADATA_DISABLED")) == "true") return fail(kRefused, std::string(kNone));
    std::string base = orElse(variable("AWS_EC2_METADATA_SERVICE_ENDPOINT"), "http://169.254.169.254");
    if (base.ends_with('/')) base.pop_back();
    HttpRequest login = localRequest(base + "/latest/api/token");
    login.method = "PUT";
    login.headers = {"X-aws-ec2-metadata-token-ttl-seconds: 60"};
    const auto session = dependencies_.http(login, cancelled_);
    // A hop limit of 1 keeps this response from reaching a container, but not those of version 1.
    const bool isSilent = !session && session.error().context().find(kNoResponse) != std::string::npos;
    if (!session && !isSilent) return fail(kRefused, formatted("{}; {}", kNone, session.error().context()));
    HttpRequest request = localRequest(base + "/latest/meta-data/iam/security-credentials/");
    if (session && session->succeeded())  // otherwise this tries version 1
      request.headers = {formatted("X-aws-ec2-metadata-token: {}", trimmed(session->body))};
    const auto roles = fetch(request);
    if (!roles && isSilent)
      return fail(ErrorCode::NetworkException, session.error().context() + "; in a container, check its hop limit");
    if (!roles) return fail(roles.error().code(), formatted("{}; {}", kNone, roles.error().context()));
    request.url += printableText(trimmed(roles->substr(0, roles->find('\n'))));
    return fetchCredentials(request);
  }

  const AwsValues& options_;
  const AwsValues& environment_;
  const TokenDependencies& dependencies_;
  const std::atomic<bool>& cancelled_;
  std::string region_;
};

}  // namespace

AwsValues awsEnvironment() {
  AwsValues values;
  for (char** entry = platform::environment(); entry != nullptr && *entry != nullptr; ++entry) {
    const std::string_view text = *entry;
    const std::size_t equals = text.find('=');
    if (equals != std::string_view::npos && (text.starts_with("AWS_") || text.starts_with("HOME=")))
      values.emplace(text.substr(0, equals), trimmed(text.substr(equals + 1)));
  }
  // A system service may have no HOME. Without its profile, it would log in with the instance's role.
  passwd entry{};
  passwd* found = nullptr;
  char strings[4096];
  const ForkGuard noFork;
  if (!values.contains("HOME") && ::getpwuid_r(::geteuid(), &entry, strings, sizeof(strings), &found) == 0 && found)
    values.emplace("HOME", entry.pw_dir);
  return values;
}

Result<AwsLogin> findAwsLogin(const AwsValues& options, const AwsValues& environment,
                              const TokenDependencies& dependencies, const std::atomic<bool>& cancelled) {
  return CredentialFinder(options, environment, dependencies, cancelled).find();
}

}  // namespace klamm::security
