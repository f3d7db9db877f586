#pragma once
// The interfaces that every SASL mechanism implements, on the client's side and on the broker's.

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "base/result.h"

namespace klamm::security {

/// Looks up an unprefixed key such as "sasl.jaas.config". Returns its value, Kafka's default, or nullopt.
using LookUp = std::function<std::optional<std::string>(std::string_view key)>;

/// The client's side of one login. It never blocks. Its errors contain no secrets. Threading: one thread at a time.
class SaslClient {
 public:
  virtual ~SaslClient() = default;
  [[nodiscard]] virtual std::string firstMessage() = 0;
  /// Returns the message that follows the broker's `challenge`, or nullopt if the login is complete. Fails with
  /// SaslAuthenticationFailed if the client does not accept the challenge.
  [[nodiscard]] virtual Result<std::optional<std::string>> respond(std::string_view challenge) = 0;
  /// Returns what the broker's challenges said about a refusal, for the error message. May be empty.
  [[nodiscard]] virtual std::string refusal() const { return {}; }
};

/// Whether an operation blocks, and what a closing client does about it.
enum class Blocking : std::uint8_t {
  No,         ///< runs on the I/O thread
  Awaited,    ///< runs on its own thread, which close() cancels and joins
  Abandoned,  ///< runs on its own thread, which cannot be interrupted and which close() leaves behind
};

/// A password, token or ticket. Threading: immutable; any thread.
class Credential {
 public:
  virtual ~Credential() = default;
  /// Starts a login to the broker with this host name. Blocks as beginBlocks() says. Errors are as for obtain().
  [[nodiscard]] virtual Result<std::unique_ptr<SaslClient>> begin(std::string_view host) const = 0;
  [[nodiscard]] virtual Blocking beginBlocks() const noexcept { return Blocking::No; }
  /// Returns when it expires, in milliseconds since 1970, or nullopt if it does not.
  [[nodiscard]] virtual std::optional<std::int64_t> expiresAt() const noexcept { return std::nullopt; }
};

/// Provides credentials. LoginManager decides when. Threading: any thread, also several at once.
class CredentialSource {
 public:
  virtual ~CredentialSource() = default;
  /// Returns a fresh credential. Blocks as obtainBlocks() says, and gives up soon once `cancelled` is set. Fails with
  /// SaslAuthenticationFailed if the provider refuses, and with NetworkException if a retry may succeed. The message
  /// names the provider.
  [[nodiscard]] virtual Result<std::shared_ptr<const Credential>> obtain(const std::atomic<bool>& cancelled) const = 0;
  [[nodiscard]] virtual Blocking obtainBlocks() const noexcept { return Blocking::No; }
};

/// A client that has logged in.
struct Identity {
  std::string name = {};                       ///< the principal's name, without "User:"
  std::optional<std::int64_t> expiresAt = {};  ///< when its credential expires, in milliseconds since 1970
};

/// The broker's side of one login. It runs on the broker's loop, so it must not wait. Threading: one thread.
class SaslServer {
 public:
  struct Step {
    std::string challenge = {};
    std::optional<Identity> identity = {};  ///< set when the login is complete
  };
  virtual ~SaslServer() = default;
  /// Processes one message. An error ends the login. The client sees its context, so that must reveal nothing.
  /// After a retriable error, the connection closes without a response, and the client tries again.
  [[nodiscard]] virtual Result<Step> evaluate(std::string_view message) = 0;
};

/// One mechanism of one listener. Threading: the broker's loop.
class ServerMechanism {
 public:
  virtual ~ServerMechanism() = default;
  /// Starts a login, which must not outlive this object.
  [[nodiscard]] virtual std::unique_ptr<SaslServer> begin() = 0;
};

}  // namespace klamm::security
