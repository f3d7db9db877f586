#pragma once
// Fixture for the APIs that manage SCRAM users.

#include <algorithm>
#include <string>
#include <vector>

#include "conformance/api/conformance.h"
#include "protocol/50_describe_user_scram_credentials.h"
#include "protocol/51_alter_user_scram_credentials.h"

namespace klamm::conformance {

class ScramUsers : public ::testing::Test {
 protected:
  using Alteration = protocol::AlterUserScramCredentialsRequest;

  static Alteration::ScramCredentialUpsertion upsertion(const std::string& user, std::int8_t mechanism,
                                                        std::int32_t iterations = 4096) {
    return {.name = user,
            .mechanism = mechanism,
            .iterations = iterations,
            .salt = Buffer::copyOf(asBytes("salt")),
            .saltedPassword = Buffer::copyOf(asBytes("salted password"))};
  }
  /// Returns "ERROR: message" for each user, sorted by user.
  std::vector<std::string> alter(const Alteration& request) {
    auto results = client_.call(request, /*version=*/0).results;
    std::sort(results.begin(), results.end(), [](const auto& a, const auto& b) { return a.user < b.user; });
    std::vector<std::string> lines;
    for (const auto& result : results)
      lines.push_back(std::string(errorName(result.errorCode)) + ": " + result.errorMessage.value_or("null"));
    return lines;
  }
  /// Waits until the user's credentials, as "mechanism:iterations" in order, equal `expected`.
  void expectCredentials(const std::string& user, const std::vector<std::string>& expected) {
    protocol::DescribeUserScramCredentialsRequest request;
    request.users.emplace().push_back({user});
    std::vector<std::string> found;
    const auto matches = [&] {
      found.clear();
      const auto response = client_.call(request, /*version=*/0);
      for (const auto& info : response.results.at(0).credentialInfos)
        found.push_back(std::to_string(info.mechanism) + ":" + std::to_string(info.iterations));
      std::sort(found.begin(), found.end());
      return found == expected;
    };
    EXPECT_TRUE(eventually(matches)) << ::testing::PrintToString(found);
  }

  RawClient client_;
  const std::string user_ = uniqueName("user");
};

}  // namespace klamm::conformance
