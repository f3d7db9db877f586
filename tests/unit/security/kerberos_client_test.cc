// Checks the settings. tests/system/security/test_kerberos.py has the logins, which need a KDC.

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <map>

#include "security/kerberos.h"
#include "security/login/client_mechanisms.h"
#include "support/features.h"

/// MIT Kerberos 1.20 leaks the principal if it cannot read the keytab. The broker then refuses to start.
extern "C" [[gnu::visibility("default")]] const char* __lsan_default_suppressions() {
  return "leak:krb5_copy_principal";
}

namespace klamm::security {
namespace {

using ::testing::HasSubstr;

Result<std::shared_ptr<const SaslSettings>> kerberosSettings(const std::string& jaas,
                                                             std::map<std::string_view, std::string> keys = {}) {
  keys["sasl.jaas.config"] = jaas;
  return saslSettings({"GSSAPI", [&](std::string_view key) {
                         return keys.contains(key) ? std::optional(keys.at(key)) : std::nullopt;
                       }});
}

std::string kerberosError(const std::string& jaas, const std::string& service = "kafka") {
  const auto settings = kerberosSettings(jaas, {{"sasl.kerberos.service.name", service}});
  return settings ? "accepted" : settings.error().context();
}

TEST(KerberosSettings, RemindsOfAForgottenMechanism) {
  KLAMM_NEEDS_GSSAPI;
  EXPECT_THAT(kerberosError(""), HasSubstr("sasl.mechanism is GSSAPI (Kerberos), its default"));
  EXPECT_THAT(kerberosError("a.PlainLoginModule required;"), HasSubstr("set sasl.mechanism to PLAIN"));
}

TEST(KerberosSettings, SaysWhichOptionIsMissing) {
  KLAMM_NEEDS_GSSAPI;
  const std::string module = "com.sun.security.auth.module.Krb5LoginModule required ";
  EXPECT_EQ(kerberosError(module + "useTicketCache=true serviceName=kafka;", ""), "accepted");
  EXPECT_THAT(kerberosError(module + "useTicketCache=true;", ""), HasSubstr("set sasl.kerberos.service.name"));
  EXPECT_THAT(kerberosError(module + "useTicketCache=true serviceName=other;"), HasSubstr("remove one"));
  EXPECT_THAT(kerberosError(module + "keyTab=k principal=p;"), HasSubstr("needs useKeyTab=true"));
  EXPECT_THAT(kerberosError(module + "useKeyTab=true;"), HasSubstr("needs principal="));
}

TEST(KerberosSettings, RenewsByTheKerberosKeys) {
  KLAMM_NEEDS_GSSAPI;
  const auto settings = kerberosSettings("Krb5LoginModule required useTicketCache=true serviceName=kafka;",
                                         {{"sasl.kerberos.ticket.renew.window.factor", "0.6"},
                                          {"sasl.kerberos.ticket.renew.jitter", "0.1"},
                                          {"sasl.kerberos.min.time.before.relogin", "7"},
                                          {"sasl.login.refresh.buffer.seconds", "300"}});
  const RefreshPolicy& refresh = settings.value()->refresh;
  EXPECT_EQ(std::tuple(refresh.windowFactor, refresh.windowJitter, refresh.minPeriod, refresh.buffer),
            std::tuple(0.6, 0.1, Millis(7), Duration()));
}

TEST(KerberosSettings, ABrokerNeedsItsKeys) {
  KLAMM_NEEDS_GSSAPI;
  const auto error = [](const std::string& options) {
    return kerberosServer(JaasConfig::parse("Krb5LoginModule required " + options).value(), {}, {}).error().context();
  };
  EXPECT_THAT(error(";"), HasSubstr("the default of sasl.enabled.mechanisms"));
  EXPECT_THAT(error(R"(useKeyTab=true keyTab="/no/such.keytab" principal="kafka/a@B";)"),
              HasSubstr("cannot read the Kerberos keys of kafka/a@B"));
}

}  // namespace
}  // namespace klamm::security
