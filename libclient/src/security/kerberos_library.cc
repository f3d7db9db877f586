#include "security/kerberos_library.h"

#include <cerrno>
#include <cstdlib>

#include "base/shared_library.h"
#include "base/text.h"
#include "security/kerberos.h"
#include "security/kerberos_tokens.h"

#ifdef KLAMM_HAS_GSSAPI

namespace klamm::security::kerberos {
namespace {

[[nodiscard]] Result<Library> bindAll() {
  // The krb5_* functions are found through this library's dependencies.
  KLAMM_TRY_ASSIGN(const SharedLibrary file, SharedLibrary::load(platform::kGssapi, "GSSAPI"));
  Library functions;
#define KLAMM_KERBEROS_BIND(name) KLAMM_TRY(file.bind(#name, functions.name));
  KLAMM_KERBEROS_FUNCTIONS(KLAMM_KERBEROS_BIND)
#undef KLAMM_KERBEROS_BIND
  // A call that outlasts the library's finalizers aborts the process. Such a call cannot be interrupted.
  static_cast<void>(std::atexit(awaitGuardedCalls));
  return functions;
}

/// It is never destroyed, because a thread that waits for the KDC may outlive main().
[[nodiscard]] const Result<Library>& loaded() {
  static const auto* const result = new Result<Library>(bindAll());
  return *result;
}

// 1.2.840.113554.1.2.2, 1.2.840.113554.1.2.2.1 and 1.2.840.113554.1.2.1.4
constexpr gss_OID_desc kKerberos5{9, const_cast<char*>("\x2a\x86\x48\x86\xf7\x12\x01\x02\x02")};
constexpr gss_OID_desc kPrincipalName{10, const_cast<char*>("\x2a\x86\x48\x86\xf7\x12\x01\x02\x02\x01")};
constexpr gss_OID_desc kServiceAtHostName{10, const_cast<char*>("\x2a\x86\x48\x86\xf7\x12\x01\x02\x01\x04")};

[[nodiscard]] ErrorCode codeOf(krb5_error_code code) noexcept {
  const bool isOutage = code == KRB5_KDC_UNREACH || code == KRB5_REALM_CANT_RESOLVE || code == KRB5_REALM_UNKNOWN ||
                        code == KRB5KDC_ERR_SVC_UNAVAILABLE;  // the realm is also unknown while DNS is down
  const bool isShortage = code == EMFILE || code == ENFILE || code == ENOMEM || code == ENOSPC || code == EIO ||
                          code == KRB5_RC_IO || code == KRB5_RC_IO_SPACE || code == KRB5_RC_IO_IO;
  return isOutage || isShortage || code == KRB5KRB_AP_ERR_TKT_NYV ? ErrorCode::NetworkException
                                                                  : ErrorCode::SaslAuthenticationFailed;
}

[[nodiscard]] std::string statusText(OM_uint32 status, int kind) {
  OM_uint32 minor = 0;
  OM_uint32 next = 0;
  GssHandle<gss_buffer_desc> text;
  library().gss_display_status(&minor, status, kind, GSS_C_NO_OID, &next, text.out());
  return bytesOf(text);
}

}  // namespace

Status load() {
  const ForkGuard noFork;
  KLAMM_TRY(SharedLibrary::load(platform::kGssapi, "GSSAPI"));  // loaded() would remember a transient failure
  return loaded() ? Status() : fail(loaded().error());
}

const Library& library() { return *loaded(); }

gss_buffer_desc bufferOf(std::string_view bytes) noexcept { return {bytes.size(), const_cast<char*>(bytes.data())}; }

std::string bytesOf(const GssHandle<gss_buffer_desc>& buffer) {
  return std::string(std::string_view(static_cast<const char*>(buffer.get().value), buffer.get().length));
}

gss_OID mechanism() noexcept { return const_cast<gss_OID>(&kKerberos5); }

std::unexpected<Error> gssFailure(OM_uint32 major, OM_uint32 minor) {
  const bool hasDetail = GSS_ROUTINE_ERROR(major) == GSS_S_FAILURE || GSS_ROUTINE_ERROR(major) == GSS_S_NO_CRED;
  return fail(codeOf(static_cast<krb5_error_code>(minor)),
              hasDetail && minor != 0 ? statusText(minor, GSS_C_MECH_CODE) : statusText(major, GSS_C_GSS_CODE));
}

Result<GssHandle<gss_name_t>> importName(std::string_view name, NameType type) {
  OM_uint32 minor = 0;
  gss_buffer_desc text = bufferOf(name);
  gss_OID_desc oid = type == NameType::Principal ? kPrincipalName : kServiceAtHostName;
  GssHandle<gss_name_t> imported;
  const OM_uint32 major = library().gss_import_name(&minor, &text, &oid, imported.out());
  if (major != GSS_S_COMPLETE) return gssFailure(major, minor);
  return imported;
}

std::string placeNamed(std::string_view javaName) {
  for (const std::string_view prefix : {"file:", "any:file:", "srvtab:"})
    if (lowerCase(javaName).starts_with(prefix)) return "FILE:" + std::string(javaName.substr(prefix.size()));
  return std::string(javaName);
}

Result<GssHandle<gss_cred_id_t>> acquire(gss_cred_usage_t usage, gss_name_t name, const std::string& place) {
  OM_uint32 minor = 0;
  gss_OID_set_desc mechanisms{1, mechanism()};
  gss_key_value_element_desc element{usage == GSS_C_ACCEPT ? "keytab" : "ccache", place.c_str()};
  const gss_key_value_set_desc store{1, &element};
  GssHandle<gss_cred_id_t> credential;
  const OM_uint32 major =
      library().gss_acquire_cred_from(&minor, name, GSS_C_INDEFINITE, &mechanisms, usage,
                                      place.empty() ? nullptr : &store, credential.out(), nullptr, nullptr);
  if (major != GSS_S_COMPLETE) return gssFailure(major, minor);
  return credential;
}

Result<std::string> signNoSecurityLayer(gss_ctx_id_t context) {
  OM_uint32 minor = 0;
  gss_buffer_desc payload = bufferOf(kNoSecurityLayer);
  GssHandle<gss_buffer_desc> message;
  const OM_uint32 major = library().gss_wrap(&minor, context, 0, GSS_C_QOP_DEFAULT, &payload, nullptr, message.out());
  if (major != GSS_S_COMPLETE) return gssFailure(major, minor);
  return bytesOf(message);
}

Status checkNoSecurityLayer(gss_ctx_id_t context, std::string_view message) {
  if (!isSignedToken(message))
    return fail(ErrorCode::SaslAuthenticationFailed, "the message about security layers is malformed or encrypted");
  OM_uint32 minor = 0;
  std::string copy(message);  // the library writes to it
  gss_buffer_desc input{copy.size(), copy.data()};
  GssHandle<gss_buffer_desc> output;
  const OM_uint32 major = library().gss_unwrap(&minor, context, &input, output.out(), nullptr, nullptr);
  if (major != GSS_S_COMPLETE) return gssFailure(major, minor);
  const std::string payload = bytesOf(output);
  if (payload.size() >= kNoSecurityLayer.size() && (payload[0] & kNoSecurityLayer[0]) != 0) return {};
  return fail(ErrorCode::SaslAuthenticationFailed, "the peer requires a SASL security layer, which is not supported");
}

Result<Context> Context::make() {
  krb5_context context = nullptr;
  const krb5_error_code code = library().krb5_init_context(&context);
  Context made(context);
  KLAMM_TRY(made.check(code));
  return made;
}

void Context::destroy(krb5_context context) {
  const ForkGuard noFork;
  library().krb5_free_context(context);
}

Status Context::check(krb5_error_code code) const {
  if (code == 0) return {};
  const char* message = library().krb5_get_error_message(get(), code);
  std::string text = message;
  library().krb5_free_error_message(get(), message);
  return fail(codeOf(code), std::move(text));
}

std::string Context::defaultRealm() const {
  char* realm = nullptr;
  if (library().krb5_get_default_realm(get(), &realm) != 0) return {};
  return own(realm, library().krb5_free_default_realm).get();
}

}  // namespace klamm::security::kerberos

#else

namespace klamm::security {

constexpr const char* kBuiltWithoutKerberos =
    "GSSAPI, the default of sasl.mechanism, is missing from this build: choose another mechanism, or install the "
    "package libkrb5-dev and build again";

Status configureKerberos(const SaslInputs&, const JaasConfig&, SaslSettings&) {
  return fail(ErrorCode::InvalidClientConfig, kBuiltWithoutKerberos);
}

Result<std::unique_ptr<ServerMechanism>> kerberosServer(const JaasConfig&, KerberosNamer, Log) {
  return fail(ErrorCode::InvalidConfig, kBuiltWithoutKerberos);
}

}  // namespace klamm::security

#endif
