#pragma once
// Fetch: long polls for records below the high watermark.

#include <memory>
#include <optional>
#include <vector>

#include "protocol/01_fetch.h"
#include "sim/clients/fake_broker/fetch_sessions.h"
#include "sim/clients/fake_broker/request.h"

namespace klamm::sim {

class Broker;

/// Owns a broker's fetch sessions and delayed fetches. Threading: only the simulation's thread.
class FetchHandler {
 public:
  FetchHandler(Broker& broker, int brokerId) : broker_(broker), sessions_(brokerId) {}

  void handle(const RequestPtr& request);
  /// Retries delayed fetches. If `index` is set, retries only those that read that partition.
  void retryFetches(std::optional<std::int32_t> index = {});
  /// Drops the sessions and the delayed fetches, without responding.
  void clear() {
    fetches_.clear();
    sessions_.clear();
  }

 private:
  struct DelayedFetch;

  [[nodiscard]] bool tryFetch(DelayedFetch& fetch, bool isLast);
  [[nodiscard]] protocol::FetchResponse::PartitionData readPartition(const FetchSession::Partition& partition,
                                                                     const DelayedFetch& fetch, std::size_t taken);
  void addPartition(protocol::FetchResponse& response, const FetchSession::Partition& partition,
                    protocol::FetchResponse::PartitionData data, std::int16_t version) const;

  Broker& broker_;
  std::vector<std::shared_ptr<DelayedFetch>> fetches_;
  FetchSessions sessions_;
};

}  // namespace klamm::sim
