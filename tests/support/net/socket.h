#pragma once
// Plain TCP sockets for tests that must not depend on the network code under test.

#include <array>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/buffer_chain.h"
#include "base/clock.h"

namespace klamm::test {

/// Owns a file descriptor. Threading: one thread.
class Descriptor {
 public:
  Descriptor() noexcept = default;
  explicit Descriptor(int number) noexcept : number_(number) {}
  ~Descriptor() { close(); }
  Descriptor(Descriptor&& other) noexcept : number_(std::exchange(other.number_, -1)) {}
  Descriptor& operator=(Descriptor&& other) noexcept {
    std::swap(number_, other.number_);
    return *this;
  }
  /// Returns -1 if it is closed.
  [[nodiscard]] int get() const noexcept { return number_; }
  void close() noexcept;
  /// Returns true if one of poll()'s `events`, an error or a hangup occurs within `timeout`.
  [[nodiscard]] bool waitFor(short events, Duration timeout) const noexcept;

 private:
  int number_ = -1;
};

/// A non-blocking socket with TCP_NODELAY. Every wait has a timeout.
///
/// Threading: one reader and one writer; shutDown() from any thread.
class Socket : public Descriptor {
 public:
  /// Only a failing test waits this long.
  static constexpr Duration kDefaultTimeout = std::chrono::seconds(30);

  enum class End : std::uint8_t { Frame, Closed, TimedOut };
  struct Received {
    End end = End::TimedOut;
    Buffer frame = {};  ///< without its length
  };

  using Descriptor::Descriptor;

  /// Listens on 127.0.0.1:`port` (0 picks one). Throws std::system_error.
  [[nodiscard]] static Socket listen(std::uint16_t port = 0);
  /// Waits until it is connected. Throws std::runtime_error if it cannot connect.
  [[nodiscard]] static Socket connect(std::uint16_t port, const std::string& host = "127.0.0.1");
  /// Does not wait; see connectError(). Returns a closed socket if connecting fails immediately.
  [[nodiscard]] static Socket startConnecting(std::uint16_t port, const std::string& host = "127.0.0.1");

  /// Returns the local port.
  [[nodiscard]] std::uint16_t port() const;
  /// Returns the error of a connection attempt, or 0 if it succeeded.
  [[nodiscard]] int connectError() const noexcept;
  /// Returns nullopt after `timeout` or shutDown().
  [[nodiscard]] std::optional<Socket> accept(Duration timeout = kDefaultTimeout) const;

  /// Sends all the bytes. Returns false if the peer is gone or has stopped reading.
  bool send(BytesView bytes) const;
  bool send(std::string_view text) const { return send(asBytes(text)); }
  bool sendChain(const BufferChain& chain) const;
  /// Sends each byte in a separate TCP segment.
  bool sendByteByByte(BytesView bytes) const;

  /// Returns the next bytes, "" after an orderly close, or nullopt after a reset. Throws std::runtime_error if nothing
  /// arrives.
  [[nodiscard]] std::optional<std::string> read() const;
  /// Waits for the next frame, or for the peer to close or reset the connection. Keeps a partial frame for the next
  /// call, so a timeout of zero polls.
  [[nodiscard]] Received receive(Duration timeout = kDefaultTimeout);
  /// Returns true if nothing arrives within `time`.
  [[nodiscard]] bool isSilentFor(Duration time) const noexcept;

  /// Sends a FIN, but keeps reading.
  void halfClose() const noexcept;
  /// Ends both directions, and wakes the threads that wait on this socket.
  void shutDown() const noexcept;
  /// Closes with a reset instead of a FIN.
  void reset() noexcept;

 private:
  std::array<std::byte, 4> length_ = {};
  std::vector<std::byte> frame_;
  std::size_t received_ = 0;  ///< bytes of length_ and frame_ that have arrived
};

/// A port of 127.0.0.1 that refuses connections until a socket with SO_REUSEADDR listens on it. Linux does not hand it
/// out meanwhile. Other systems let nobody listen on a bound port, so there it is only known to have been free.
///
/// Threading: immutable.
class ReservedPort {
 public:
  /// 0 picks a port. Throws std::system_error.
  explicit ReservedPort(std::uint16_t port = 0);
  [[nodiscard]] std::uint16_t number() const noexcept { return number_; }

 private:
  Socket socket_;
  std::uint16_t number_;
};

/// Adds the length prefix to a frame.
[[nodiscard]] Buffer withLength(BytesView frame);

}  // namespace klamm::test
