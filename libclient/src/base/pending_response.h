#pragma once
// Tracks whether a response can still arrive.

#include <memory>

namespace klamm {

/// Replaces a "request in flight" flag. The request's callback holds a ticket, and the request stops being pending when
/// the callback is destroyed, whether or not it ran. Unlike a flag, it cannot get stuck after an exception.
///
///     const auto ticket = pending.begin();
///     network.send(request, [this, ticket](auto response) { if (pending.end(ticket)) onResponse(response); });
///
/// Threading: not synchronized, but any thread may drop a ticket.
class PendingResponse {
 public:
  using Ticket = std::shared_ptr<const void>;

  [[nodiscard]] Ticket begin() {
    const Ticket ticket = std::make_shared<char>();
    begin(ticket);
    return ticket;
  }
  /// Uses an object that the callback already holds as the ticket.
  void begin(const Ticket& ticket) noexcept { ticket_ = ticket; }
  [[nodiscard]] bool isOpen() const noexcept { return !ticket_.expired(); }
  /// Ends the wait. Returns false if the ticket is stale.
  [[nodiscard]] bool end(const Ticket& ticket) noexcept {
    if (ticket == nullptr || ticket_.lock() != ticket) return false;
    end();
    return true;
  }
  void end() noexcept { ticket_.reset(); }

 private:
  std::weak_ptr<const void> ticket_;
};

}  // namespace klamm
