#pragma once
// One login on one connection: SaslHandshake, and then SaslAuthenticate until the mechanism is complete.

#include <functional>
#include <memory>
#include <string>

#include "client/network/call.h"
#include "security/sasl.h"

namespace klamm::client {

/// Threading: the loop.
class SaslClientAuthenticator : public std::enable_shared_from_this<SaslClientAuthenticator> {
 public:
  struct Options {
    std::string mechanism = {};
    Duration timeout = {};  ///< for each request
    /// Sends a request ahead of those that wait for the login.
    std::function<void(std::unique_ptr<Call>)> send = {};
    /// Gets the session's lifetime, which is zero if it has no limit. An error says which side refused what.
    std::function<void(Result<Millis>)> done = {};
  };

  explicit SaslClientAuthenticator(Options options) : options_(std::move(options)) {}
  /// Takes the result of LoginManager::begin(). The pending request keeps this object alive.
  void start(Result<std::unique_ptr<security::SaslClient>> client);

 private:
  void authenticate(const std::string& message);
  void onChallenge(std::string_view challenge, Millis lifetime);

  Options options_;
  std::unique_ptr<security::SaslClient> client_;
  int rounds_ = 0;
};

}  // namespace klamm::client
