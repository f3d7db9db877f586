#pragma once
// Tracks which nodes respond, and which of them has the newest metadata.

#include <klamm/admin.h>

#include <future>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "base/clock.h"
#include "base/result.h"
#include "inspect/snapshot.h"

namespace klamm::tools::inspect {

/// How long to wait for a node whose previous probe failed.
inline constexpr Millis kWaitAfterFailure{30};

template <class T>
bool hasResult(const std::future<T>& future) {
  return future.valid() && future.wait_for(Millis(0)) == std::future_status::ready;
}

/// Waits for a future and passes its value to `use`. Returns the error instead of throwing it.
template <class Future, class Use>
Status whenDone(Future&& future, Use use) {
  try {
    use(future.get());
    return {};
  } catch (const KafkaException& failure) {
    return fail(failure.error());
  }
}

/// Returns an error's cause without the name of its code.
[[nodiscard]] std::string causeText(const Error& error);

/// Returns the limit for a first connection with its login, and for the largest requests.
[[nodiscard]] Millis longTimeout(Millis timeout) noexcept;

/// Probes every node at once. A probe may outlast a snapshot, so a silent node delays only the first one.
/// Threading: one thread.
class NodeMonitor {
 public:
  NodeMonitor(Admin& admin, std::vector<std::string> bootstrap, Millis timeout);

  /// Probes the nodes and chooses the source of metadata. Returns why there is none, or an empty string.
  [[nodiscard]] std::string refresh();
  /// Asks for the quorum's leader. Returns a warning if it is unknown.
  [[nodiscard]] std::string refreshQuorum();
  /// Sets the cluster id, controller and nodes of a snapshot that has its topics.
  void describe(Snapshot& snapshot);

  /// Returns the address to read metadata from.
  [[nodiscard]] const std::string& source() const noexcept { return source_; }
  /// Returns a node's address, or an empty string if it does not respond.
  [[nodiscard]] std::string addressOf(std::int32_t node) const;
  /// Returns the brokers that are not fenced, those with the newest metadata first.
  [[nodiscard]] std::vector<std::int32_t> activeBrokers() const;
  /// Avoids an address until its next successful probe, if the error means that it did not respond.
  void report(const std::string& address, const Error& error);
  /// Returns how long to wait for a response on a connection, which may have to be set up first.
  [[nodiscard]] Duration responseTimeout(std::optional<TimePoint> respondedAt) const;

 private:
  struct Endpoint {
    std::future<ClusterDescription> clusterProbe = {};
    std::future<FeatureMetadata> featuresProbe = {};
    std::future<QuorumInfo> quorumProbe = {};
    TimePoint probedAt = {};
    std::optional<TimePoint> respondedAt = {};
    Error error = {};
    ClusterDescription cluster = {};
    std::int64_t metadataOffset = -1;

    [[nodiscard]] bool responds() const { return respondedAt && !error; }
    /// Takes the probe's result. Returns false if it is still pending.
    bool collect();
  };
  struct Broker {
    std::string address = {};
    std::optional<std::string> rack = {};
    bool isActive = false;
    bool isListed = false;
  };

  void probe(const std::string& address);
  void awaitBrokers();
  bool bootstrap();
  bool chooseSource();
  bool updateBrokers();
  bool collectQuorum();
  [[nodiscard]] std::string failure() const;

  Admin& admin_;
  std::vector<std::string> bootstrap_;
  Millis timeout_;
  Duration setupTime_ = {};  ///< how long the first connection took
  std::map<std::string, Endpoint> endpoints_;
  std::map<std::int32_t, Broker> brokers_;
  std::string source_;
  std::string clusterId_;
  QuorumInfo quorum_;  ///< the newest that any node has reported
  Error quorumError_;
  std::optional<TimePoint> quorumRespondedAt_;
};

}  // namespace klamm::tools::inspect
