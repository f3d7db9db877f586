#pragma once
// The broker's configuration: Kafka's keys, checked against one table (config.def).

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/result.h"
#include "config/config_table.h"

namespace klamm::broker::config {

/// Holds a value for every key in the table, either explicit or default. make() validates the values. Threading:
/// immutable after startup.
class BrokerConfig {
 public:
  using Entries = std::vector<std::pair<std::string, std::string>>;

  /// Validates each value by itself; the last entry for a key wins. Fails with InvalidConfig at the first invalid
  /// value, naming the key, value and range. A node starts with makeChecked() (file_check.h), which checks more.
  [[nodiscard]] static Result<BrokerConfig> make(const Entries& entries);

  /// Returns an INT, LONG or SHORT value. A key that is not in the table does not compile.
  [[nodiscard]] std::int64_t number(BrokerKey key) const;
  [[nodiscard]] double real(BrokerKey key) const;
  [[nodiscard]] bool flag(BrokerKey key) const;
  /// Returns an empty string if the value is null.
  [[nodiscard]] std::string_view text(BrokerKey key) const;
  [[nodiscard]] std::vector<std::string> list(BrokerKey key) const;
  [[nodiscard]] bool isSet(BrokerKey key) const;
  /// Returns true if `key` is set to `value`, however either is spelled.
  [[nodiscard]] bool contains(std::string_view key, std::string_view value) const;
  /// Returns the value of "listener.name.<listener>.<key>", if set. It overrides `key` for this listener.
  [[nodiscard]] std::optional<std::string_view> listenerOverride(std::string_view listener, std::string_view key) const;
  /// Returns the first of "listener.name.<listener>.<mechanism>.<key>", "listener.name.<listener>.<key>", `key` and its
  /// default. The SASL mechanism may be empty.
  [[nodiscard]] std::optional<std::string> forListener(std::string_view listener, std::string_view mechanism,
                                                       std::string_view key) const;
  /// Returns the entries from the file and the command line, including unknown keys. Listener names are in lower case.
  [[nodiscard]] const std::map<std::string, std::string, std::less<>>& entries() const noexcept { return entries_; }
  void set(BrokerKey key, std::string value);

 private:
  std::map<std::string, std::string, std::less<>> entries_;
};

/// The parts of "listener.name.<listener>.<key>" or "listener.name.<listener>.<mechanism>.<key>".
struct ScopedKey {
  std::string listener = {};  ///< in lower case; empty if the key has no such prefix
  std::string_view key = {};
  std::string mechanism = {};  ///< in lower case, or empty
};
[[nodiscard]] ScopedKey scopeOf(std::string_view key);
/// Returns "listener.name.<listener>.<mechanism>.sasl.jaas.config", in lower case.
[[nodiscard]] std::string jaasKeyOf(std::string_view listener, std::string_view mechanism);

}  // namespace klamm::broker::config
