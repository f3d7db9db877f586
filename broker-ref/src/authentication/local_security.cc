#include "authentication/local_security.h"

#include "base/format.h"
#include "base/utf8.h"
#include "security/jaas_config.h"
#include "security/scram.h"

namespace klamm::broker::authentication {
namespace {

constexpr std::string_view kNodeUser = "klamm-node";

[[nodiscard]] std::string plainLogin(std::string_view user, std::string_view password) {
  return formatted("org.apache.kafka.common.security.plain.PlainLoginModule required username={} password={}",
                   security::jaasQuoted(user), security::jaasQuoted(password));
}

[[nodiscard]] bool isUsable(std::string_view text) {
  return !text.empty() && isUtf8(text) && text.find('\0') == std::string_view::npos;
}

}  // namespace

Result<LocalSecurity> LocalSecurity::make(Options options) {
  for (const auto& [user, password] : options.users) {
    if (user == kNodeUser) return fail(ErrorCode::InvalidConfig, formatted("the nodes use the name {}", user));
    if (!isUsable(user) || !isUsable(password))
      return fail(ErrorCode::InvalidConfig, formatted("the user '{}' needs a name and a password in UTF-8", user));
  }
  if (options.acls && !options.users.contains("admin"))
    return fail(ErrorCode::InvalidConfig, "ACLs need a user named admin, who may create them");
  LocalSecurity made;
  if (!options.users.empty()) made.nodePassword_ = security::randomNonce();
  if (options.tls) {
    KLAMM_TRY_ASSIGN(made.certificate_, security::makeLocalCertificate());
  }
  made.options_ = std::move(options);
  return made;
}

std::string_view LocalSecurity::protocol() const noexcept {
  if (options_.users.empty()) return options_.tls ? "SSL" : "PLAINTEXT";
  return options_.tls ? "SASL_SSL" : "SASL_PLAINTEXT";
}

LocalSecurity::Settings LocalSecurity::nodeSettings() const {
  if (isPlaintext()) return {};
  Settings settings{{"listener.security.protocol.map", formatted("{0}:{0},CONTROLLER:{0}", protocol())},
                    {"inter.broker.listener.name", std::string(protocol())}};
  if (options_.tls) {
    settings.insert({{"ssl.keystore.type", "PEM"},
                     {"ssl.keystore.key", certificate_.key},
                     {"ssl.keystore.certificate.chain", certificate()},
                     {"ssl.truststore.type", "PEM"},
                     {"ssl.truststore.certificates", certificate()}});
  }
  if (options_.users.empty()) return settings;
  std::string jaas = formatted("{} user_{}=\"{}\"", plainLogin(kNodeUser, nodePassword_), kNodeUser, nodePassword_);
  for (const auto& [user, password] : options_.users)
    jaas += formatted(" {}={}", security::jaasQuoted("user_" + user), security::jaasQuoted(password));
  settings.insert({{"sasl.enabled.mechanisms", "PLAIN,SCRAM-SHA-256,SCRAM-SHA-512"},
                   {"sasl.jaas.config", jaas + ";"},
                   {"sasl.mechanism.inter.broker.protocol", "PLAIN"},
                   {"sasl.mechanism.controller.protocol", "PLAIN"}});
  if (options_.acls) {
    settings.insert({{"authorizer.class.name", "org.apache.kafka.metadata.authorizer.StandardAuthorizer"},
                     {"super.users", formatted("User:admin;User:{}", kNodeUser)}});
  }
  return settings;
}

Result<LocalSecurity::Settings> LocalSecurity::clientSettings(const std::string& user) const {
  const auto found = options_.users.find(user);
  if (found == options_.users.end() && !(user.empty() && options_.users.empty()))
    return fail(ErrorCode::InvalidConfig, formatted("the cluster was started without the user '{}'", user));
  Settings settings{{"security.protocol", std::string(protocol())}};
  if (options_.tls) settings.insert({{"ssl.truststore.type", "PEM"}, {"ssl.truststore.certificates", certificate()}});
  if (found != options_.users.end())
    settings.insert({{"sasl.mechanism", "PLAIN"}, {"sasl.jaas.config", plainLogin(user, found->second) + ";"}});
  return settings;
}

}  // namespace klamm::broker::authentication
