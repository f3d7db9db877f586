#include "security/oauth/bearer.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "base/format.h"
#include "base/peer_text.h"
#include "base/text.h"
#include "json/json_text.h"

namespace klamm::security {
namespace {

constexpr char kSeparator = '\x01';

bool isLetter(char c) { return (c >= 'A' && c <= 'Z') || (c >= 'a' && c <= 'z'); }
bool isName(std::string_view text) { return !text.empty() && std::all_of(text.begin(), text.end(), isLetter); }
bool isValue(std::string_view text) {
  const auto isAllowed = [](char c) { return (c >= ' ' && c <= '~') || c == '\t' || c == '\r' || c == '\n'; };
  return !text.empty() && std::all_of(text.begin(), text.end(), isAllowed);
}

class BearerClient final : public SaslClient {
 public:
  explicit BearerClient(std::string message) : message_(std::move(message)) {}
  std::string firstMessage() override { return message_; }
  Result<std::optional<std::string>> respond(std::string_view challenge) override {
    if (!refusal_.empty()) return fail(ErrorCode::SaslAuthenticationFailed, "the broker refused the token");
    if (challenge.empty()) return std::optional<std::string>();
    refusal_ = printableText(challenge);
    return std::optional(std::string(1, kSeparator));
  }
  std::string refusal() const override { return refusal_; }

 private:
  const std::string message_;
  std::string refusal_;
};

class BearerToken final : public Credential {
 public:
  BearerToken(std::string token, std::int64_t expiresAt, Extensions extensions)
      : token_(std::move(token)), expiresAt_(expiresAt), extensions_(std::move(extensions)) {}
  Result<std::unique_ptr<SaslClient>> begin(std::string_view) const override {
    return bearerLogin(token_, extensions_);
  }
  std::optional<std::int64_t> expiresAt() const noexcept override { return expiresAt_; }

 private:
  const std::string token_;
  const std::int64_t expiresAt_;
  const Extensions extensions_;
};

struct BearerMessage {
  std::string_view authorizationId = {};
  std::string_view token = {};
};

/// Checks the syntax of the extensions and drops them: Kafka's validators accept any.
std::optional<BearerMessage> parseFirstMessage(std::string_view message) {
  const std::size_t headerEnd = message.find(",\x01", 2);
  if (!message.starts_with("n,") || headerEnd == std::string_view::npos) return std::nullopt;
  const std::string_view user = message.substr(2, headerEnd - 2);
  if (!user.empty() && (!user.starts_with("a=") || user.size() == 2)) return std::nullopt;
  std::string_view auth;
  for (std::string_view rest = message.substr(headerEnd + 2); rest != "\x01";) {
    const std::size_t end = rest.find(kSeparator);
    const std::string_view pair = rest.substr(0, end);
    const std::size_t equals = pair.find('=');
    if (end == std::string_view::npos || equals == std::string_view::npos) return std::nullopt;
    if (!isName(pair.substr(0, equals)) || !isValue(pair.substr(equals + 1))) return std::nullopt;
    if (pair.starts_with("auth=")) auth = pair.substr(equals + 1);
    rest.remove_prefix(end + 1);
  }
  constexpr std::string_view kScheme = "bearer ";
  if (lowerCase(auth.substr(0, kScheme.size())) != kScheme) return std::nullopt;
  return BearerMessage{user.substr(user.empty() ? 0 : 2), trimmed(auth.substr(kScheme.size()))};
}

/// Its errors use Kafka's words, which clients print.
class BearerServer final : public SaslServer {
 public:
  BearerServer(TokenValidator& validator, const Log& log) : validator_(validator), log_(log) {}

  Result<Step> evaluate(std::string_view message) override {
    if (!error_.empty()) return fail(ErrorCode::SaslAuthenticationFailed, error_);
    const auto parsed = parseFirstMessage(message);
    if (!parsed) return fail(ErrorCode::SaslAuthenticationFailed, "Invalid OAUTHBEARER client first message");
    auto identity = validator_.validate(parsed->token);
    if (!identity) return refuse(identity.error());
    if (!parsed->authorizationId.empty() && parsed->authorizationId != identity->name) {
      return fail(ErrorCode::SaslAuthenticationFailed,
                  formatted("Authentication failed: Client requested an authorization id ({}) that is different "
                            "from the token's principal name ({})",
                            printableText(parsed->authorizationId), printableText(identity->name)));
    }
    return Step{{}, *std::move(identity)};
  }

 private:
  Step refuse(const TokenValidator::Refusal& refusal) {
    log_.info("refused an OAUTHBEARER login: the token {}", refusal.reason);
    error_ = refusal.missingScope.empty()
                 ? R"({"status":"invalid_token"})"
                 : JsonText::object({{"status", "insufficient_scope"}, {"scope", refusal.missingScope}}).text();
    return {error_};
  }

  TokenValidator& validator_;
  const Log& log_;
  std::string error_;  ///< set once the token is refused
};

class BearerMechanism final : public ServerMechanism {
 public:
  BearerMechanism(std::unique_ptr<TokenValidator> validator, Log log)
      : validator_(std::move(validator)), log_(std::move(log)) {}
  std::unique_ptr<SaslServer> begin() override { return std::make_unique<BearerServer>(*validator_, log_); }

 private:
  const std::unique_ptr<TokenValidator> validator_;
  const Log log_;
};

}  // namespace

Status checkExtensions(const Extensions& extensions, ErrorCode code) {
  for (const auto& [name, value] : extensions) {
    if (!isName(name) || name == "auth")
      return fail(code, formatted("'{}' cannot name a SASL extension: use only letters, and not 'auth'", name));
    if (!isValue(value)) return fail(code, formatted("the SASL extension {} needs a value in ASCII", name));
  }
  return {};
}

std::unique_ptr<SaslClient> bearerLogin(std::string_view token, const Extensions& extensions) {
  std::string message = formatted("n,,{0}auth=Bearer {1}{0}", kSeparator, token);
  for (const auto& [name, value] : extensions) message += formatted("{}={}{}", name, value, kSeparator);
  return std::make_unique<BearerClient>(message + kSeparator);
}

Result<std::shared_ptr<const Credential>> bearerCredential(std::string token, std::int64_t expiresAt,
                                                           Extensions extensions) {
  if (!isValue(token)) return fail(ErrorCode::SaslAuthenticationFailed, "the token is empty or is not ASCII text");
  KLAMM_TRY(checkExtensions(extensions, ErrorCode::SaslAuthenticationFailed));
  return std::make_shared<BearerToken>(std::move(token), expiresAt, std::move(extensions));
}

std::unique_ptr<ServerMechanism> bearerServer(std::unique_ptr<TokenValidator> validator, Log log) {
  return std::make_unique<BearerMechanism>(std::move(validator), std::move(log));
}

}  // namespace klamm::security
