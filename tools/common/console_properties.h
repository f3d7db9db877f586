#pragma once
// The properties of the console tools' reader and formatter.

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "common/client_config.h"

namespace klamm::tools {

/// Reads properties as Kafka's console tools do. A key that nobody has read is unknown. Threading: one thread.
class ConsoleProperties {
 public:
  explicit ConsoleProperties(const PropertyMap& properties) : properties_(properties) {}

  /// `key` must outlive this object.
  [[nodiscard]] std::optional<std::string> text(std::string_view key);
  /// Any value but "true", in any case and with any blanks around it, is false.
  [[nodiscard]] bool flag(std::string_view key, bool byDefault = false);
  /// Prints a warning with the likely correction for each unknown key. `kind` is "reader" or "formatter".
  void warnAboutUnknown(std::string_view kind) const;

 private:
  const PropertyMap& properties_;
  std::vector<std::string_view> known_;
};

}  // namespace klamm::tools
