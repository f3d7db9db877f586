#pragma once
// The GSSAPI mechanism (RFC 4752) on MIT Kerberos, which is loaded when it is first needed.
//
//     client                                             broker
//     its ticket for SERVICE/HOST               -->
//                                               <--      proof that it has the service's key, if the client asked
//     an empty message, if there was a proof    -->
//                                               <--      signed: the security layers that it offers
//     signed: the layer that it chooses         -->
//
// Kafka uses no security layer; TLS protects the data.

#include <functional>
#include <memory>
#include <string>
#include <string_view>

#include "security/sasl_settings.h"

namespace klamm::security {

/// Sets the source of tickets and when to renew them, from Krb5LoginModule's options and the sasl.kerberos.* keys.
[[nodiscard]] Status configureKerberos(const SaslInputs& inputs, const JaasConfig& jaas, SaslSettings& settings);

/// Returns the user name for a principal such as "alice@EXAMPLE.COM". `defaultRealm` is empty if krb5.conf has none.
using KerberosNamer = std::function<Result<std::string>(std::string_view principal, std::string_view defaultRealm)>;

/// Accepts tickets for the `principal` in `jaas`. Fails unless its keytab has the keys. Never contacts the KDC. Logs
/// the reason for each refusal, which the client does not learn.
[[nodiscard]] Result<std::unique_ptr<ServerMechanism>> kerberosServer(const JaasConfig& jaas, KerberosNamer namer,
                                                                      Log log);

}  // namespace klamm::security
