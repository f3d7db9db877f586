#pragma once
// Checks the clients' memory limits through their public API.

#include <set>

#include "sim/clients/workload/context.h"

namespace klamm::sim {

inline constexpr std::size_t kDefaultFetchMaxBytes = 52'428'800;

/// Checks that the records that a producer holds fit into buffer.memory. Threading: only the simulation's thread.
class SendBudget {
 public:
  SendBudget(Context& context, const App& app);
  /// Called when send() returns before the record has a result. One that may still wait for room is not counted.
  void hold(SentRecord& sent, bool mayLackRoom);
  void release(const SentRecord& sent) noexcept;

 private:
  Context& context_;
  const App& app_;
  const std::size_t limit_;
  std::set<const SentRecord*> counted_;
  std::shared_ptr<std::size_t> held_ = std::make_shared<std::size_t>(0);  ///< bytes
};

/// Checks that a batch exceeds batch.size only if the writer lets its batches grow.
void checkBatchSize(Context& context, const App& writer, BytesView batch);

/// Checks how far a reader fetches ahead of what its application has consumed.
void checkFetchBudget(Context& context, const App& reader, const FetchSession& session);

}  // namespace klamm::sim
