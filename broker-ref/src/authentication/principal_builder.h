#pragma once
// Turns the subject of a certificate, or a Kerberos principal, into a user name by Kafka's mapping rules.

#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/result.h"

namespace klamm::broker::authentication {

struct MappingRule;

/// Applies the first rule that matches. The patterns have RE2's syntax. Threading: immutable; any thread.
class PrincipalBuilder {
 public:
  /// Has the one rule DEFAULT.
  PrincipalBuilder() = default;
  /// Parses ssl.principal.mapping.rules: DEFAULT or RULE:PATTERN/REPLACEMENT/[L|U], separated by commas.
  [[nodiscard]] static Result<PrincipalBuilder> forCertificates(std::string_view rules);
  /// Parses sasl.kerberos.principal.to.local.rules: DEFAULT or RULE:[N:FORMAT](PATTERN)s/FROM/TO/[g]/[L|U].
  [[nodiscard]] static Result<PrincipalBuilder> forKerberos(std::string_view rules);

  /// These fail with SaslAuthenticationFailed if no rule matches. Each requires the rules of its kind.
  [[nodiscard]] Result<std::string> nameOfSubject(std::string_view subject) const;
  [[nodiscard]] Result<std::string> nameOfPrincipal(std::string_view principal, std::string_view defaultRealm) const;

 private:
  using Rules = std::vector<std::shared_ptr<const MappingRule>>;
  explicit PrincipalBuilder(Rules rules) : rules_(std::move(rules)) {}

  Rules rules_ = {nullptr};  ///< null stands for DEFAULT
};

}  // namespace klamm::broker::authentication
