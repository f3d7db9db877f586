#pragma once
// The faults that a proxy applies to its traffic.

#include <cstdint>
#include <string>

#include "base/clock.h"

namespace klamm::test {

/// The default passes bytes unchanged. Fractions are between 0 and 1, and the proxy's seed decides which connections
/// and frames they hit. Threading: value type.
struct FaultProfile {
  Millis delay{0};                  ///< added to every byte; order is preserved
  Millis jitter{0};                 ///< maximum extra delay
  std::int64_t bytesPerSecond = 0;  ///< per connection and direction; 0 means no limit
  double sliced = 0;                ///< fraction of connections whose bytes come in tiny pieces, see FaultyPipe
  double cut = 0;                   ///< fraction of frames interrupted by an orderly close (FIN)
  double reset = 0;                 ///< fraction of frames interrupted by a reset (RST)
  double blackHole = 0;             ///< fraction of frames interrupted by silence; the connection stays open

  /// Returns the non-zero fields, e.g. "delay=5 jitter=20 cut=0.01", or "clean".
  [[nodiscard]] std::string toString() const;
};

}  // namespace klamm::test
