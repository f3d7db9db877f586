#pragma once
// Reads and writes a socket within limits of size and time.

#include <poll.h>

#include <algorithm>
#include <cerrno>
#include <chrono>
#include <cstdint>
#include <string>
#include <string_view>

#include "base/clock.h"
#include "base/platform/sockets.h"

namespace klamm::broker::http {

/// Carries one request and its response. Does not own the socket. Threading: one thread.
class BoundedStream {
 public:
  /// Every wait ends when the descriptor `stop` is readable. It may be -1.
  BoundedStream(int socket, int stop) : socket_(socket), stop_(stop) {}

  /// Sets the total time for the reads and writes that follow, and the number of bytes that they may receive.
  void allow(Millis time, std::size_t bytes = 0) {
    deadline_ = systemClock().now() + time;
    bytesLeft_ = bytes;
  }

  /// Returns false after a timeout or a stop.
  [[nodiscard]] bool await(short event) const {
    for (;;) {
      const auto left = std::chrono::ceil<Millis>(deadline_ - systemClock().now()).count();
      pollfd watched[] = {{socket_, event, 0}, {stop_, POLLIN, 0}};
      const int ready = left > 0 ? ::poll(watched, 2, static_cast<int>(left)) : 0;
      if (ready >= 0 || errno != EINTR) return ready > 0 && watched[1].revents == 0;
    }
  }

  /// Appends the next bytes to `input`. Returns false at the end of the stream or at a limit.
  [[nodiscard]] bool receive(std::string& input) {
    char data[16 * 1024];
    while (bytesLeft_ > 0 && await(POLLIN)) {
      const ssize_t size = ::recv(socket_, data, std::min(sizeof(data), bytesLeft_), 0);
      if (size < 0 && errno == EAGAIN) continue;
      if (size <= 0) break;
      input.append(data, static_cast<std::size_t>(size));
      bytesLeft_ -= static_cast<std::size_t>(size);
      return true;
    }
    return false;
  }

  /// Returns false if the peer is gone or too slow.
  bool send(std::string_view data) const {
    while (!data.empty()) {
      if (const ssize_t sent = ::send(socket_, data.data(), data.size(), MSG_NOSIGNAL); sent >= 0)
        data.remove_prefix(static_cast<std::size_t>(sent));
      else if (errno != EAGAIN || !await(POLLOUT))
        return false;
    }
    return true;
  }

  /// Ends the response, and discards input for a moment. Closing with unread input would reset the connection, and the
  /// client could lose the response.
  void finish() {
    ::shutdown(socket_, SHUT_WR);
    allow(Millis(2000), SIZE_MAX);
    for (std::string input; receive(input);) input.clear();
  }

 private:
  int socket_;
  int stop_;
  std::size_t bytesLeft_ = 0;
  TimePoint deadline_ = {};
};

}  // namespace klamm::broker::http
