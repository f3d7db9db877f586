#pragma once
// A port for a node that stops and starts again.

#include <cstdint>
#include <memory>

#include "base/result.h"

namespace klamm::net {

/// While it exists, the system does not give the port to a socket that asks for any free one. A listener that names the
/// port still gets it. Without a listener, connections are refused. Threading: one thread.
class HeldPort {
 public:
  /// Picks a port that is free on all addresses.
  [[nodiscard]] static Result<std::unique_ptr<HeldPort>> open();
  ~HeldPort();
  HeldPort(const HeldPort&) = delete;
  HeldPort& operator=(const HeldPort&) = delete;

  [[nodiscard]] std::uint16_t number() const;

 private:
  explicit HeldPort(int socket) noexcept : socket_(socket) {}

  const int socket_;  ///< bound, but never listening
};

}  // namespace klamm::net
