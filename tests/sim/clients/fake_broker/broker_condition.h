#pragma once
// The faults that a broker currently injects.

#include <cstdint>

#include "base/clock.h"

namespace klamm::sim {

/// A "OnceIn" value of N affects one response in N; 0 means never. Threading: value type.
struct BrokerCondition {
  std::uint32_t lateOnceIn = 0;
  Duration lateBy = {};
  std::uint32_t silentOnceIn = 0;     ///< the connection stops responding
  std::uint32_t duplicateOnceIn = 0;  ///< the response is sent twice
  std::uint32_t resetOnceIn = 0;      ///< the connection is reset instead
  std::uint32_t errorOnceIn = 0;      ///< a transient Kafka error
  std::uint32_t throttleOnceIn = 0;
  Millis throttleFor{0};
  bool missesUpdates = false;  ///< it keeps its metadata, as if it were cut off from the controller
};

}  // namespace klamm::sim
