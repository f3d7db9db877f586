#include "security/plain.h"

#include <algorithm>
#include <utility>

#include "base/format.h"
#include "security/crypto.h"

namespace klamm::security {
namespace {

class PlainClient final : public SaslClient {
 public:
  explicit PlainClient(std::string message) : message_(std::move(message)) {}
  std::string firstMessage() override { return message_; }
  Result<std::optional<std::string>> respond(std::string_view) override { return std::optional<std::string>(); }

 private:
  const std::string message_;
};

class PlainPassword final : public Credential {
 public:
  explicit PlainPassword(std::string message) : message_(std::move(message)) {}
  Result<std::unique_ptr<SaslClient>> begin(std::string_view) const override {
    return std::make_unique<PlainClient>(message_);
  }

 private:
  const std::string message_;
};

/// Its errors use Kafka's words, which clients print.
class PlainServer final : public SaslServer {
 public:
  explicit PlainServer(const JaasConfig& jaas) : jaas_(jaas) {}

  Result<Step> evaluate(std::string_view message) override {
    if (const auto tokens = std::count(message.begin(), message.end(), '\0') + 1; tokens != 3) {
      return fail(ErrorCode::SaslAuthenticationFailed,
                  formatted("Invalid SASL/PLAIN response: expected 3 tokens, got {}", std::min<long>(tokens, 4)));
    }
    const std::size_t first = message.find('\0');
    const std::size_t second = message.rfind('\0');
    const std::string_view authorizationId = message.substr(0, first);
    const std::string user(message.substr(first + 1, second - first - 1));
    const std::string_view password = message.substr(second + 1);
    if (user.empty()) return refuse("username not specified");
    if (password.empty()) return refuse("password not specified");
    // An unknown user is compared with the empty password, which takes the same time and never matches.
    if (!secretsEqual(password, jaas_.option("user_" + user).value_or("")))
      return refuse("Invalid username or password");
    if (!authorizationId.empty() && authorizationId != user)
      return refuse("Client requested an authorization id that is different from username");
    return Step{{}, Identity{user}};
  }

 private:
  static std::unexpected<Error> refuse(std::string_view reason) {
    return fail(ErrorCode::SaslAuthenticationFailed, formatted("Authentication failed: {}", reason));
  }

  const JaasConfig& jaas_;
};

class PlainMechanism final : public ServerMechanism {
 public:
  explicit PlainMechanism(JaasConfig jaas) : jaas_(std::move(jaas)) {}
  std::unique_ptr<SaslServer> begin() override { return std::make_unique<PlainServer>(jaas_); }

 private:
  const JaasConfig jaas_;
};

}  // namespace

std::shared_ptr<const Credential> plainPassword(const std::string& user, const std::string& password) {
  return std::make_shared<PlainPassword>('\0' + user + '\0' + password);
}

std::unique_ptr<ServerMechanism> plainServer(JaasConfig jaas) {
  return std::make_unique<PlainMechanism>(std::move(jaas));
}

}  // namespace klamm::security
