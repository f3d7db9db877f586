#pragma once
// The path from a real client to a scripted server, with delays, limits, cuts and resets.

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
  /// Reports that the server has finished a request. On a long link, it takes no bytes of the next one until then.
  virtual void markHandled() = 0;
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

class Link;

/// Sees the frames of a long link as its clients do, without their length prefixes.
class LinkObserver {
 public:
  virtual ~LinkObserver() = default;
  virtual void onRequest(const Link& link, const std::shared_ptr<ServerEnd>& connection, const Buffer& frame) = 0;
  /// Called whenever more of the response has arrived. `frame` is always the whole response.
  virtual void onResponse(const ServerEnd& connection, const Buffer& frame, bool isComplete) = 0;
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

  /// On a long link, a connection carries one window in each round trip; see Pipe.
  struct Distance {
    Duration roundTrip = {};                   ///< on top of the per-frame delay
    std::size_t window = 0;                    ///< of each connection, in each direction
    std::size_t sharedBandwidth = kUnlimited;  ///< bytes per second for all connections, in each direction
    [[nodiscard]] bool isLong() const noexcept { return window > 0; }
  };
  /// Call it before the first connection. setBandwidth() does not apply to a long link.
  void setDistance(const Distance& distance) noexcept { distance_ = distance; }
  void observe(LinkObserver& observer) noexcept { observer_ = &observer; }

  /// What happens to a connection above the limit. All but the first let it open.
  enum class Excess : std::uint8_t { IsRefused, IsReset, FailsLogin, Hangs };
  /// Limits the connections of all clients together, like max.connections.per.ip. Those that are open stay.
  void limitConnections(std::size_t count, Excess excess = Excess::IsRefused);
  /// Returns the number of open connections that were within the limit.
  [[nodiscard]] std::size_t connections() const;
  /// Returns how often clients have tried to connect.
  [[nodiscard]] std::size_t attempts() const noexcept { return attempts_; }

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
  friend class Pipe;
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
  Distance distance_;
  TimePoint requestsSentAt_ = {};  ///< when the shared bandwidth is free again
  TimePoint responsesSentAt_ = {};
  LinkObserver* observer_ = nullptr;
  std::size_t maxConnections_ = kUnlimited;
  Excess excess_ = Excess::IsRefused;
  std::size_t attempts_ = 0;
  bool isCut_ = false;
  bool refuses_ = false;
  ErrorCode handshakeError_ = ErrorCode::None;
  std::vector<std::function<void()>> held_;
  std::vector<std::weak_ptr<class LinkConnection>> connections_;
};

}  // namespace klamm::sim
