#pragma once
// Finds or creates the topic of `klamm send`, and checks that it fits records that bring a partition or a timestamp.

#include <klamm/admin.h>

#include "common/client_config.h"
#include "quick/topic_check.h"
#include "quick/topic_limits.h"

namespace klamm::tools {

/// What a line of `send --json` expects of its topic. Threading: value type.
struct RecordNeeds {
  bool keepsPartition = false;
  bool hasKey = false;
  std::int32_t partitionCount = -1;  ///< of the topic that it comes from, or -1
  std::int64_t timestamp = -1;
  bool mayExpire = false;
};

/// Every call but cancel() may block. Threading: one thread at a time, except for cancel().
class SendTopic {
 public:
  /// With `isJson`, only admit() creates a missing topic, because the records say what it must be like.
  SendTopic(PropertyMap properties, std::string name, Millis timeout, bool isJson);

  /// Does nothing the second time.
  void find();
  /// Throws std::invalid_argument if the topic would misplace the record, or delete it at once.
  void admit(const RecordNeeds& needs);
  void cancel();

 private:
  void createFor(const RecordNeeds& needs);
  void letBrokerCreate();
  void create(std::int32_t partitions);
  void checkAge(const RecordNeeds& needs);
  /// Returns nothing if the cluster does not tell them.
  [[nodiscard]] TopicSettings readSettings();

  const PropertyMap properties_;
  const std::string name_;
  const Millis timeout_;
  std::optional<Admin> admin_;  ///< only for JSON
  std::optional<TopicCheck> found_;
  Millis lookupTime_{0};
  bool isNew_ = false;  ///< it did not exist when the command began
  std::optional<TopicLimits> limits_;
};

}  // namespace klamm::tools
