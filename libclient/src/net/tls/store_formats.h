#pragma once
// The readers of the two formats, and what they share. Private to this directory.

#include <string>
#include <string_view>

#include "net/tls/java_store.h"

namespace klamm::net {

[[nodiscard]] Result<StoreContents> readJks(std::string_view bytes, const StoreAccess& access);
[[nodiscard]] Result<StoreContents> readPkcs12(std::string_view bytes, const StoreAccess& access);

/// Wraps DER bytes in "-----BEGIN `label`-----" and its end line.
[[nodiscard]] std::string pemBlock(const char* label, std::string_view der);

[[nodiscard]] std::unexpected<Error> damagedStore(std::string_view format);
[[nodiscard]] std::unexpected<Error> wrongStorePassword(const StoreAccess& access);
[[nodiscard]] std::unexpected<Error> wrongKeyPassword(const StoreAccess& access);

[[nodiscard]] inline const unsigned char* unsignedData(std::string_view bytes) noexcept {
  return reinterpret_cast<const unsigned char*>(bytes.data());
}

}  // namespace klamm::net
