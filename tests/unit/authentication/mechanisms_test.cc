#include "authentication/mechanisms.h"

#include <gtest/gtest.h>

#include <map>

namespace klamm::broker::authentication {
namespace {

std::string errorOf(const std::string& mechanism, const std::map<std::string_view, std::string>& settings) {
  const auto made = makeMechanism({mechanism, [&](std::string_view key) {
                                     return settings.contains(key) ? std::optional(settings.at(key)) : std::nullopt;
                                   }});
  return made ? "" : made.error().context();
}

TEST(Mechanisms, SettingsThatCannotWorkStopTheStart) {
  EXPECT_EQ(errorOf("SCRAM-SHA-512", {}), "");
  EXPECT_TRUE(errorOf("SCRAM-SHA-1", {}).starts_with("this mechanism is not supported; use one of PLAIN, "));
  EXPECT_TRUE(errorOf("PLAIN", {}).starts_with("sasl.jaas.config is missing"));
  EXPECT_TRUE(errorOf("PLAIN", {{"sasl.jaas.config", "M required;"}, {"sasl.server.callback.handler.class", "a.Ldap"}})
                  .starts_with("sasl.server.callback.handler.class=a.Ldap"));
}

}  // namespace
}  // namespace klamm::broker::authentication
