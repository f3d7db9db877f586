#pragma once
// Explains a broker that cannot be reached at the address that the cluster advertises for it.

#include <klamm/error.h>

#include <string>
#include <string_view>

namespace klamm::client {

/// Marks a failed DNS lookup in the error of a call, whose code is NetworkException.
inline constexpr std::string_view kCannotResolve = "cannot resolve ";

/// Returns why a connection failed, without the address that the caller prints: "Connection refused".
[[nodiscard]] std::string causeWithoutAddress(std::string_view address, const Error& reason);

/// Returns true if a wrong address could cause this failure. TLS and login errors have their own advice.
[[nodiscard]] bool suggestsWrongAddress(const Error& reason) noexcept;

/// Returns "localhost:9092 responds, but advertises kafka:9092, which does not resolve: fix advertised.listeners or
/// set klamm.address.map". Use it only for an address that has never responded.
[[nodiscard]] std::string explainAdvertised(std::string_view responder, std::string_view advertised,
                                            const Error& reason);

}  // namespace klamm::client
