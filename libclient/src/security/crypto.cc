#include "security/crypto.h"

#include <openssl/crypto.h>
#include <openssl/evp.h>
#include <openssl/hmac.h>
#include <openssl/md5.h>
#include <openssl/rand.h>

#include <new>

#include "base/fork_guard.h"

namespace klamm::security {
namespace {

const EVP_MD* algorithmOf(Hash hash) { return hash == Hash::Sha256 ? EVP_sha256() : EVP_sha512(); }
std::string emptyDigest(Hash hash) { return std::string(hash == Hash::Sha256 ? 32 : 64, '\0'); }

/// OpenSSL gives a null pointer other meanings than "no bytes".
const unsigned char* input(std::string_view text) {
  return reinterpret_cast<const unsigned char*>(text.empty() ? "" : text.data());
}
unsigned char* output(std::string& text) { return reinterpret_cast<unsigned char*>(text.data()); }
int lengthOf(std::string_view text) { return static_cast<int>(text.size()); }

void requireSuccess(bool succeeded) {
  if (!succeeded) throw std::bad_alloc();
}

}  // namespace

std::string digest(Hash hash, std::string_view data) {
  const ForkGuard noFork;
  std::string result = emptyDigest(hash);
  requireSuccess(EVP_Digest(input(data), data.size(), output(result), nullptr, algorithmOf(hash), nullptr) == 1);
  return result;
}

std::string md5(std::string_view data) {
  std::string result(16, '\0');
#ifdef OPENSSL_NO_DEPRECATED_3_0
  requireSuccess(EVP_Q_digest(nullptr, "MD5", "-fips", input(data), data.size(), output(result), nullptr) == 1);
#else
#pragma GCC diagnostic push
#pragma GCC diagnostic ignored "-Wdeprecated-declarations"
  MD5(input(data), data.size(), output(result));  // loads no provider, which saves the registry 2 MB
#pragma GCC diagnostic pop
#endif
  return result;
}

std::string hmac(Hash hash, std::string_view key, std::string_view data) {
  const ForkGuard noFork;
  std::string result = emptyDigest(hash);
  requireSuccess(
      HMAC(algorithmOf(hash), input(key), lengthOf(key), input(data), data.size(), output(result), nullptr) != nullptr);
  return result;
}

std::string pbkdf2(Hash hash, std::string_view password, std::string_view salt, std::int32_t iterations) {
  const ForkGuard noFork;
  std::string key = emptyDigest(hash);
  requireSuccess(PKCS5_PBKDF2_HMAC(reinterpret_cast<const char*>(input(password)), lengthOf(password), input(salt),
                                   lengthOf(salt), iterations, algorithmOf(hash), lengthOf(key), output(key)) == 1);
  return key;
}

std::string randomBytes(std::size_t count) {
  const ForkGuard noFork;
  std::string bytes(count, '\0');
  requireSuccess(RAND_bytes(output(bytes), lengthOf(bytes)) == 1);
  return bytes;
}

/// Compares digests, so that the time does not reveal a secret's length either.
bool secretsEqual(std::string_view a, std::string_view b) {
  const std::string first = digest(Hash::Sha256, a);
  const std::string second = digest(Hash::Sha256, b);
  return CRYPTO_memcmp(first.data(), second.data(), first.size()) == 0;
}

}  // namespace klamm::security
