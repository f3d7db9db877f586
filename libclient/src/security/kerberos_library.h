#pragma once
// The functions of MIT Kerberos, and owners for its objects. Private to the kerberos_*.cc files.

#ifdef KLAMM_HAS_GSSAPI

#include <gssapi/gssapi.h>
#include <gssapi/gssapi_ext.h>
#include <krb5.h>

#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>

#include "base/fork_guard.h"
#include "base/result.h"

// clang-format off
#define KLAMM_KERBEROS_FUNCTIONS(F)                                                                                  \
  F(gss_accept_sec_context) F(gss_acquire_cred_from) F(gss_delete_sec_context) F(gss_display_name)                   \
  F(gss_display_status) F(gss_import_name) F(gss_init_sec_context) F(gss_release_buffer) F(gss_release_cred)         \
  F(gss_release_name) F(gss_unwrap) F(gss_wrap)                                                                      \
  F(krb5_cc_close) F(krb5_cc_default) F(krb5_cc_destroy) F(krb5_cc_end_seq_get) F(krb5_cc_get_name)                  \
  F(krb5_cc_get_principal) F(krb5_cc_get_type) F(krb5_cc_initialize) F(krb5_cc_move) F(krb5_cc_new_unique)           \
  F(krb5_cc_next_cred) F(krb5_cc_resolve) F(krb5_cc_start_seq_get) F(krb5_cc_store_cred) F(krb5_free_context)        \
  F(krb5_free_cred_contents) F(krb5_free_default_realm) F(krb5_free_error_message) F(krb5_free_principal)            \
  F(krb5_get_default_realm) F(krb5_get_error_message) F(krb5_get_init_creds_keytab) F(krb5_get_renewed_creds)        \
  F(krb5_init_context) F(krb5_is_config_principal) F(krb5_kt_close) F(krb5_kt_default) F(krb5_kt_resolve)            \
  F(krb5_parse_name) F(krb5_principal_compare) F(krb5_cc_copy_creds)
// clang-format on

namespace klamm::security::kerberos {

/// Threading: immutable.
struct Library {
#define KLAMM_KERBEROS_MEMBER(name) decltype(&::name) name = nullptr;
  KLAMM_KERBEROS_FUNCTIONS(KLAMM_KERBEROS_MEMBER)
#undef KLAMM_KERBEROS_MEMBER
};

/// Fails with a message that names the package. Everything else in this file requires that it has succeeded.
[[nodiscard]] Status load();
[[nodiscard]] const Library& library();

/// Owns a handle of the GSS API. Threading: one thread at a time.
template <class Handle>
class GssHandle {
 public:
  GssHandle() = default;
  GssHandle(GssHandle&& other) noexcept : handle_(std::exchange(other.handle_, Handle())) {}
  ~GssHandle() {
    const ForkGuard noFork;
    OM_uint32 minor = 0;
    if constexpr (std::is_same_v<Handle, gss_name_t>) library().gss_release_name(&minor, &handle_);
    if constexpr (std::is_same_v<Handle, gss_cred_id_t>) library().gss_release_cred(&minor, &handle_);
    if constexpr (std::is_same_v<Handle, gss_ctx_id_t>) library().gss_delete_sec_context(&minor, &handle_, nullptr);
    if constexpr (std::is_same_v<Handle, gss_buffer_desc>) library().gss_release_buffer(&minor, &handle_);
  }
  [[nodiscard]] const Handle& get() const noexcept { return handle_; }
  [[nodiscard]] Handle* out() noexcept { return &handle_; }

 private:
  Handle handle_ = {};
};

[[nodiscard]] gss_buffer_desc bufferOf(std::string_view bytes) noexcept;
[[nodiscard]] std::string bytesOf(const GssHandle<gss_buffer_desc>& buffer);
/// Returns Kerberos 5, the only mechanism that SASL's GSSAPI allows.
[[nodiscard]] gss_OID mechanism() noexcept;

/// Returns the library's text for a failed call. The code is NetworkException if no KDC responded, and otherwise
/// SaslAuthenticationFailed.
[[nodiscard]] std::unexpected<Error> gssFailure(OM_uint32 major, OM_uint32 minor);

enum class NameType { Principal, ServiceAtHost };
[[nodiscard]] Result<GssHandle<gss_name_t>> importName(std::string_view name, NameType type);
/// Returns the library's name for the `keyTab` or `ticketCache` of a JAAS entry. Java takes "file:" in any case, and
/// two older prefixes, as the start of a path. The library would look for a type of that name.
[[nodiscard]] std::string placeNamed(std::string_view javaName);
/// Opens a ticket cache for GSS_C_INITIATE, or a keytab for GSS_C_ACCEPT. An empty `place` means the default one.
[[nodiscard]] Result<GssHandle<gss_cred_id_t>> acquire(gss_cred_usage_t usage, gss_name_t name,
                                                       const std::string& place);

/// The payload of the last two messages: a mask of security layers, and a maximum message size of 24 bits.
inline constexpr std::string_view kNoSecurityLayer("\1\0\0\0", 4);
/// Returns kNoSecurityLayer, signed.
[[nodiscard]] Result<std::string> signNoSecurityLayer(gss_ctx_id_t context);
/// Checks the signature of the peer's message, and that it allows doing without a security layer.
[[nodiscard]] Status checkNoSecurityLayer(gss_ctx_id_t context, std::string_view message);

/// A krb5_context, which holds the settings from krb5.conf. Threading: one thread at a time.
class Context {
 public:
  [[nodiscard]] static Result<Context> make();
  [[nodiscard]] krb5_context get() const noexcept { return context_.get(); }
  /// Turns a call's result into a Status, with the codes of gssFailure().
  [[nodiscard]] Status check(krb5_error_code code) const;
  /// Returns an empty string if there is none.
  [[nodiscard]] std::string defaultRealm() const;

  /// Owns `object`, and frees it with a function of the library. The result must not outlive the krb5_context.
  template <class T, class Free>
  [[nodiscard]] auto own(T* object, Free free) const {
    const auto deleter = [context = get(), free](T* owned) { free(context, owned); };
    return std::unique_ptr<T, decltype(deleter)>(object, deleter);
  }

 private:
  explicit Context(krb5_context context) : context_(context, &destroy) {}
  static void destroy(krb5_context context);
  std::unique_ptr<std::remove_pointer_t<krb5_context>, decltype(Library::krb5_free_context)> context_;
};

}  // namespace klamm::security::kerberos

#endif
