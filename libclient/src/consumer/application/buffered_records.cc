#include "consumer/application/buffered_records.h"

#include <algorithm>
#include <utility>

namespace klamm::consumer {

bool isWorthTaking(const ConsumerShared& shared, const FetchSettings& settings, std::size_t count) {
  std::size_t records = 0;
  std::size_t bytes = 0;
  for (const FetchBuffer::Queue& queue : shared.fetched) {
    for (const auto& entry : queue) {
      const FetchedSource& source = entry->source();
      const PartitionState* state = shared.subscriptions.partitions().find(source.partition, source.incarnation);
      if (state == nullptr) continue;           // a seek or a revocation has made it stale
      if (entry->isBrokerError()) return true;  // a poll handles that even for a paused partition
      if (state->paused) continue;
      if (!entry->isIntact() || entry->stopsAtError() || entry->wasRewound()) return true;

      // These are the limits at which the Fetcher waits for the application.
      records += entry->maxRecordsLeft();
      bytes += entry->sizeInBytes();
      if (std::cmp_greater(state->bufferedBytes, std::max(state->grownLimit, settings.partitionMaxBytes))) return true;
      if (records >= count || std::cmp_greater_equal(bytes, settings.maxBytes)) return true;
    }
  }
  return false;
}

}  // namespace klamm::consumer
