#include "authentication/key_set.h"

#ifdef KLAMM_HAS_CJOSE
#include <cjose/jws.h>
#endif

#include <utility>

#include "base/encoding.h"
#include "base/shared_library.h"
#include "json/json_text.h"
#include "security/oauth/jwt.h"

namespace klamm::broker::authentication {
namespace {

#ifdef KLAMM_HAS_CJOSE

struct Cjose {
  decltype(&::cjose_jwk_import) importKey = nullptr;
  decltype(&::cjose_jwk_release) releaseKey = nullptr;
  decltype(&::cjose_jws_import) importToken = nullptr;
  decltype(&::cjose_jws_verify) verifyToken = nullptr;
  decltype(&::cjose_jws_release) releaseToken = nullptr;

  static Result<Cjose> load() {
    KLAMM_TRY_ASSIGN(const auto library, SharedLibrary::load(platform::kCjose, "checking JWTs"));
    Cjose cjose;
    KLAMM_TRY(library.bind("cjose_jwk_import", cjose.importKey));
    KLAMM_TRY(library.bind("cjose_jwk_release", cjose.releaseKey));
    KLAMM_TRY(library.bind("cjose_jws_import", cjose.importToken));
    KLAMM_TRY(library.bind("cjose_jws_verify", cjose.verifyToken));
    KLAMM_TRY(library.bind("cjose_jws_release", cjose.releaseToken));
    return cjose;
  }

  /// Returns null if the key is invalid.
  [[nodiscard]] std::shared_ptr<void> keyOf(const std::string& json) const {
    cjose_err error{};
    cjose_jwk_t* key = importKey(json.c_str(), json.size(), &error);
    return key == nullptr ? nullptr : std::shared_ptr<void>(key, releaseKey);
  }

  /// Aborts on some malformed base64url.
  [[nodiscard]] bool verifies(const std::string& token, const void* key) const {
    cjose_err error{};
    const std::unique_ptr<cjose_jws_t, decltype(releaseToken)> imported(
        importToken(token.c_str(), token.size(), &error), releaseToken);
    return imported && verifyToken(imported.get(), static_cast<const cjose_jwk_t*>(key), &error);
  }
};

#else

struct Cjose {
  static Result<Cjose> load() {
    return fail(ErrorCode::InvalidConfig,
                "checking JWTs needs cjose; install the package libcjose-dev and build Klamm again");
  }
  [[nodiscard]] std::shared_ptr<void> keyOf(const std::string&) const { return nullptr; }
  [[nodiscard]] bool verifies(const std::string&, const void*) const { return false; }
};

#endif

const Result<Cjose>& loadedCjose() {
  static const Result<Cjose> cjose = Cjose::load();
  return cjose;
}

/// Returns the keys that an algorithm needs, or "" for "none", HMAC and unknown names.
std::string_view familyOf(std::string_view algorithm) {
  for (const std::string_view name : {"RS256", "RS384", "RS512", "PS256", "PS384", "PS512"}) {
    if (algorithm == name) return "RSA";
  }
  if (algorithm == "ES256") return "P-256";
  if (algorithm == "ES384") return "P-384";
  if (algorithm == "ES512") return "P-521";
  return "";
}

std::size_t ecdsaSignatureBytes(std::string_view curve) {
  if (curve == "P-256") return 64;
  if (curve == "P-384") return 96;
  return 132;
}

/// Returns only the public numbers of a key that may sign tokens, as JSON, or an empty string.
std::string publicPartOf(const security::Json& key) {
  constexpr std::size_t kMinModulusBytes = 256;
  const auto text = [&](std::string_view name) { return security::textOf(key, name); };
  const auto bytes = [&](std::string_view name) { return fromBase64Url(text(name)).value_or("").size(); };
  const security::Json& operations = security::memberOf(key, "key_ops");
  if (!text("use").empty() && text("use") != "sig") return {};
  if (operations.type != security::Json::Type::Null && !security::isOrContains(operations, "verify")) return {};
  if (text("kty") == "RSA" && bytes("n") >= kMinModulusBytes && bytes("e") > 0)
    return JsonText::object({{"kty", "RSA"}, {"n", text("n")}, {"e", text("e")}}).text();
  if (text("kty") == "EC" && bytes("x") > 0 && bytes("y") > 0)
    return JsonText::object({{"kty", "EC"}, {"crv", text("crv")}, {"x", text("x")}, {"y", text("y")}}).text();
  return {};
}

}  // namespace

Result<std::shared_ptr<const KeySet>> KeySet::parse(std::string_view json) {
  if (!loadedCjose()) return fail(loadedCjose().error());
  const security::Json document = security::parseObject(json);
  const security::Json& keys = security::memberOf(document, "keys");
  if (keys.type != security::Json::Type::Array)
    return fail(ErrorCode::InvalidConfig, R"(it is not a JWKS, which is JSON with an array "keys")");
  auto set = std::make_shared<KeySet>();
  for (const security::Json& key : keys.items) {
    const std::string numbers = publicPartOf(key);
    std::shared_ptr<void> imported = numbers.empty() ? nullptr : loadedCjose()->keyOf(numbers);
    if (!imported) continue;
    set->keys_.push_back({.id = security::textOf(key, "kid"),
                          .family = security::textOf(key, "kty") == "EC" ? security::textOf(key, "crv") : "RSA",
                          .algorithm = security::textOf(key, "alg"),
                          .imported = std::move(imported)});
  }
  return set;
}

KeySet::Verdict KeySet::verify(const security::SignedJwt& token) const {
  const std::string algorithm = security::textOf(token.header, "alg");
  const std::string keyId = security::textOf(token.header, "kid");
  const std::string_view family = familyOf(algorithm);
  if (family.empty()) return Verdict::UnsupportedAlgorithm;
  // cjose halves an ECDSA signature of any size, so it would accept one with extra bytes.
  if (family != "RSA" && token.signatureBytes != ecdsaSignatureBytes(family)) return Verdict::WrongSignature;
  Verdict verdict = Verdict::UnknownKey;
  for (const Key& key : keys_) {
    if (key.family != family || (!keyId.empty() && key.id != keyId)) continue;
    if (!key.algorithm.empty() && key.algorithm != algorithm) continue;
    if (loadedCjose()->verifies(token.text, key.imported.get())) return Verdict::Valid;
    verdict = Verdict::WrongSignature;
  }
  return verdict;
}

}  // namespace klamm::broker::authentication
