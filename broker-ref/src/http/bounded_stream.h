#pragma once
// The only way that httplib reaches a socket. Its own streams limit neither the size nor the duration of a request.

#include <httplib.h>
#include <poll.h>

#include <algorithm>
#include <cerrno>
#include <chrono>
#include <ctime>
#include <string>
#include <string_view>

#include "base/clock.h"
#include "base/platform/event.h"
#include "base/text.h"
#include "http/server.h"

namespace klamm::broker::http {

/// Carries one request and its response. Every wait ends when `stop` is signalled. Threading: one thread.
class BoundedStream final : public httplib::Stream {
 public:
  static constexpr std::size_t kMaxHeadBytes = 32 * 1024;
  enum class Head { Complete, TooLarge, Missing };

  BoundedStream(int socket, const platform::Event& stop, const ServerOptions& options)
      : socket_(socket), stop_(stop), bytesLeft_(2 * (kMaxHeadBytes + options.maxBodyBytes)) {  // chunks add framing
    allow(options.timeout);
  }

  /// Sets the total time for the reads and writes that follow.
  void allow(Millis time) { deadline_ = systemClock().now() + time; }

  /// Buffers the request line and the headers. If they are too large, substitutes a request that httplib can respond
  /// to.
  [[nodiscard]] Head readHead() {
    std::size_t end = 0;
    while ((end = input_.find("\n\r\n")) == std::string::npos && input_.size() <= kMaxHeadBytes) {
      if (!receive()) return Head::Missing;
    }
    if (end > kMaxHeadBytes) {
      input_ = "GET / HTTP/1.1\r\n\r\n";
      return Head::TooLarge;
    }
    input_.replace(0, end + 1, withoutIgnoredHeaders(std::string_view(input_).substr(0, end + 1)));
    return Head::Complete;
  }

  /// Ends the response, and discards input for a moment. Closing with unread input would reset the connection, and the
  /// client could lose the response.
  void finish() {
    ::shutdown(socket_, SHUT_WR);
    allow(Millis(2000));
    bytesLeft_ = SIZE_MAX;
    while (receive()) input_.clear();
  }

  // These lack `override`, because each version of httplib declares a different subset.
  ssize_t read(char* data, std::size_t size) {
    if (consumed_ == input_.size()) {
      input_.clear();
      consumed_ = 0;
      if (!receive()) return -1;
    }
    size = input_.copy(data, size, consumed_);
    consumed_ += size;
    return static_cast<ssize_t>(size);
  }
  ssize_t write(const char* data, std::size_t size) {
    ssize_t sent = 0;
    while ((sent = ::send(socket_, data, size, 0)) < 0 && errno == EAGAIN && await(POLLOUT)) {
    }
    return sent;
  }
  bool is_readable() const { return true; }
  bool is_writable() const { return true; }
  bool wait_readable() const { return true; }
  bool wait_writable() const { return true; }
  void get_remote_ip_and_port(std::string&, int&) const {}
  void get_local_ip_and_port(std::string&, int&) const {}
  std::time_t duration() const { return 0; }
  int socket() const { return -1; }  // httplib would refuse a descriptor above 1023

 private:
  /// httplib parses Range with a recursive regular expression, and copies the response once per range. Its Brotli takes
  /// seconds per megabyte. Browsers send the cookies of all servers on this host, which can exceed its line limit.
  [[nodiscard]] static std::string withoutIgnoredHeaders(std::string_view lines) {
    std::string kept;
    while (!lines.empty()) {
      const std::string_view line = lines.substr(0, lines.find('\n') + 1);
      const std::string name = lowerCase(trimmed(line.substr(0, line.find(':'))));
      if (kept.empty() || (name != "range" && name != "accept-encoding" && name != "cookie")) kept += line;
      lines.remove_prefix(line.size());
    }
    return kept;
  }

  [[nodiscard]] bool await(short event) const {
    const auto left = std::chrono::ceil<Millis>(deadline_ - systemClock().now()).count();
    pollfd watched[] = {{socket_, event, 0}, {stop_.descriptor(), POLLIN, 0}};
    return left > 0 && ::poll(watched, 2, static_cast<int>(left)) != 0 && watched[1].revents == 0;
  }

  [[nodiscard]] bool receive() {
    char data[16 * 1024];
    while (bytesLeft_ > 0 && await(POLLIN)) {
      const ssize_t size = ::recv(socket_, data, std::min(sizeof(data), bytesLeft_), 0);
      if (size < 0 && errno == EAGAIN) continue;
      if (size <= 0) break;
      input_.append(data, static_cast<std::size_t>(size));
      bytesLeft_ -= static_cast<std::size_t>(size);
      return true;
    }
    return false;
  }

  int socket_;
  const platform::Event& stop_;
  std::size_t bytesLeft_;
  TimePoint deadline_;
  std::string input_;
  std::size_t consumed_ = 0;
};

}  // namespace klamm::broker::http
