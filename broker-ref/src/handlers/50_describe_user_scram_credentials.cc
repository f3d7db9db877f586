// DescribeUserScramCredentials: v0
// * Returns the mechanisms and iteration counts of the named users. A null or empty list selects all users
// * Kafka's controllers advertise this API, but only its brokers serve it

#include "protocol/50_describe_user_scram_credentials.h"

#include <map>

#include "handlers/cluster_view.h"

namespace klamm::broker::handlers {
namespace {

struct DescribeUserScramCredentials {
  using Request = protocol::DescribeUserScramCredentialsRequest;
  using Response = Request::Response;
  using UserResult = Response::DescribeUserScramCredentialsResult;
  using Names = std::vector<Request::UserName>;

  static Steps handle(Context context, Request request, Reply<Response> reply) {
    const auto image = context.broker.image;
    const Names names = std::move(request.users).value_or(Names());
    const bool isAllowed =
        context.request.allows(server::Operation::Describe, server::ResourceType::Cluster, kClusterName);
    const std::size_t count = names.empty() ? image->scramUsers().size() : names.size();
    co_yield Steps::finishOn(context.broker.compute, count > kEntriesInPlace);
    const Response response = isAllowed ? describeAll(*image, names) : reject(names);
    reply(response);
  }

  /// Like Kafka's, the results do not name their users.
  static Response reject(const Names& names) {
    Response response{.errorCode = ErrorCode::ClusterAuthorizationFailed, .errorMessage = std::nullopt};
    response.results.assign(names.size(), {.errorCode = response.errorCode, .errorMessage = std::nullopt});
    return response;
  }

  static Response describeAll(const image::ClusterImage& image, const Names& names) {
    std::map<std::string_view, int> counts;
    for (const auto& user : names) ++counts[user.name];
    if (names.empty())
      for (const auto& user : image.scramUsers()) ++counts[user.first];
    Response response;
    for (const auto& [user, count] : counts) response.results.push_back(describe(image, std::string(user), count));
    return response;
  }

  static UserResult describe(const image::ClusterImage& image, const std::string& user, int count) {
    if (count > 1)
      return {user, ErrorCode::DuplicateResource,
              "Cannot describe SCRAM credentials for the same user twice in a single request: " + user};
    const auto found = image.scramUsers().find(user);
    if (found == image.scramUsers().end())
      return {user, ErrorCode::ResourceNotFound, "Attempt to describe a user credential that does not exist: " + user};
    UserResult result{user};
    for (const auto& [mechanism, credential] : found->second)
      result.credentialInfos.push_back({mechanism, credential.iterations});
    return result;
  }
};

}  // namespace

KLAMM_HANDLER(DescribeUserScramCredentials)

}  // namespace klamm::broker::handlers
