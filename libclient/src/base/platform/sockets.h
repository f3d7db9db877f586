#pragma once
// TCP sockets of the platform layer (see system.h). New sockets do not block, and are closed on exec.

#include <sys/socket.h>

#include <chrono>
#include <cstdint>
#include <string_view>

namespace klamm::platform {

/// Creates a socket of an address family.
[[nodiscard]] int openSocket(int family) noexcept;
/// Returns the socket of the next pending connection.
[[nodiscard]] int acceptSocket(int listener) noexcept;

/// Sends slices without blocking, and returns the bytes sent. `more` lets the system wait for the data that follows.
[[nodiscard]] std::int64_t sendSlices(int socket, const msghdr& message, bool more) noexcept;
/// Sends up to `count` bytes of a file. Returns the bytes sent, or 0 at the end of the file. May raise SIGPIPE.
[[nodiscard]] std::int64_t sendFile(int socket, int file, std::uint64_t offset, std::uint64_t count) noexcept;

/// Selects a congestion control algorithm, if the system has it.
void setCongestionControl(int socket, std::string_view name) noexcept;
/// Returns the round trip that the system has measured. The portable form returns zero.
[[nodiscard]] std::chrono::microseconds roundTripOf(int socket) noexcept;
/// Returns true if the peer has closed its side or reset the connection. Consumes nothing. The portable form may see a
/// close only after the data before it has been read.
[[nodiscard]] bool hasPeerEnded(int socket) noexcept;

}  // namespace klamm::platform
