// DescribeUserScramCredentials, key 50.

#include <map>

#include "conformance/api/scram_users.h"

namespace klamm::conformance {
namespace {

class DescribeUserScramCredentials : public ScramUsers {
 protected:
  using Request = protocol::DescribeUserScramCredentialsRequest;
  using Names = std::vector<Request::UserName>;

  /// Returns "ERROR: message" by user.
  std::map<std::string, std::string> describe(std::optional<Names> users) {
    const auto response = client_.call(Request{std::move(users)}, /*version=*/0);
    EXPECT_EQ(response.errorCode, ErrorCode::None);
    std::map<std::string, std::string> lines;
    for (const auto& result : response.results)
      lines[result.user] += std::string(errorName(result.errorCode)) + ": " + result.errorMessage.value_or("null");
    return lines;
  }
};

TEST_F(DescribeUserScramCredentials, ListsAllUsersForANullOrEmptyList) {
  alter({.upsertions = {upsertion(user_, 1)}});
  expectCredentials(user_, {"1:4096"});
  EXPECT_EQ(describe(std::nullopt)[user_], "NONE: ");
  EXPECT_EQ(describe(Names())[user_], "NONE: ");
  alter({.deletions = {{user_, 1}}});
  expectCredentials(user_, {});
  EXPECT_FALSE(describe(std::nullopt).contains(user_));
}

TEST_F(DescribeUserScramCredentials, ReportsMissingAndRepeatedUsersOnce) {
  auto lines = describe(Names{{"twice"}, {"missing"}, {"twice"}});
  EXPECT_EQ(lines["missing"], "RESOURCE_NOT_FOUND: Attempt to describe a user credential that does not exist: missing");
  EXPECT_EQ(lines["twice"],
            "DUPLICATE_RESOURCE: Cannot describe SCRAM credentials for the same user twice in a single request: twice");
}

}  // namespace
}  // namespace klamm::conformance
