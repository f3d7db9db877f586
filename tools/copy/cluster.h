#pragma once
// The admin calls and reads of a copy, for the source's cluster and the target's.

#include <klamm/admin.h>

#include "common/client_config.h"
#include "copy/model.h"
#include "inspect/topic_reader.h"

namespace klamm::tools::copy {

/// Threading: value type.
struct FoundTopic {
  std::string id = {};  ///< the topic's id, or before Kafka 2.8 its cluster's id and its name
  std::int32_t partitions = 0;
  std::int16_t replicationFactor = 0;
};

/// Every call blocks, and throws if it fails. Threading: one thread.
class Cluster {
 public:
  /// Throws at once if the cluster refuses connections.
  Cluster(PropertyMap properties, std::string topic, Millis timeout);

  [[nodiscard]] const std::string& topic() const { return topic_; }
  [[nodiscard]] Millis timeout() const { return timeout_; }
  [[nodiscard]] Config config(ClientKind kind) const;
  [[nodiscard]] Admin& admin() { return admin_; }

  /// Returns nullopt if the topic does not exist.
  [[nodiscard]] std::optional<FoundTopic> findTopic();
  /// For a topic that has just been created.
  [[nodiscard]] FoundTopic awaitTopic();
  /// Returns ". Did you mean orders?", or an empty string.
  [[nodiscard]] const std::string& suggestion() const { return suggestion_; }
  [[nodiscard]] std::string topicIdentity(const std::string& topicId);
  /// Returns nullopt if the login may not describe them.
  [[nodiscard]] std::optional<std::vector<ConfigEntry>> describeSettings();
  [[nodiscard]] std::vector<ListedOffset> listOffsets(std::int32_t partitions, OffsetSpec spec);
  [[nodiscard]] Offsets offsets(std::int32_t partitions, OffsetSpec spec);
  /// Unlike the latest offsets, these include the records that still wait for the followers.
  [[nodiscard]] Offsets logEndOffsets();

  /// Reads the records from `from` up to `to`. Returns the plan, with the partitions that have failed.
  [[nodiscard]] inspect::ReadPlan read(inspect::TopicReader& reader, bool isReadCommitted, const Offsets& from,
                                       const Offsets& to, const OnRecord& onRecord) const;

 private:
  [[nodiscard]] FoundTopic foundTopic(const TopicDescription& found);

  PropertyMap properties_;
  std::string topic_;
  Millis timeout_;
  std::string suggestion_;
  Admin admin_;
};

}  // namespace klamm::tools::copy
