#pragma once
// The path from a real client to a scripted server, with delays, cuts and resets.

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "base/buffer.h"
#include "base/random.h"
#include "net/transport.h"
#include "sim/core/scheduler.h"

namespace klamm::sim {

/// The server's end of a connection. Threading: only the simulation's thread.
class ServerEnd {
 public:
  virtual ~ServerEnd() = default;
  /// Sends a frame, which must include its length prefix.
  virtual void respond(const BufferChain& frame) = 0;
  /// Reports that the server has read a frame, which makes room in the client's send buffer.
  virtual void markRead(const Buffer& frame) = 0;
  virtual void reset(const std::string& why) = 0;
  [[nodiscard]] virtual bool isOpen() const = 0;
};

class Server {
 public:
  virtual ~Server() = default;
  /// Receives a frame without its length prefix.
  virtual void onFrame(const std::shared_ptr<ServerEnd>& from, Buffer frame) = 0;
  /// Called when a client's kernel accepts a frame. It may never arrive.
  virtual void onWritten(const Buffer& frame) = 0;
};

/// The network path to one server, and its faults. Threading: only the simulation's thread.
class Link {
 public:
  Link(Scheduler& scheduler, Random& random, std::string name, Server& server)
      : scheduler_(scheduler), random_(random), name_(std::move(name)), server_(server) {}

  static constexpr std::chrono::microseconds kMin{50};
  static constexpr std::chrono::microseconds kMax{500};
  /// Sets the range of the per-frame delay.
  void setDelay(Duration minimum, Duration maximum);
  /// Limits how fast each connection carries requests, including those that are on their way. A closed connection still
  /// delivers what it has accepted.
  void setBandwidth(std::size_t bytesPerSecond);
  static constexpr std::size_t kUnlimited = SIZE_MAX;
  /// Makes the server close a connection at a larger request, like socket.request.max.bytes.
  void setMaxRequest(std::size_t bytes) noexcept { maxRequest_ = bytes; }
  /// Blocks both directions. As with TCP, the data is delivered after heal().
  void cut();
  void heal();
  /// Simulates a process exit: resets all connections and refuses new ones until listen().
  void refuse();
  void listen() noexcept { refuses_ = false; }
  /// Resets all connections, and ends new ones with `code` before they open, until it is called with None.
  void failHandshakes(ErrorCode code);
  void resetAll(const std::string& why);
  /// Silently drops all current connections, as after a power loss. With `staysSilent`, a NAT has forgotten them, and
  /// not even a later request gets a reset.
  void forgetAll(bool staysSilent = false);

  void logEvent(const std::string& what) { scheduler_.trace().logEvent("{} {}", name_, what); }

 private:
  friend class LinkConnection;
  [[nodiscard]] Duration delay();
  /// Runs `arrive` once the link can deliver it.
  void pass(TimePoint when, std::function<void()> arrive);

  Scheduler& scheduler_;
  Random& random_;
  const std::string name_;
  Server& server_;
  Duration minimum_ = kMin;
  Duration maximum_ = kMax;
  std::size_t bandwidth_ = kUnlimited;
  std::size_t maxRequest_ = kUnlimited;
  bool isCut_ = false;
  bool refuses_ = false;
  ErrorCode handshakeError_ = ErrorCode::None;
  std::vector<std::function<void()>> held_;
  std::vector<std::weak_ptr<class LinkConnection>> connections_;
};

}  // namespace klamm::sim
