#include "admin/scram_users.h"

#include <algorithm>

#include "admin/call_helpers.h"
#include "protocol/50_describe_user_scram_credentials.h"
#include "protocol/51_alter_user_scram_credentials.h"
#include "security/scram.h"

namespace klamm {

std::string_view toString(ScramMechanism mechanism) noexcept {
  if (mechanism == ScramMechanism::ScramSha256) return security::scramName(security::Hash::Sha256);
  return mechanism == ScramMechanism::ScramSha512 ? security::scramName(security::Hash::Sha512) : "UNKNOWN";
}

namespace admin {
namespace {

using protocol::AlterUserScramCredentialsRequest;
using protocol::AlterUserScramCredentialsResponse;
using protocol::DescribeUserScramCredentialsRequest;
using protocol::DescribeUserScramCredentialsResponse;
using UserCredentials = std::map<std::string, std::vector<ScramCredentialInfo>>;

Result<security::Hash> checkedHash(const std::string& user, ScramMechanism mechanism) {
  if (user.empty()) return fail(ErrorCode::UnacceptableCredential, "Username must not be empty");
  const auto hash = security::scramHashOf(toString(mechanism));
  if (!hash) return fail(ErrorCode::UnsupportedSaslMechanism, "Unknown SCRAM mechanism");
  return *hash;
}

Status addAlteration(AlterUserScramCredentialsRequest& request, const UserScramCredentialDeletion& deletion) {
  KLAMM_TRY(checkedHash(deletion.user, deletion.mechanism));
  request.deletions.push_back({deletion.user, static_cast<std::int8_t>(deletion.mechanism)});
  return {};
}

Status addAlteration(AlterUserScramCredentialsRequest& request, const UserScramCredentialUpsertion& upsertion) {
  const auto [mechanism, iterations] = upsertion.credentialInfo;
  KLAMM_TRY_ASSIGN(const security::Hash hash, checkedHash(upsertion.user, mechanism));
  if (upsertion.password.empty()) return fail(ErrorCode::UnacceptableCredential, "Password must not be empty");
  // The broker checks these too, but hashing with a huge count would block the caller for minutes.
  if (iterations < security::kMinScramIterations) return fail(ErrorCode::UnacceptableCredential, "Too few iterations");
  if (iterations > security::kMaxScramIterations) return fail(ErrorCode::UnacceptableCredential, "Too many iterations");
  const std::string salt = upsertion.salt ? *upsertion.salt : security::randomNonce();
  const std::string salted = security::saltedPassword(hash, upsertion.password, salt, iterations);
  request.upsertions.push_back({.name = upsertion.user,
                                .mechanism = static_cast<std::int8_t>(mechanism),
                                .iterations = iterations,
                                .salt = Buffer::copyOf(asBytes(salt)),
                                .saltedPassword = Buffer::copyOf(asBytes(salted))});
  return {};
}

/// Leaves out all alterations of a user if one of them is invalid, and fails that user.
AlterUserScramCredentialsRequest alterationRequest(const std::vector<UserScramCredentialAlteration>& alterations,
                                                   ResultCollector<std::string, Nothing>& collector) {
  AlterUserScramCredentialsRequest request;
  std::set<std::string> rejected;
  const auto add = [&](const auto& alteration) {
    collector.expect(alteration.user);
    const Status added = addAlteration(request, alteration);
    if (added) return;
    const bool isFirstError = rejected.insert(alteration.user).second;
    if (isFirstError) collector.fail(alteration.user, added.error());
  };
  for (const UserScramCredentialAlteration& alteration : alterations) std::visit(add, alteration);
  const auto isRejected = [&](const auto& entry) { return rejected.contains(entry.name); };
  std::erase_if(request.deletions, isRejected);
  std::erase_if(request.upsertions, isRejected);
  return request;
}

Outcome<UserCredentials> credentialsIn(const DescribeUserScramCredentialsResponse& response) {
  if (Error error = errorOf(response.errorCode, response.errorMessage)) return {std::move(error), {}};
  UserCredentials users;
  for (const auto& result : response.results) {
    Error error = errorOf(result.errorCode, result.errorMessage);
    if (error && error.code() != ErrorCode::ResourceNotFound) return {std::move(error), {}};
    auto& credentials = users[result.user];
    for (const auto& info : result.credentialInfos) {
      const auto mechanism = static_cast<ScramMechanism>(info.mechanism);
      credentials.push_back(
          {security::scramHashOf(toString(mechanism)) ? mechanism : ScramMechanism::Unknown, info.iterations});
    }
  }
  for (auto& [user, credentials] : users) std::sort(credentials.begin(), credentials.end());
  return {Error(), std::move(users)};
}

}  // namespace

void describeUserScramCredentials(Router& router, std::vector<std::string> users, const AdminOptions& options,
                                  OutcomeCallback<UserCredentials> done) {
  DescribeUserScramCredentialsRequest request;
  request.users.emplace();
  for (const std::string& user : std::set(users.begin(), users.end())) request.users->push_back({user});
  auto spec =
      specOf<DescribeUserScramCredentialsRequest>(router, "describing SCRAM credentials", Route::anyNode(), options);
  spec.build = [request = std::move(request)](std::int16_t) -> Result<DescribeUserScramCredentialsRequest> {
    return request;
  };
  spec.done = [done = std::move(done)](Result<DescribeUserScramCredentialsResponse> response) {
    if (!response) {
      done({response.error(), {}});
      return;
    }
    done(credentialsIn(*response));
  };
  RoutedCall<DescribeUserScramCredentialsRequest>::start(router, std::move(spec));
}

void alterUserScramCredentials(Router& router, std::vector<UserScramCredentialAlteration> alterations,
                               const AdminOptions& options, TextOutcomes done) {
  auto collector = std::make_shared<ResultCollector<std::string, Nothing>>(std::move(done));
  AlterUserScramCredentialsRequest request = alterationRequest(alterations, *collector);
  if (request.deletions.empty() && request.upsertions.empty()) return;
  auto spec =
      specOf<AlterUserScramCredentialsRequest>(router, "altering SCRAM credentials", Route::controller(), options);
  spec.build = [request = std::move(request)](std::int16_t) -> Result<AlterUserScramCredentialsRequest> {
    return request;
  };
  spec.retriableError = [](const AlterUserScramCredentialsResponse& response) {
    return wrongController(response.results);
  };
  spec.done = [collector](Result<AlterUserScramCredentialsResponse> response) {
    if (!response) {
      collector->failRest(response.error());
      return;
    }
    for (const auto& result : response->results)
      collector->complete(result.user, errorOf(result.errorCode, result.errorMessage));
  };
  RoutedCall<AlterUserScramCredentialsRequest>::start(router, std::move(spec));
}

}  // namespace admin
}  // namespace klamm
