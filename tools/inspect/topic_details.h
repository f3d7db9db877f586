#pragma once
// Adds each topic's size on disk and its schemas to snapshots.

#include <klamm/admin.h>

#include <future>
#include <map>
#include <optional>
#include <string>

#include "base/clock.h"
#include "inspect/snapshot.h"
#include "schemas/registry_options.h"

namespace klamm::tools::inspect {

/// Sizes and schemas are expensive to read. So they are read in the background, on separate connections and less often
/// than the rest of a snapshot. Threading: one thread.
class TopicDetails {
 public:
  /// For a view that refreshes. Slower results appear in a later snapshot.
  static constexpr Millis kBriefWait{100};

  /// `properties` are for an admin client, and may name a schema registry. `timeout` is the Inspector's.
  TopicDetails(PropertyMap properties, Millis timeout);
  ~TopicDetails();

  /// Starts the reads that are due, waits for them for up to `wait`, and adds the newest results and their warnings.
  void addTo(Snapshot& snapshot, Millis wait);

 private:
  struct DiskUsage {
    std::uint64_t bytes = 0;
    std::size_t replicas = 0;
  };
  struct BrokerDisk {
    std::shared_future<std::map<std::string, LogDirDescription>> read = {};
    TimePoint dueAt = {};
    std::map<std::string, DiskUsage> topics = {};
    Error error = {};
  };
  using Subjects = std::map<std::string, TopicSchema>;

  void connect(const Snapshot& snapshot);
  void startSchemas(const Snapshot& snapshot);
  void addSizes(Snapshot& snapshot);
  void addSchemas(Snapshot& snapshot);

  PropertyMap properties_;
  const Millis timeout_;
  std::optional<Admin> admin_;
  std::string connectedTo_;
  std::map<std::int32_t, BrokerDisk> disks_;  ///< of the brokers that are up
  schemas::Registry registry_;
  std::future<Subjects> schemasRead_;
  TimePoint schemasDueAt_ = {};
  Subjects subjects_;
  Error registryError_;
};

}  // namespace klamm::tools::inspect
