
#include <utility>

#include "base/fork_guard.h"
#include "base/format.h"
#include "base/peer_text.h"
#include "base/text.h"
#include "security/kerberos.h"
#include "security/kerberos_library.h"
#include "security/kerberos_tokens.h"

#ifdef KLAMM_HAS_GSSAPI

namespace klamm::security {
namespace kerberos {
namespace {

/// The library reads the keytab for each login, so new keys need no restart. It also records each login in its replay
/// cache, a small local file.
class GssapiMechanism final : public ServerMechanism {
 public:
  GssapiMechanism(GssHandle<gss_cred_id_t> keys, std::string defaultRealm, KerberosNamer namer, Log log)
      : keys(std::move(keys)), defaultRealm(std::move(defaultRealm)), namer(std::move(namer)), log(std::move(log)) {}
  std::unique_ptr<SaslServer> begin() override;

  const GssHandle<gss_cred_id_t> keys;
  const std::string defaultRealm;
  const KerberosNamer namer;
  const Log log;
};

class GssapiServer final : public SaslServer {
 public:
  explicit GssapiServer(const GssapiMechanism& mechanism) : mechanism_(mechanism) {}

  Result<Step> evaluate(std::string_view message) override {
    const ForkGuard noFork;
    Result<Step> step = (this->*next_)(message);
    if (step) return step;
    mechanism_.log.info("refused a Kerberos login: {}", printableText(step.error().context()));
    if (step.error().retriable()) return step;
    return fail(ErrorCode::SaslAuthenticationFailed,
                "Authentication failed during authentication due to invalid credentials with SASL mechanism GSSAPI");
  }

 private:
  Result<Step> acceptTicket(std::string_view message) {
    if (!isRequestToken(message)) return fail(ErrorCode::SaslAuthenticationFailed, "the message has no ticket");
    OM_uint32 minor = 0;
    OM_uint32 flags = 0;
    gss_buffer_desc input = bufferOf(message);
    GssHandle<gss_name_t> client;
    GssHandle<gss_buffer_desc> proof;
    OM_uint32 major = library().gss_accept_sec_context(&minor, context_.out(), mechanism_.keys.get(), &input, nullptr,
                                                       client.out(), nullptr, proof.out(), &flags, nullptr, nullptr);
    if (major != GSS_S_COMPLETE) return gssFailure(major, minor);
    if ((flags & GSS_C_ANON_FLAG) != 0) return fail(ErrorCode::SaslAuthenticationFailed, "the ticket is anonymous");
    GssHandle<gss_buffer_desc> principal;
    major = library().gss_display_name(&minor, client.get(), principal.out(), nullptr);
    if (major != GSS_S_COMPLETE) return gssFailure(major, minor);
    KLAMM_TRY_ASSIGN(user_, mechanism_.namer(bytesOf(principal), mechanism_.defaultRealm));
    if (proof.get().length == 0) return offerLayers({});
    next_ = &GssapiServer::offerLayers;
    return Step{bytesOf(proof)};
  }

  Result<Step> offerLayers(std::string_view) {
    KLAMM_TRY_ASSIGN(std::string offer, signNoSecurityLayer(context_.get()));
    next_ = &GssapiServer::finish;
    return Step{std::move(offer)};
  }

  /// As in Kafka, the ticket alone names the user. An authorization id in this message is ignored.
  Result<Step> finish(std::string_view message) {
    KLAMM_TRY(checkNoSecurityLayer(context_.get(), message));
    return Step{{}, Identity{user_}};
  }

  const GssapiMechanism& mechanism_;
  Result<Step> (GssapiServer::*next_)(std::string_view) = &GssapiServer::acceptTicket;
  GssHandle<gss_ctx_id_t> context_;
  std::string user_;
};

std::unique_ptr<SaslServer> GssapiMechanism::begin() { return std::make_unique<GssapiServer>(*this); }

/// As in Java, the principal "*" stands for all principals in the keytab.
[[nodiscard]] Result<GssHandle<gss_cred_id_t>> keysOf(const std::string& principal, const std::string& keytab) {
  if (principal == "*") return acquire(GSS_C_ACCEPT, GSS_C_NO_NAME, keytab);
  KLAMM_TRY_ASSIGN(const auto name, importName(principal, NameType::Principal));
  return acquire(GSS_C_ACCEPT, name.get(), keytab);
}

}  // namespace
}  // namespace kerberos

Result<std::unique_ptr<ServerMechanism>> kerberosServer(const JaasConfig& jaas, KerberosNamer namer, Log log) {
  const std::string principal = jaas.option("principal").value_or("");
  if (jaas.moduleName() != "Krb5LoginModule" || principal.empty() ||
      lowerCase(jaas.option("useKeyTab").value_or("")) != "true") {
    return fail(ErrorCode::InvalidConfig,
                "GSSAPI (Kerberos) is the default of sasl.enabled.mechanisms: list other mechanisms there, or set "
                "sasl.jaas.config=com.sun.security.auth.module.Krb5LoginModule required useKeyTab=true storeKey=true "
                "keyTab=\"FILE\" principal=\"kafka/HOST@REALM\";");
  }
  KLAMM_TRY(kerberos::load());
  const ForkGuard noFork;
  KLAMM_TRY_ASSIGN(const auto context, kerberos::Context::make());
  auto keys = kerberos::keysOf(principal, kerberos::placeNamed(jaas.option("keyTab").value_or("")));
  if (!keys) {
    return fail(ErrorCode::InvalidConfig,
                formatted("cannot read the Kerberos keys of {}: {}", principal, keys.error().context()));
  }
  return std::make_unique<kerberos::GssapiMechanism>(*std::move(keys), context.defaultRealm(), std::move(namer),
                                                     std::move(log));
}

}  // namespace klamm::security

#endif
