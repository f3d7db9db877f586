#pragma once
// Turns the configuration that an application gives into the one that a client reads.

#include <klamm/config.h>

#include "base/config_providers.h"
#include "base/problems.h"
#include "base/result.h"

namespace klamm::client {

/// Returns a copy in which the config providers have replaced their variables. Logs their warnings.
[[nodiscard]] Result<Config> withVariablesExpanded(const Config& given);

/// Expands variables, translates librdkafka's keys, validates the values, and collects all problems. The result may be
/// checked again, which changes nothing. Threading: one thread.
class CheckedConfig {
 public:
  explicit CheckedConfig(const Config& given);
  /// Also runs checkConfig().
  CheckedConfig(const Config& given, ClientKind client);

  /// Has only valid values, so that the later checks can run even if there are problems.
  [[nodiscard]] const Config& config() const noexcept { return config_; }
  /// Adds the problems of a later check.
  template <class T>
  void add(const Result<T>& result) {
    problems_.add(result);
  }
  /// Fails with all problems, without any expanded value.
  [[nodiscard]] Status status() const;

 private:
  ConfigEntries expanded_;
  Config config_;
  Problems problems_;
};

}  // namespace klamm::client
