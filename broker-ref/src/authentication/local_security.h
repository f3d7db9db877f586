#pragma once
// The settings of a secured cluster on this machine, for Embedded and `klamm cluster start`.

#include <map>
#include <string>
#include <string_view>
#include <utility>

#include "base/result.h"
#include "security/local_certificate.h"

namespace klamm::broker::authentication {

/// All listeners get the same protection. Nodes log in to each other as a super user with a random password.
/// Threading: immutable.
class LocalSecurity {
 public:
  using Settings = std::map<std::string, std::string>;
  struct Options {
    Settings users = {};  ///< passwords by name
    bool acls = false;    ///< the user "admin" may do everything, and others only what ACLs allow
    bool tls = false;
  };

  /// No security.
  LocalSecurity() = default;
  /// Generates the secrets. Fails with InvalidConfig if the options contradict each other.
  [[nodiscard]] static Result<LocalSecurity> make(Options options);

  /// Returns the security protocol, which is also the name of the clients' listener.
  [[nodiscard]] std::string_view protocol() const noexcept;
  [[nodiscard]] bool isPlaintext() const noexcept { return options_.users.empty() && !options_.tls; }
  [[nodiscard]] const Settings& users() const noexcept { return options_.users; }
  /// Returns PEM text, or an empty string without TLS.
  [[nodiscard]] const std::string& certificate() const noexcept { return certificate_.certificate; }

  /// Returns the keys for a node whose controller listener, if any, is named CONTROLLER.
  [[nodiscard]] Settings nodeSettings() const;
  /// Returns the keys for a client. Fails unless `user` is one of the users, or is empty and there are none.
  [[nodiscard]] Result<Settings> clientSettings(const std::string& user) const;

 private:
  Options options_;
  std::string nodePassword_;
  security::LocalCertificate certificate_;
};

}  // namespace klamm::broker::authentication
