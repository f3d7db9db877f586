#pragma once
// Decides how many connections carry records to or from one broker.

#include <cstddef>
#include <cstdint>
#include <functional>
#include <vector>

#include "base/clock.h"
#include "client/network/network_client.h"

namespace klamm::client {

/// A partition's place among the lanes of its broker. Threading: value type.
struct LanePlace {
  std::uint32_t layout = 0;  ///< in which it was chosen
  std::uint32_t lane = 0;
};

/// An extra connection to open or to close. Threading: value type.
struct LaneChange {
  NodeId node = 0;
  std::size_t lane = 0;
  bool opens = false;
};

/// Opens or closes the connection. `onAttemptEnded` is called once for a connection that opens, on the I/O thread.
void perform(const LaneChange& change, NetworkClient& network, Duration timeout,
             std::function<void(const Error&)> onAttemptEnded);

/// A connection carries one TCP window in each round trip, and Apache Kafka's default window is about 100 KiB. So a
/// client that a long link holds back spreads a broker's partitions over several connections, its *lanes*. Lane 0 is
/// the usual connection.
///
///     1 lane --limited--> opening --> trial with 4 --helped, still limited--> opening --> trial with 16 ...
///       ^                    |            |                                      |            |
///       +--- pause <--- refused, or did not help          back to 4, and pause <-+------------+
///
/// A step stays only while the rate is about that of the step before it or higher, so the lanes close when the load
/// ends. With a backlog, it must be higher. The owner must not use another lane for a partition until its requests on
/// the former one are answered.
///
/// Threading: not synchronized.
class Lanes {
 public:
  /// The records of one request or response.
  struct Transfer {
    std::size_t lane = 0;
    std::size_t bytes = 0;
    TimePoint began = {};  ///< when it was sent, or when the lane's previous response ended if that was later
    TimePoint ended = {};
    Duration silence = {};     ///< for how long no bytes had moved when the response began
    Duration roundTrip = {};   ///< ConnectionStatus::roundTrip
    std::size_t backlogs = 0;  ///< the broker's partitions whose records wait for the link
  };

  Lanes(NodeId node, std::size_t maxCount) : node_(node), maxCount_(maxCount) {}

  /// Returns false if one connection can carry all that a client can handle at this round trip.
  [[nodiscard]] static bool isLong(Duration roundTrip) noexcept;
  /// Returns false if a transfer of this size need not be reported, which spares a light client the work.
  [[nodiscard]] bool watches(std::size_t bytes) const noexcept;
  /// Returns true while review() and takeChanges() may have work.
  [[nodiscard]] bool hasExtra() const noexcept { return wanted_ > 1 || open_ > 1; }
  /// Returns the number of lanes that partitions may use.
  [[nodiscard]] std::size_t count() const noexcept { return count_; }
  /// Changes whenever count() does.
  [[nodiscard]] std::uint32_t layout() const noexcept { return layout_; }

  /// Returns the lane that a partition should use. The partitions with a backlog are spread evenly.
  [[nodiscard]] std::size_t laneOf(LanePlace& place, bool hasBacklog) noexcept;

  void onTransfer(const Transfer& transfer);
  void onThrottled(TimePoint now) noexcept;
  /// Records the end of an attempt that takeChanges() has asked for.
  void onAttemptEnded(bool isOpen, TimePoint now);
  /// Records that a lane's connection was lost.
  void onLost(std::size_t lane, TimePoint now);
  /// Takes back the steps that the load no longer needs. Returns when to call it again.
  [[nodiscard]] TimePoint review(TimePoint now);

  /// Adds the connections to open or to close now. `isBusy(lane)` returns true while a lane has a request in flight.
  template <class IsBusy>
  void takeChanges(std::vector<LaneChange>& changes, const IsBusy& isBusy) {
    if (open_ == wanted_) return;
    changes.reserve(changes.size() + maxCount_);
    for (; open_ < wanted_; ++open_, ++attempts_) changes.push_back({.node = node_, .lane = open_, .opens = true});
    // An attempt that is under way could open its connection after the close.
    for (; open_ > wanted_ && attempts_ == 0 && !isBusy(open_ - 1); --open_)
      changes.push_back({.node = node_, .lane = open_ - 1, .opens = false});
  }

 private:
  /// A number of lanes that the client has left for more, and the bytes per second that they carried.
  struct Step {
    std::size_t count = 0;
    double rate = 0;
  };
  /// Measures one lane in consecutive periods, each of which ends with a response.
  struct Meter {
    std::size_t partitions = 0;
    int periods = 0;
    int limitedPeriods = 0;  ///< the last ones, in which the link was busy all the time
    double rate = 0;         ///< in the last period
    TimePoint since = TimePoint::max();
    std::size_t bytes = 0;
    Duration busy = {};

    /// Returns true if the transfer has ended a period.
    bool add(const Transfer& transfer) noexcept;
  };

  void judge(TimePoint now);
  void endTrial(double rate, TimePoint now);
  void failStep(TimePoint now);
  void stepBack(TimePoint now);
  void startLayout(std::size_t count, TimePoint now);
  void pauseAfterFailure(TimePoint now) noexcept;
  [[nodiscard]] Duration reviewInterval() const noexcept;

  NodeId node_;
  std::size_t maxCount_;
  std::size_t count_ = 1;
  std::size_t wanted_ = 1;    ///< above count_ while the lanes of a step are opening
  std::size_t open_ = 1;      ///< those that were asked to open, and not to close since
  std::size_t attempts_ = 0;  ///< that have not ended
  std::uint32_t layout_ = 0;
  std::vector<Step> steps_;
  std::vector<Meter> meters_ = std::vector<Meter>(1);
  bool isTrial_ = false;
  std::uint32_t failures_ = 0;  ///< since the last step that helped
  TimePoint pausedUntil_ = TimePoint::min();
  Duration roundTrip_ = {};
  std::size_t lastBacklogs_ = 0;
  std::size_t mostBacklogs_ = 0;  ///< since the last judgement
  TimePoint reviewedAt_ = {};
  std::size_t bytesSinceReview_ = 0;
};

}  // namespace klamm::client
