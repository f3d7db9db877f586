// DescribeClientQuotas, key 48.

#include "conformance/api/quotas.h"

namespace klamm::conformance {
namespace {

using DescribeClientQuotas = Quotas;

TEST_F(DescribeClientQuotas, ListsTheEntitiesThatMatchEveryComponent) {
  EXPECT_EQ(alter({{"user", name_}}, {{"request_percentage", 1.5}}), "");
  EXPECT_EQ(alter({{"user", name_}, {"client-id", std::nullopt}}, {{"producer_byte_rate", 2}}), "");
  EXPECT_EQ(alter({{"user", name_}, {"client-id", "c"}}, {{"consumer_byte_rate", 3}}), "");
  const std::string user = "user=NAME request_percentage=1.5";
  const std::string byDefault = "client-id=<default> user=NAME producer_byte_rate=2";
  const std::string named = "client-id=c user=NAME consumer_byte_rate=3";
  EXPECT_TRUE(eventually([&] { return describe({{"user", Exact, name_}}) == Lines{byDefault, named, user}; }));
  EXPECT_THAT(describe({{"user", Exact, name_}}, /*strict=*/true, /*version=*/0), ElementsAre(user));
  EXPECT_THAT(describe({{"user", Exact, name_}, {"client-id", Exact, "c"}}), ElementsAre(named));
  EXPECT_THAT(describe({{"user", Exact, name_}, {"client-id", Default, std::nullopt}}), ElementsAre(byDefault));
  EXPECT_THAT(describe({{"user", Exact, name_}, {"client-id", Specified, std::nullopt}}, /*strict=*/true),
              ElementsAre(byDefault, named));
  EXPECT_THAT(describe({}), Contains(user));
  EXPECT_THAT(describe({}, /*strict=*/true), IsEmpty());
}

TEST_F(DescribeClientQuotas, RejectsInvalidFilters) {
  const std::pair<Filter, std::string> cases[] = {
      {{{"", Exact, "a"}}, "Invalid empty entity type."},
      {{{"x", Exact, "a"}}, "Unsupported entity type x"},
      {{{"user", Exact, std::nullopt}}, "Request specified MATCH_TYPE_EXACT, but set match string to null."},
      {{{"user", Default, "a"}}, "Request specified MATCH_TYPE_DEFAULT, but also specified a match string."},
      {{{"user", Specified, "a"}}, "Request specified MATCH_TYPE_SPECIFIED, but also specified a match string."},
      {{{"user", 3, std::nullopt}}, "Unknown match type 3"},
      {{{"user", Exact, "a"}, {"user", Exact, "b"}}, "Entity type user cannot appear more than once in the filter."},
      {{{"user", Exact, "a"}, {"ip", Exact, "::1"}}, "Invalid entity filter component combination."},
  };
  for (const auto& [filter, message] : cases) {
    const auto response = client_.call(protocol::DescribeClientQuotasRequest{filter}, /*version=*/1);
    EXPECT_EQ(response.errorCode,
              filter[0].entityType == "x" ? ErrorCode::UnsupportedVersion : ErrorCode::InvalidRequest);
    EXPECT_THAT(response.errorMessage.value_or(""), testing::StartsWith(message));
    EXPECT_FALSE(response.entries);
  }
}

}  // namespace
}  // namespace klamm::conformance
