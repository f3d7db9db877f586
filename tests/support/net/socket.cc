#include "support/net/socket.h"

#include <netdb.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <memory>
#include <span>
#include <stdexcept>
#include <system_error>
#include <variant>

#include "base/bytes.h"
#include "base/platform/sockets.h"

namespace klamm::test {
namespace {

/// Exceeds any frame in the tests. A larger frame is treated as a closed connection.
constexpr std::int32_t kMaxFrameSize = 64 * 1024 * 1024;

[[noreturn]] void throwErrno(const char* call) { throw std::system_error(errno, std::generic_category(), call); }

void enable(const Socket& socket, int level, int option) noexcept {
  const int yes = 1;
  ::setsockopt(socket.get(), level, option, &yes, sizeof yes);
}

using Addresses = std::unique_ptr<addrinfo, void (*)(addrinfo*)>;

Addresses resolve(const std::string& host, std::uint16_t port) {
  addrinfo hints{};
  hints.ai_socktype = SOCK_STREAM;
  addrinfo* found = nullptr;
  if (::getaddrinfo(host.c_str(), std::to_string(port).c_str(), &hints, &found) != 0)
    throw std::runtime_error("cannot resolve " + host);
  return {found, ::freeaddrinfo};
}

Socket startConnectingTo(const addrinfo& address) {
  Socket socket(platform::openSocket(address.ai_family));
  enable(socket, IPPROTO_TCP, TCP_NODELAY);
  if (::connect(socket.get(), address.ai_addr, address.ai_addrlen) != 0 && errno != EINPROGRESS) socket.close();
  return socket;
}

Socket bindTo(std::uint16_t port) {
  Socket socket(platform::openSocket(AF_INET));
  if (socket.get() < 0) throwErrno("socket");
  enable(socket, SOL_SOCKET, SO_REUSEADDR);
  const Addresses local = resolve("127.0.0.1", port);
  if (::bind(socket.get(), local->ai_addr, local->ai_addrlen) != 0) throwErrno("bind");
  return socket;
}

}  // namespace

void Descriptor::close() noexcept {
  if (number_ >= 0) ::close(std::exchange(number_, -1));
}

bool Descriptor::waitFor(short events, Duration timeout) const noexcept {
  pollfd wait{.fd = number_, .events = events, .revents = 0};
  const auto millis = static_cast<int>(std::chrono::ceil<Millis>(std::max(timeout, Duration::zero())).count());
  for (;;) {
    const int ready = ::poll(&wait, 1, millis);
    if (ready >= 0 || errno != EINTR) return ready == 1;
  }
}

Socket Socket::listen(std::uint16_t port) {
  Socket socket = bindTo(port);
  if (::listen(socket.get(), 128) != 0) throwErrno("listen");
  return socket;
}

Socket Socket::connect(std::uint16_t port, const std::string& host) {
  const Addresses addresses = resolve(host, port);
  for (const addrinfo* address = addresses.get(); address != nullptr; address = address->ai_next) {
    Socket socket = startConnectingTo(*address);
    if (socket.get() >= 0 && socket.waitFor(POLLOUT, kDefaultTimeout) && socket.connectError() == 0) return socket;
  }
  throw std::runtime_error("cannot connect to " + host + ":" + std::to_string(port));
}

Socket Socket::startConnecting(std::uint16_t port, const std::string& host) {
  return startConnectingTo(*resolve(host, port));
}

std::uint16_t Socket::port() const {
  sockaddr_in address{};
  socklen_t length = sizeof address;
  if (::getsockname(get(), reinterpret_cast<sockaddr*>(&address), &length) != 0) throwErrno("getsockname");
  return ntohs(address.sin_port);
}

int Socket::connectError() const noexcept {
  int error = 0;
  socklen_t length = sizeof error;
  return ::getsockopt(get(), SOL_SOCKET, SO_ERROR, &error, &length) == 0 ? error : errno;
}

std::optional<Socket> Socket::accept(Duration timeout) const {
  if (isSilentFor(timeout)) return std::nullopt;
  Socket socket(platform::acceptSocket(get()));
  if (socket.get() < 0) return std::nullopt;
  enable(socket, IPPROTO_TCP, TCP_NODELAY);
  return socket;
}

bool Socket::send(BytesView bytes) const {
  while (!bytes.empty()) {
    const ssize_t sent = ::send(get(), bytes.data(), bytes.size(), MSG_NOSIGNAL);
    if (sent > 0)
      bytes = bytes.subspan(static_cast<std::size_t>(sent));
    else if (errno != EAGAIN || !waitFor(POLLOUT, kDefaultTimeout))
      return false;
  }
  return true;
}

bool Socket::sendChain(const BufferChain& chain) const {
  for (const ChainPart& part : chain.parts()) {
    if (!send(std::get<Buffer>(part).view())) return false;
  }
  return true;
}

bool Socket::sendByteByByte(BytesView bytes) const {
  for (std::size_t i = 0; i < bytes.size(); ++i) {
    if (!send(bytes.subspan(i, 1))) return false;
  }
  return true;
}

std::optional<std::string> Socket::read() const {
  if (isSilentFor(kDefaultTimeout)) throw std::runtime_error("the peer sent nothing in time");
  char bytes[32 * 1024];
  const ssize_t count = ::recv(get(), bytes, sizeof bytes, 0);
  if (count < 0) return std::nullopt;
  return std::string(bytes, static_cast<std::size_t>(count));
}

Socket::Received Socket::receive(Duration timeout) {
  const TimePoint deadline = systemClock().now() + timeout;
  // Reads nothing past the frame, so that poll() still reports the next one.
  while (received_ < length_.size() + frame_.size()) {
    if (isSilentFor(deadline - systemClock().now())) return {End::TimedOut};
    const std::span<std::byte> rest = received_ < length_.size()
                                          ? std::span<std::byte>(length_).subspan(received_)
                                          : std::span<std::byte>(frame_).subspan(received_ - length_.size());
    const ssize_t count = ::recv(get(), rest.data(), rest.size(), 0);
    if (count < 0 && errno == EAGAIN) continue;
    if (count <= 0) return {End::Closed};
    received_ += static_cast<std::size_t>(count);
    if (received_ != length_.size()) continue;
    const auto size = loadBigEndian<std::int32_t>(length_.data());
    if (size < 0 || size > kMaxFrameSize) {
      received_ = 0;
      return {End::Closed};
    }
    frame_.resize(static_cast<std::size_t>(size));
  }
  received_ = 0;
  return {End::Frame, Buffer::adopt(std::exchange(frame_, {}))};
}

bool Socket::isSilentFor(Duration time) const noexcept { return !waitFor(POLLIN, time); }

void Socket::halfClose() const noexcept { ::shutdown(get(), SHUT_WR); }

void Socket::shutDown() const noexcept { ::shutdown(get(), SHUT_RDWR); }

void Socket::reset() noexcept {
  const linger now{.l_onoff = 1, .l_linger = 0};
  ::setsockopt(get(), SOL_SOCKET, SO_LINGER, &now, sizeof now);
  close();
}

ReservedPort::ReservedPort(std::uint16_t port) : socket_(bindTo(port)), number_(socket_.port()) {
#ifndef __linux__
  socket_.close();
#endif
}

Buffer withLength(BytesView frame) {
  std::vector<std::byte> bytes(4);
  storeBigEndian<std::int32_t>(bytes.data(), static_cast<std::int32_t>(frame.size()));
  bytes.insert(bytes.end(), frame.begin(), frame.end());
  return Buffer::adopt(std::move(bytes));
}

}  // namespace klamm::test
