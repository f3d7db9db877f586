#pragma once
// Lets requests wait for the failover of a broker that seems to have died.

#include <cstdint>
#include <map>
#include <memory>
#include <vector>

#include "base/inline_function.h"
#include "image/cluster_image.h"
#include "work/timer.h"

namespace klamm::broker {

/// A client asks for metadata as soon as it loses its leader, which is before the controller has elected another.
/// librdkafka then sleeps for a second or two. A response that waits for the election saves that time.
///
/// A live broker is suspected from the moment that a connection to it fails until it is fenced, for kLongest at most.
/// Further failures do not renew the suspicion, so a broker that is merely unreachable from here delays requests once.
///
/// Threading: the loop.
class FailoverWait {
 public:
  static constexpr Millis kLongest{300};
  /// A failure after this much time without one raises a new suspicion.
  static constexpr Millis kQuiet{60'000};
  using Done = InlineFunction<void(), 64>;

  /// `image` always points to the image that handlers read.
  FailoverWait(net::Loop& loop, const std::shared_ptr<const image::ClusterImage>& image)
      : loop_(loop), image_(image), timer_(loop, [this] { update(); }) {}

  void onConnectionLost(std::int32_t broker);
  /// Ends the suspicions that are resolved or have expired. Call it when the image has changed.
  void update();

  [[nodiscard]] bool suspects(std::int32_t broker) const { return suspicions_.contains(broker); }
  /// Calls `done` when the suspicion ends. Requires suspects(). Destruction drops `done` without calling it.
  void await(std::int32_t broker, Done done) { suspicions_.at(broker).waiters.push_back(std::move(done)); }

 private:
  struct Failure {
    std::int64_t epoch = -1;
    TimePoint at = {};
  };
  struct Suspicion {
    Failure first = {};
    std::vector<Done> waiters = {};
  };

  net::Loop& loop_;
  const std::shared_ptr<const image::ClusterImage>& image_;
  std::map<std::int32_t, Failure> lastFailures_;
  std::map<std::int32_t, Suspicion> suspicions_;
  Timer timer_;
};

}  // namespace klamm::broker
