#pragma once
// Replaces getaddrinfo to simulate slow name resolution.

namespace klamm::chaos {

/// "N.slow.invalid" resolves to 127.0.0.1 after N milliseconds. Other names resolve normally. Linking slow_names.cc is
/// enough, because its getaddrinfo overrides the C library's.
inline constexpr const char* kSlowNames = ".slow.invalid";

}  // namespace klamm::chaos
