#pragma once
// Byte and time types shared by all Klamm headers.

#include <klamm/detail/cxx23.h>

#include <chrono>
#include <concepts>
#include <cstddef>
#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace klamm {

/// A non-owning view of bytes.
using BytesView = std::span<const std::byte>;
/// An owning byte array.
using Bytes = std::vector<std::byte>;
/// The unit of all Kafka timeouts and intervals.
using Millis = std::chrono::milliseconds;

/// Returns a view of the same memory as bytes. A temporary string is refused, because the view would outlive it.
[[nodiscard]] inline BytesView asBytes(std::string_view text) noexcept {
  return {reinterpret_cast<const std::byte*>(text.data()), text.size()};
}
template <std::same_as<std::string> Temporary>
BytesView asBytes(Temporary&& text) = delete;

/// Returns a view of the same memory as text. A temporary Bytes is refused, because the view would outlive it.
[[nodiscard]] inline std::string_view asText(BytesView bytes) noexcept {
  return {reinterpret_cast<const char*>(bytes.data()), bytes.size()};
}
template <std::same_as<Bytes> Temporary>
std::string_view asText(Temporary&& bytes) = delete;

}  // namespace klamm
