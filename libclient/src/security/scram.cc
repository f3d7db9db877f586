#include "security/scram.h"

#include <algorithm>
#include <utility>

#include "base/encoding.h"
#include "base/format.h"
#include "base/mutex.h"
#include "base/text.h"

namespace klamm::security {
namespace {

/// Other brokers may use more iterations than Kafka. This many block the I/O thread for about 100 ms.
constexpr std::int32_t kMaxAcceptedIterations = 131072;

/// Reads the attributes of a message, such as "r=abc,s=def", in order.
class ScramAttributes {
 public:
  explicit ScramAttributes(std::string_view message) : rest_(message) {}

  /// Returns the next field as it is, or nullopt after the last.
  std::optional<std::string_view> field() {
    if (!rest_) return std::nullopt;
    const std::size_t comma = rest_->find(',');
    const std::string_view first = rest_->substr(0, comma);
    rest_ = comma == std::string_view::npos ? std::nullopt : std::optional(rest_->substr(comma + 1));
    return first;
  }

  /// Returns the value of the next attribute, or nullopt if it has another name or is empty.
  std::optional<std::string_view> take(char name) {
    const auto next = field();
    if (!next || next->size() < 3 || (*next)[0] != name || (*next)[1] != '=') return std::nullopt;
    return next->substr(2);
  }

  std::optional<std::string> takeBase64(char name) {
    const auto text = take(name);
    return text ? fromBase64(*text) : std::nullopt;
  }

  [[nodiscard]] std::string_view rest() const { return rest_.value_or(""); }

 private:
  std::optional<std::string_view> rest_;
};

std::string escapedName(std::string_view user) {
  std::string name;
  for (const char c : user) {
    if (c == ',')
      name += "=2C";
    else if (c == '=')
      name += "=3D";
    else
      name += c;
  }
  return name;
}

std::optional<std::string> unescapedName(std::string_view name) {
  std::string user;
  while (!name.empty()) {
    const bool isEscape = name.front() == '=';
    if (name.front() == '\0' || (isEscape && !name.starts_with("=2C") && !name.starts_with("=3D"))) return std::nullopt;
    user += name.starts_with("=2C") ? ',' : name.front();
    name.remove_prefix(isEscape ? 3 : 1);
  }
  return user;
}

bool isNonce(std::string_view text) {
  return std::all_of(text.begin(), text.end(), [](char c) { return c > ' ' && c <= '~'; });
}

/// Requires equal sizes.
std::string exclusiveOr(std::string a, std::string_view b) {
  std::transform(a.begin(), a.end(), b.begin(), a.begin(), [](char x, char y) { return static_cast<char>(x ^ y); });
  return a;
}

/// Keeps the last salted password, because every broker of a cluster asks for the same one.
class ScramPassword final : public Credential, public std::enable_shared_from_this<ScramPassword> {
 public:
  ScramPassword(Hash hashOf, std::string name, std::string password, NonceSource nonces)
      : hash(hashOf), user(std::move(name)), password_(std::move(password)), nonces_(std::move(nonces)) {}

  Result<std::unique_ptr<SaslClient>> begin(std::string_view host) const override;

  std::string salted(const std::string& salt, std::int32_t iterations) const {
    const MutexLock lock(mutex_);
    if (last_.iterations != iterations || last_.salt != salt)
      last_ = {salt, iterations, saltedPassword(hash, password_, salt, iterations)};
    return last_.value;
  }

  const Hash hash;
  const std::string user;

 private:
  struct CachedHash {
    std::string salt = {};
    std::int32_t iterations = 0;
    std::string value = {};
  };
  const std::string password_;
  const NonceSource nonces_;
  mutable Mutex mutex_;
  mutable CachedHash last_ KLAMM_GUARDED_BY(mutex_);
};

class ScramClient final : public SaslClient {
 public:
  ScramClient(std::shared_ptr<const ScramPassword> password, std::string nonce)
      : password_(std::move(password)),
        nonce_(std::move(nonce)),
        firstBare_(formatted("n={},r={}", escapedName(password_->user), nonce_)) {}

  std::string firstMessage() override { return "n,," + firstBare_; }

  Result<std::optional<std::string>> respond(std::string_view challenge) override {
    if (serverSignature_.empty()) return prove(challenge);
    if (challenge.starts_with("e=")) return refuse("its final message reports an error");
    const auto signature = ScramAttributes(challenge).takeBase64('v');
    if (!signature || !secretsEqual(*signature, serverSignature_))
      return refuse("it cannot prove that it knows the user's credential");
    return std::optional<std::string>();
  }

 private:
  static std::unexpected<Error> refuse(std::string reason) {
    return fail(ErrorCode::SaslAuthenticationFailed, std::move(reason));
  }

  Result<std::optional<std::string>> prove(std::string_view challenge) {
    ScramAttributes attributes(challenge);
    const auto nonce = attributes.take('r');
    const auto salt = attributes.takeBase64('s');
    const auto iterations = parseDecimal<std::int32_t>(attributes.take('i').value_or(""));
    if (!nonce || !isNonce(*nonce) || !salt || !iterations) return refuse("its first SCRAM message is malformed");
    if (!nonce->starts_with(nonce_) || nonce->size() == nonce_.size())
      return refuse("its nonce does not extend the client's");
    if (*iterations < kMinScramIterations || *iterations > kMaxAcceptedIterations) {
      return refuse(formatted("it asks for {} iterations, and {} to {} are allowed", *iterations, kMinScramIterations,
                              kMaxAcceptedIterations));
    }
    const Hash hash = password_->hash;
    const std::string salted = password_->salted(*salt, *iterations);
    const ScramCredential keys = credentialOf(hash, salted, *salt, *iterations);
    const std::string withoutProof = formatted("c=biws,r={}", *nonce);
    const std::string transcript = formatted("{},{},{}", firstBare_, challenge, withoutProof);
    serverSignature_ = hmac(hash, keys.serverKey, transcript);
    const std::string proof = exclusiveOr(hmac(hash, salted, "Client Key"), hmac(hash, keys.storedKey, transcript));
    return std::optional(withoutProof + ",p=" + toBase64(proof));
  }

  const std::shared_ptr<const ScramPassword> password_;
  const std::string nonce_;
  const std::string firstBare_;
  std::string serverSignature_;  ///< empty until the proof is sent
};

Result<std::unique_ptr<SaslClient>> ScramPassword::begin(std::string_view) const {
  return std::make_unique<ScramClient>(shared_from_this(), nonces_());
}

class ScramServer final : public SaslServer {
 public:
  ScramServer(Hash hash, const ScramUsers& users, std::string nonce)
      : hash_(hash), users_(users), nonce_(std::move(nonce)) {}

  Result<Step> evaluate(std::string_view message) override {
    return transcript_.empty() ? challenge(message) : verify(message);
  }

 private:
  /// Kafka's words, which clients print.
  std::unexpected<Error> refuse() const {
    return fail(ErrorCode::SaslAuthenticationFailed,
                formatted("Authentication failed during authentication due to invalid credentials with SASL "
                          "mechanism {}",
                          scramName(hash_)));
  }

  Result<Step> challenge(std::string_view message) {
    ScramAttributes attributes(message);
    const auto binding = attributes.field();
    const auto authorizationId = attributes.field();
    const std::string_view bare = attributes.rest();
    const auto name = attributes.take('n');
    const auto nonce = attributes.take('r');
    const auto user = name ? unescapedName(*name) : std::nullopt;
    if (binding != "n" || !user || !nonce || !isNonce(*nonce)) return refuse();
    // Apache Kafka stores such a user but refuses the login, so a test must not pass with it here.
    if (std::ranges::any_of(*user, [](unsigned char c) { return c > 0x7f; }))
      return fail(ErrorCode::SaslAuthenticationFailed, "Authentication failed: a SCRAM user name must be ASCII");
    while (const auto extension = attributes.field()) {
      if (lowerCase(*extension) == "tokenauth=true") return refuse();  // delegation tokens are not supported
    }
    auto credential = users_(*user);
    if (!credential) return refuse();
    if (!authorizationId->empty() && *authorizationId != formatted("a={}", *name)) {
      return fail(ErrorCode::SaslAuthenticationFailed,
                  "Authentication failed: Client requested an authorization id that is different from username");
    }
    user_ = *user;
    credential_ = *std::move(credential);
    nonce_.insert(0, *nonce);
    std::string first = formatted("r={},s={},i={}", nonce_, toBase64(credential_.salt), credential_.iterations);
    transcript_ = formatted("{},{},", bare, first);
    return Step{std::move(first)};
  }

  /// The proof covers the whole transcript, so a message from another login cannot pass.
  Result<Step> verify(std::string_view message) {
    const std::size_t proofAt = message.rfind(",p=");
    if (proofAt == std::string_view::npos) return refuse();
    ScramAttributes attributes(message.substr(0, proofAt));
    const auto proof = fromBase64(message.substr(proofAt + 3));
    if (!attributes.takeBase64('c') || attributes.take('r') != nonce_ || !proof) return refuse();
    transcript_ += message.substr(0, proofAt);
    const std::string signature = hmac(hash_, credential_.storedKey, transcript_);
    if (proof->size() != signature.size()) return refuse();
    if (!secretsEqual(digest(hash_, exclusiveOr(*proof, signature)), credential_.storedKey)) return refuse();
    return Step{"v=" + toBase64(hmac(hash_, credential_.serverKey, transcript_)), Identity{user_}};
  }

  const Hash hash_;
  const ScramUsers& users_;
  std::string nonce_;  ///< the server's part, and then both
  std::string user_;
  ScramCredential credential_;
  std::string transcript_;  ///< RFC 5802's AuthMessage so far
};

class ScramMechanism final : public ServerMechanism {
 public:
  ScramMechanism(Hash hash, ScramUsers users, NonceSource nonces)
      : hash_(hash), users_(std::move(users)), nonces_(std::move(nonces)) {}
  std::unique_ptr<SaslServer> begin() override { return std::make_unique<ScramServer>(hash_, users_, nonces_()); }

 private:
  const Hash hash_;
  const ScramUsers users_;
  const NonceSource nonces_;
};

}  // namespace

std::optional<Hash> scramHashOf(std::string_view mechanism) noexcept {
  for (const Hash hash : {Hash::Sha256, Hash::Sha512}) {
    if (mechanism == scramName(hash)) return hash;
  }
  return std::nullopt;
}

std::string_view scramName(Hash hash) noexcept { return hash == Hash::Sha256 ? "SCRAM-SHA-256" : "SCRAM-SHA-512"; }

std::string saltedPassword(Hash hash, std::string_view password, std::string_view salt, std::int32_t iterations) {
  return pbkdf2(hash, password, salt, iterations);
}

ScramCredential credentialOf(Hash hash, std::string_view saltedPassword, std::string salt, std::int32_t iterations) {
  return {.salt = std::move(salt),
          .storedKey = digest(hash, hmac(hash, saltedPassword, "Client Key")),
          .serverKey = hmac(hash, saltedPassword, "Server Key"),
          .iterations = iterations};
}

std::string randomNonce() { return toBase64Url(randomBytes(24)); }

std::shared_ptr<const Credential> scramPassword(Hash hash, std::string user, std::string password, NonceSource nonces) {
  return std::make_shared<ScramPassword>(hash, std::move(user), std::move(password), std::move(nonces));
}

std::unique_ptr<ServerMechanism> scramServer(Hash hash, ScramUsers users, NonceSource nonces) {
  return std::make_unique<ScramMechanism>(hash, std::move(users), std::move(nonces));
}

}  // namespace klamm::security
