// Loads OpenSSL on first use. Linking it would cost every start about 2 ms and 2 MB, even without TLS and SASL.
//
// cmake/openssl_stubs.py generates a stub for each OpenSSL function that Klamm calls. A stub jumps to the address in
// its slot. If the slot is still empty, it first calls klamm_require_openssl().

#include <dlfcn.h>
#include <fmt/format.h>

#include <atomic>
#include <cstdint>
#include <cstdlib>
#include <mutex>
#include <string>
#include <vector>

#include "base/check.h"
#include "base/platform/libraries.h"
#include "work/openssl.h"

extern "C" {
extern const char klamm_openssl_version[];       // the N in libssl.so.N
extern const char* const klamm_openssl_names[];  // a null pointer follows the last one
extern std::atomic<void*> klamm_openssl_slots[];
}

namespace klamm::broker {
namespace {

constinit std::uint64_t initOptions = 0;

/// Fills all slots or none, so that functions of two libraries never mix.
[[nodiscard]] Status fillSlots(const char* filePrefix, const std::string& symbolPrefix) {
  const auto failed = [] {
    const char* const reason = ::dlerror();
    return fail(ErrorCode::UnknownServerError,
                fmt::format("TLS and SASL need OpenSSL (the package libssl{}), which cannot be loaded: {}",
                            &klamm_openssl_version[0], reason != nullptr ? reason : "unknown reason"));
  };
  void* library = nullptr;
  for (const char* name : {"crypto", "ssl"}) {  // the program's run path does not apply to the dependencies of libssl
    const std::string file = fmt::format("{}{}.so.{}", filePrefix, name, &klamm_openssl_version[0]);
    library = platform::loadLibrary({.file = file.c_str()});
    if (library == nullptr) return failed();
  }
  std::vector<void*> addresses;
  for (const char* const* name = klamm_openssl_names; *name != nullptr; ++name) {
    addresses.push_back(::dlsym(library, (symbolPrefix + *name).c_str()));  // also searches libcrypto
    if (addresses.back() == nullptr) return failed();
  }
  void* const init = ::dlsym(library, (symbolPrefix + "OPENSSL_init_crypto").c_str());
  if (init == nullptr) return failed();
  (void)reinterpret_cast<int (*)(std::uint64_t, const void*)>(init)(initOptions, nullptr);
  for (std::size_t i = 0; i < addresses.size(); ++i) klamm_openssl_slots[i] = addresses[i];
  return {};
}

}  // namespace

Status loadOpenSsl() {
  static constinit std::mutex mutex;
  const std::lock_guard lock(mutex);
  if (klamm_openssl_slots[0] != nullptr) return {};
  // The archive and the wheel bring their own OpenSSL, under the names that packaging/dist/make_dist.py gives it.
  if (fillSlots("libklamm-", "klamm_bundled_")) return {};
  return fillSlots("lib", "");
}

}  // namespace klamm::broker

/// The TLS layer calls this before main(). The options take effect when the library is loaded.
extern "C" int OPENSSL_init_crypto(std::uint64_t options, const void*) {
  KLAMM_CHECK(klamm_openssl_slots[0] == nullptr);
  klamm::broker::initOptions |= options;
  return 1;
}

extern "C" [[gnu::used]] void klamm_require_openssl() noexcept {
  if (const klamm::Status loaded = klamm::broker::loadOpenSsl(); !loaded) {
    klamm::reportBug(loaded.error().context());  // the caller should have checked loadOpenSsl()
    std::_Exit(1);
  }
}
