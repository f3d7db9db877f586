// Checks the settings. tests/system/security/test_kerberos.py has the logins, which need a KDC.

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

#include <atomic>
#include <cstdlib>
#include <map>
#include <thread>

#include "base/fork_guard.h"
#include "fake_provider.h"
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

constexpr char kCacheLogin[] = "Krb5LoginModule required useTicketCache=true;";

[[noreturn]] void loadWithoutDescriptorsAndAgain() {
  rlimit limit = {};
  ::getrlimit(RLIMIT_NOFILE, &limit);
  const rlimit none = {0, limit.rlim_max};
  ::setrlimit(RLIMIT_NOFILE, &none);
  kerberosError(kCacheLogin);
  ::setrlimit(RLIMIT_NOFILE, &limit);
  std::_Exit(kerberosError(kCacheLogin) == "accepted" ? 0 : 1);
}

TEST(KerberosLibrary, AFailedLoadIsTriedAgain) {
  KLAMM_NEEDS_GSSAPI;
  testing::GTEST_FLAG(death_test_style) = "threadsafe";  // a new process, which has not loaded the library
  EXPECT_EXIT(loadWithoutDescriptorsAndAgain(), testing::ExitedWithCode(0), "");
}

[[noreturn]] void exitDuringACall() {
  static std::atomic<int> calls = 0;
  static_cast<void>(std::atexit([] { std::_Exit(calls); }));
  kerberosError(kCacheLogin);
  std::thread([] {
    const ForkGuard call;
    ++calls;
    std::this_thread::sleep_for(Millis(300));
    --calls;
  }).detach();
  for (int i = 0; i < 1000 && calls == 0; ++i) std::this_thread::sleep_for(Millis(1));
  std::exit(2);
}

TEST(KerberosLibrary, ExitWaitsForARunningCall) {
  KLAMM_NEEDS_GSSAPI;
  testing::GTEST_FLAG(death_test_style) = "threadsafe";
  EXPECT_EXIT(exitDuringACall(), testing::ExitedWithCode(0), "");
}

class KerberosTickets : public FakeProvider {
 protected:
  KerberosTickets() {
    const std::string config = "[libdefaults]\ndefault_realm=R\ndns_lookup_kdc=no\ndns_canonicalize_hostname=no\n";
    ::setenv("KRB5_CONFIG", write("krb5.conf", config).c_str(), 1);
  }
  ~KerberosTickets() override { ::unsetenv("KRB5_CONFIG"); }

  /// Writes a cache in MIT's format 4, with an empty ticket that lasts until 2097, and opens it.
  std::shared_ptr<const Credential> obtain() {
    const auto zeros = [](std::size_t count) { return std::string(count, '\0'); };
    const auto part = [&](const std::string& text) { return zeros(3) + static_cast<char>(text.size()) + text; };
    const std::string user = zeros(7) + '\1' + part("R") + part("ann");
    const std::string service = zeros(7) + '\2' + part("R") + part("krbtgt") + part("R");
    const std::string path = write("cache", "\5\4" + zeros(2) + user + user + service + zeros(14) + '\xf0' + zeros(28));
    const auto settings = kerberosSettings(
        "Krb5LoginModule required useTicketCache=true serviceName=kafka ticketCache=\"" + path + "\";");
    return settings.value()->source->obtain(false).value();
  }
};

TEST_F(KerberosTickets, RemovingTheCacheDoesNotAffectLogins) {
  KLAMM_NEEDS_GSSAPI;
  const auto tickets = obtain();
  const std::string before = tickets->begin("broker.example").error().context();
  std::filesystem::remove(folder / "cache");
  EXPECT_EQ(tickets->begin("broker.example").error().context(), before);
}

TEST_F(KerberosTickets, AreNotFreedDuringAFork) {
  KLAMM_NEEDS_GSSAPI;
  auto tickets = obtain();
  std::atomic<bool> isFreed = false;
  std::atomic<bool> isForking = false;
  std::optional<ForkGuard> delay(std::in_place);
  std::thread forker([&] {
    isForking = true;
    const pid_t child = ::fork();
    if (child == 0) ::_exit(0);
    ::waitpid(child, nullptr, 0);
  });
  while (!isForking) std::this_thread::yield();
  std::this_thread::sleep_for(Millis(400));
  std::thread owner([&] {
    tickets.reset();
    isFreed = true;
  });
  std::this_thread::sleep_for(Millis(100));
  EXPECT_FALSE(isFreed);
  delay.reset();
  forker.join();
  owner.join();
}

}  // namespace
}  // namespace klamm::security
