#include "authentication/mechanisms.h"

#include <algorithm>

#include "authentication/oauth.h"
#include "authentication/principal_builder.h"
#include "base/format.h"
#include "base/text.h"
#include "security/kerberos.h"
#include "security/plain.h"
#include "security/sasl_settings.h"

namespace klamm::broker::authentication {
namespace {

using MadeMechanism = Result<std::unique_ptr<security::ServerMechanism>>;

/// A custom handler would check passwords elsewhere, so ignoring it would let the wrong people in.
Status refuseCustomHandler(const MechanismInputs& inputs, std::string_view builtIn) {
  const std::string name(trimmed(inputs.lookUp("sasl.server.callback.handler.class").value_or("")));
  if (name.empty() || name == builtIn) return {};
  return fail(ErrorCode::InvalidConfig,
              formatted("sasl.server.callback.handler.class={} names a Java class, which is not supported", name));
}

MadeMechanism makePlain(const MechanismInputs& inputs) {
  KLAMM_TRY(refuseCustomHandler(inputs, "org.apache.kafka.common.security.plain.internals.PlainServerCallbackHandler"));
  KLAMM_TRY_ASSIGN(security::JaasConfig jaas, security::jaasOf(inputs.lookUp));
  if (jaas.module.empty()) {
    return fail(ErrorCode::InvalidConfig,
                "sasl.jaas.config is missing; list the users as in org.apache.kafka.common.security.plain."
                "PlainLoginModule required user_NAME=\"PASSWORD\";");
  }
  return security::plainServer(std::move(jaas));
}

MadeMechanism makeScram(const MechanismInputs& inputs) {
  KLAMM_TRY(refuseCustomHandler(inputs, "org.apache.kafka.common.security.scram.internals.ScramServerCallbackHandler"));
  const security::Hash hash = *security::scramHashOf(inputs.mechanism);
  return security::scramServer(
      hash, [hash, users = inputs.scramUsers](const std::string& user) { return users(hash, user); });
}

MadeMechanism makeKerberos(const MechanismInputs& inputs) {
  KLAMM_TRY(refuseCustomHandler(inputs, "org.apache.kafka.common.security.authenticator.SaslServerCallbackHandler"));
  KLAMM_TRY_ASSIGN(const security::JaasConfig jaas, security::jaasOf(inputs.lookUp));
  const std::string rules = inputs.lookUp("sasl.kerberos.principal.to.local.rules").value_or("");
  KLAMM_TRY_ASSIGN(PrincipalBuilder builder, PrincipalBuilder::forKerberos(rules));
  return security::kerberosServer(jaas, std::bind_front(&PrincipalBuilder::nameOfPrincipal, std::move(builder)),
                                  inputs.log);
}

struct MechanismRow {
  std::string_view name;
  MadeMechanism (*make)(const MechanismInputs& inputs);
};

constexpr MechanismRow kMechanisms[] = {
    {"PLAIN", makePlain},         {"SCRAM-SHA-256", makeScram},
    {"SCRAM-SHA-512", makeScram}, {"OAUTHBEARER", makeOAuthBearer},
    {"GSSAPI", makeKerberos},
};

}  // namespace

Result<std::unique_ptr<security::ServerMechanism>> makeMechanism(const MechanismInputs& inputs) {
  std::string names;
  for (const MechanismRow& row : kMechanisms) {
    if (row.name == inputs.mechanism) return row.make(inputs);
    names.append(names.empty() ? "" : ", ").append(row.name);
  }
  return fail(ErrorCode::InvalidConfig, formatted("this mechanism is not supported; use one of {}", names));
}

}  // namespace klamm::broker::authentication
