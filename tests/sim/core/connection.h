#pragma once
// Both ends of one simulated connection.

#include <deque>
#include <memory>
#include <string>

#include "sim/core/link.h"

namespace klamm::sim {

/// The client holds this object as its connection. The server's reference also keeps it alive.
///
///     Connecting --onOpen--> Open --close(), reset, the server's end--> Closed (onClosed, once, on the client's loop)
///
/// Threading: only the simulation's thread.
class SimConnection final : public net::Connection,
                            public ServerEnd,
                            public std::enable_shared_from_this<SimConnection> {
 public:
  SimConnection(World& world, net::Loop& loop, Link& link, net::Endpoint to,
                std::shared_ptr<net::ConnectionHandler> handler);

  void connect(TimePoint deadline);
  /// Drops all further frames in both directions.
  void forget() noexcept { isForgotten_ = true; }
  /// Called when the loop will never run again.
  void abandon() noexcept { handler_.reset(); }

  // The client's end.
  Status send(Parts frame) override;
  void close(Error reason) override;
  void closeWhenSent(Error reason, TimePoint) override { close(std::move(reason)); }
  void pauseReading() override {}
  void resumeReading() override {}
  void setMaxFrame(std::size_t) override {}
  [[nodiscard]] std::size_t queuedBytes() const override { return 0; }
  [[nodiscard]] bool isClosed() const override { return closed_; }
  [[nodiscard]] TimePoint lastActive() const override { return lastActive_; }
  [[nodiscard]] const net::Endpoint& remote() const override { return to_; }
  [[nodiscard]] const net::Endpoint& local() const override { return to_; }

  // The server's end.
  void respond(const Parts& frame) override;
  void reset(const std::string& why) override;
  [[nodiscard]] bool isOpen() const override { return open_ && !closed_ && !isForgotten_; }

 private:
  void post(net::Task task);
  void opened();
  void refused(ErrorCode code, const std::string& why);
  void finish(const Error& reason);
  /// Returns an arrival time that keeps frames in order.
  [[nodiscard]] TimePoint arrival(TimePoint& last);
  /// Sends as much of `unsent_` as the link carries in one step, and schedules the next step.
  void transmit();
  void deliver(Buffer frame);
  void begun(const Buffer& frame, std::size_t bytes);
  void arrived(const Buffer& frame);

  World& world_;
  net::Loop& loop_;
  Link& link_;
  const net::Endpoint to_;
  std::shared_ptr<net::ConnectionHandler> handler_;
  std::deque<Buffer> unsent_;    ///< requests that wait for bandwidth
  std::size_t transmitted_ = 0;  ///< bytes of the first of them
  TimePoint lastToServer_ = {};
  TimePoint lastToClient_ = {};
  TimePoint lastActive_;
  bool open_ = false;
  bool closed_ = false;
  bool isForgotten_ = false;
  bool isReset_ = false;
};

}  // namespace klamm::sim
