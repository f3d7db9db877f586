#pragma once
// Names a place in a JSON value for an error message.

#include <klamm/detail/cxx23.h>

#include <string>
#include <string_view>

namespace klamm::detail {

/// Returns ".key" for a key that looks like a field's name, and otherwise "[*]". JSON does not tell a field from a
/// map's key, which may be an address or a card number, and must stay out of logs.
inline std::string jsonPathStep(std::string_view key) {
  constexpr std::string_view kMasked = "[*]";
  int digits = 0;
  for (const char c : key) {
    if (c >= '0' && c <= '9')
      ++digits;
    else if ((c < 'a' || c > 'z') && (c < 'A' || c > 'Z') && c != '_' && c != '-' && c != '$')
      return std::string(kMasked);
  }
  if (key.empty() || key.size() > 64 || digits > 3 || (key[0] >= '0' && key[0] <= '9')) return std::string(kMasked);
  return std::string(".").append(key);
}

}  // namespace klamm::detail
