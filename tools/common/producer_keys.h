#pragma once
// librdkafka's keys in the tools whose only client is a producer.

#include "client/config/librdkafka_keys.h"
#include "common/client_config.h"

namespace klamm::tools {

/// Renames librdkafka's producer keys, so that they override the tool's defaults. Throws if two keys conflict.
inline void renameProducerKeys(PropertyMap& properties) {
  if (const Status renamed = client::renameLibrdkafkaKeys(properties, ClientKind::Producer); !renamed)
    throwError(renamed.error());
}

}  // namespace klamm::tools
