#include "base/platform/sockets.h"

#include <fcntl.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <unistd.h>

#include <algorithm>
#include <array>

#include "base/platform/files.h"
#include "base/platform/system.h"

#ifdef __linux__
#include <sys/sendfile.h>
#endif

namespace klamm::platform {
namespace {

constexpr int kSendFlags = MSG_NOSIGNAL | MSG_DONTWAIT;

/// Returns the events that a socket has now, among `wanted`, POLLHUP and POLLERR.
int pendingEvents(int socket, short wanted) noexcept {
  pollfd watched{socket, wanted, 0};
  return ::poll(&watched, 1, 0) > 0 ? watched.revents & (wanted | POLLHUP | POLLERR) : 0;
}

}  // namespace

int openSocket(int family) noexcept {
#ifdef __linux__
  if (usesLinuxCalls()) return ::socket(family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
#endif
  return withFlags(::socket(family, SOCK_STREAM, 0), O_NONBLOCK);
}

int acceptSocket(int listener) noexcept {
#ifdef __linux__
  if (usesLinuxCalls()) return ::accept4(listener, nullptr, nullptr, SOCK_NONBLOCK | SOCK_CLOEXEC);
#endif
  return withFlags(::accept(listener, nullptr, nullptr), O_NONBLOCK);
}

std::int64_t sendSlices(int socket, const msghdr& message, [[maybe_unused]] bool more) noexcept {
#ifdef __linux__
  if (more && usesLinuxCalls()) return ::sendmsg(socket, &message, kSendFlags | MSG_MORE);
#endif
  return ::sendmsg(socket, &message, kSendFlags);
}

std::int64_t sendFile(int socket, int file, std::uint64_t offset, std::uint64_t count) noexcept {
  auto position = static_cast<off_t>(offset);
#ifdef __linux__
  if (usesLinuxCalls()) return ::sendfile(socket, file, &position, count);
#endif
  std::array<char, 32 * 1024> chunk;
  const ssize_t size = ::pread(file, chunk.data(), std::min<std::uint64_t>(count, chunk.size()), position);
  return size <= 0 ? size : ::send(socket, chunk.data(), static_cast<std::size_t>(size), kSendFlags);
}

void setCongestionControl([[maybe_unused]] int socket, [[maybe_unused]] std::string_view name) noexcept {
#ifdef __linux__
  if (usesLinuxCalls())
    (void)::setsockopt(socket, IPPROTO_TCP, TCP_CONGESTION, name.data(), static_cast<socklen_t>(name.size()));
#endif
}

std::chrono::microseconds roundTripOf([[maybe_unused]] int socket) noexcept {
#ifdef __linux__
  tcp_info info{};
  socklen_t size = sizeof info;
  if (usesLinuxCalls() && ::getsockopt(socket, IPPROTO_TCP, TCP_INFO, &info, &size) == 0)
    return std::chrono::microseconds(info.tcpi_rtt);
#endif
  return {};
}

bool hasPeerEnded(int socket) noexcept {
#ifdef __linux__
  if (usesLinuxCalls()) return pendingEvents(socket, POLLRDHUP) != 0;
#endif
  const int events = pendingEvents(socket, POLLIN);
  char next = 0;
  return events == POLLIN ? ::recv(socket, &next, 1, MSG_PEEK | MSG_DONTWAIT) == 0 : events != 0;
}

}  // namespace klamm::platform
