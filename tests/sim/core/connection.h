#pragma once
// Both ends of a connection to a scripted server.

#include <deque>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "sim/core/link.h"
#include "sim/core/pipe.h"
#include "support/fakes/memory_connection.h"

namespace klamm::sim {

/// The client holds this object as its connection. The server's reference also keeps it alive.
///
///     Connecting --onOpen--> Open --close(), reset, the server's end--> Closed (onClosed, once, on the client's loop)
///
/// The kernel accepts a frame while the server has less than send.buffer.bytes to read, or always if that is not set.
/// Other frames wait in the client's process, and are lost if it closes the connection. On a long link, two Pipes carry
/// the frames instead.
///
/// Threading: only the simulation's thread.
class LinkConnection final : public test::MemoryConnection, public ServerEnd {
 public:
  LinkConnection(net::Loop& loop, Link& link, net::Endpoint to, int sendBuffer)
      : MemoryConnection(loop, std::move(to), link.scheduler_.now()),
        scheduler_(link.scheduler_),
        link_(link),
        sendBuffer_(sendBuffer < 0 ? Link::kUnlimited : static_cast<std::size_t>(sendBuffer)) {}

  void connect(TimePoint deadline);
  /// Drops all further frames in both directions. Unless it `staysSilent`, the next request gets a reset.
  void forget(bool staysSilent) noexcept {
    isForgotten_ = true;
    staysSilent_ = staysSilent;
  }
  void close(Error reason) override;
  [[nodiscard]] std::size_t queuedBytes() const override;
  [[nodiscard]] TimePoint lastWritten() const override { return lastWritten_; }
  [[nodiscard]] Duration roundTrip() const override { return open_ ? link_.distance_.roundTrip : Duration::zero(); }
  /// Returns true while it counts for the link's limit.
  [[nodiscard]] bool isAdmitted() const noexcept { return isAdmitted_ && !isClosed(); }

  // The server's end.
  void respond(const BufferChain& frame) override;
  void markRead(const Buffer& frame) override;
  void markHandled() override;
  void reset(const std::string& why) override;
  [[nodiscard]] bool isOpen() const override { return open_ && !isClosed() && !isForgotten_; }

 private:
  [[nodiscard]] std::shared_ptr<LinkConnection> self() {
    return std::static_pointer_cast<LinkConnection>(shared_from_this());
  }
  void carry(BufferChain frame) override;
  /// Passes queued frames to the kernel while it has room.
  void write();
  void post(net::Task task) override;
  void makePipes();
  void onBytesTaken();
  void accept();
  void opened();
  void refused(ErrorCode code, const std::string& why);
  /// Returns an arrival time that keeps frames in order.
  [[nodiscard]] TimePoint arrival(TimePoint& last);
  /// Sends as much of `unsent_` as the link carries in one step, and schedules the next step.
  void transmit();
  void deliver(Buffer frame);
  void reachServer(const Buffer& frame);
  void rejectAsExcess();
  void begun(const Buffer& frame, std::size_t bytes);
  void arrived(const Buffer& frame);

  Scheduler& scheduler_;
  Link& link_;
  const std::size_t sendBuffer_;
  std::deque<Buffer> queued_;    ///< requests that wait for the kernel
  std::size_t unreadBytes_ = 0;  ///< accepted by the kernel, and not yet read by the server
  std::deque<Buffer> unsent_;    ///< requests that wait for bandwidth
  std::size_t transmitted_ = 0;  ///< bytes of the first of them
  TimePoint lastToServer_ = {};
  TimePoint lastToClient_ = {};
  TimePoint lastWritten_ = {};
  std::optional<Pipe> requests_;  ///< only on a long link
  std::optional<Pipe> responses_;
  std::size_t unhandled_ = 0;  ///< requests that have reached the server
  bool hasBacklog_ = false;    ///< requests_ has queued bytes, so the client awaits onDrained()
  bool isAdmitted_ = false;
  bool open_ = false;
  bool isForgotten_ = false;
  bool staysSilent_ = false;
  bool isReset_ = false;
};

}  // namespace klamm::sim
