// AlterUserScramCredentials, key 51.

#include "conformance/api/scram_users.h"

namespace klamm::conformance {
namespace {

class AlterUserScramCredentials : public ScramUsers {};

TEST_F(AlterUserScramCredentials, ChangesEachMechanismSeparately) {
  EXPECT_THAT(alter({.upsertions = {upsertion(user_, 1)}}), ElementsAre("NONE: null"));
  alter({.upsertions = {upsertion(user_, 2, 16384)}});
  alter({.upsertions = {upsertion(user_, 1, 5000)}});
  expectCredentials(user_, {"1:5000", "2:16384"});
  EXPECT_THAT(alter({.deletions = {{user_, 1}}}), ElementsAre("NONE: null"));
  expectCredentials(user_, {"2:16384"});
  EXPECT_THAT(alter({.deletions = {{user_, 1}}}),
              ElementsAre("RESOURCE_NOT_FOUND: Attempt to delete a user credential that does not exist"));
}

TEST_F(AlterUserScramCredentials, RejectsInvalidCredentialsAndAppliesTheOthers) {
  auto withoutPassword = upsertion("e", 1);
  withoutPassword.saltedPassword = {};
  EXPECT_THAT(alter({.deletions = {{"a", 0}},
                     .upsertions = {upsertion("", 1), upsertion("b", 3), upsertion("c", 1, 4095),
                                    upsertion("d", 2, 16385), withoutPassword, upsertion(user_, 2)}}),
              ElementsAre("UNACCEPTABLE_CREDENTIAL: Username must not be empty",
                          "UNSUPPORTED_SASL_MECHANISM: Unknown SCRAM mechanism",
                          "UNSUPPORTED_SASL_MECHANISM: Unknown SCRAM mechanism",
                          "UNACCEPTABLE_CREDENTIAL: Too few iterations", "UNACCEPTABLE_CREDENTIAL: Too many iterations",
                          ::testing::StartsWith("UNKNOWN_SERVER_ERROR"), "NONE: null"));
  expectCredentials(user_, {"2:4096"});
  expectCredentials("e", {});
}

TEST_F(AlterUserScramCredentials, RejectsAUserThatAppearsTwice) {
  const auto isDuplicate =
      ElementsAre("DUPLICATE_RESOURCE: A user credential cannot be altered twice in the same request");
  alter({.upsertions = {upsertion(user_, 1)}});
  EXPECT_THAT(alter({.upsertions = {upsertion(user_, 1, 5000), upsertion(user_, 2)}}), isDuplicate);
  EXPECT_THAT(alter({.deletions = {{user_, 1}}, .upsertions = {upsertion(user_, 2, 1)}}), isDuplicate);
  EXPECT_THAT(alter({.upsertions = {upsertion(user_, 2, 1), upsertion(user_, 2)}}),
              ElementsAre("UNACCEPTABLE_CREDENTIAL: Too few iterations"));
  expectCredentials(user_, {"1:4096"});
}

}  // namespace
}  // namespace klamm::conformance
