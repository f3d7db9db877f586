#pragma once
// What the active controller knows about the brokers' processes, apart from the metadata. Pure: no clock or I/O.

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "base/clock.h"
#include "image/cluster_image.h"

namespace klamm::broker::controller {

/// A session belongs to one broker epoch. It ends when the broker falls silent or its process is known to be gone. The
/// broker is then due for fencing, again and again, until the metadata shows it fenced or a heartbeat revives it.
///
/// Threading: one thread.
class BrokerSessions {
 public:
  struct Fencing {
    std::int32_t broker = -1;
    std::int64_t epoch = -1;
    std::string reason = {};
    bool isRetry = false;
  };

  explicit BrokerSessions(Duration timeout) noexcept : timeout_(timeout) {}

  /// Records a sign of life. The session of a broker in the controller's own process (`isLocal`) never expires.
  void renew(const image::BrokerImage& broker, bool isLocal, TimePoint now);
  /// Ends the session early, because the broker's process is gone.
  void end(const image::BrokerImage& broker, std::string reason, TimePoint now);
  /// Returns the brokers to fence now. Forgets the ended sessions that need no fencing according to `image`.
  [[nodiscard]] std::vector<Fencing> takeDue(const image::ClusterImage& image, TimePoint now);
  [[nodiscard]] std::optional<TimePoint> nextDeadline() const;
  void clear() noexcept { sessions_.clear(); }

  /// Returns whether a fenced broker is still in contact, so that no other process may take its id. A process with the
  /// same address is most likely its restart, and waits only briefly.
  [[nodiscard]] bool holdsId(const image::BrokerImage& broker, bool hasSameAddress, TimePoint now) const;

  /// Records how far the broker has applied the metadata.
  void noteProgress(const image::BrokerImage& broker, std::int64_t metadataOffset);
  /// Notes that the broker is stopping, and that the metadata up to `offset` names its successors.
  void beginHandover(const image::BrokerImage& broker, std::int64_t offset);
  /// Returns true once every live broker has applied the metadata that names this broker's successors.
  [[nodiscard]] bool isHandoverKnown(const image::BrokerImage& broker, const image::ClusterImage& image) const;

 private:
  struct Session {
    std::int64_t epoch = -1;
    TimePoint lastContact = {};
    TimePoint deadline = {};  ///< when it expires or, once it has ended, when fencing is due
    std::string whyEnded = {};
    bool hasBeenDue = false;
    std::int64_t metadataOffset = -1;
    std::optional<std::int64_t> handoverOffset = {};
  };

  /// Returns the session of the broker's current epoch, and starts it if necessary.
  [[nodiscard]] Session& sessionOf(const image::BrokerImage& broker);
  [[nodiscard]] const Session* find(const image::BrokerImage& broker) const;

  Duration timeout_;
  std::map<std::int32_t, Session> sessions_;
};

}  // namespace klamm::broker::controller
