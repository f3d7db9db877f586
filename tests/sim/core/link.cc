#include "sim/core/link.h"

#include <utility>

#include "sim/core/connection.h"
#include "sim/core/loop.h"

namespace klamm::sim {

/// Threading: only the simulation's thread.
class SimTransport final : public net::Transport {
 public:
  SimTransport(World& world, Network& network, net::Loop& loop) : world_(world), network_(network), loop_(loop) {}
  ~SimTransport() override {
    for (const auto& connection : connections_) {
      if (const auto left = connection.lock()) left->abandon();
    }
  }
  [[nodiscard]] net::Loop& loop() override { return loop_; }

  std::shared_ptr<net::Connection> connect(const net::Endpoint& to, const net::ConnectionOptions&, TimePoint deadline,
                                           std::shared_ptr<net::ConnectionHandler> handler) override {
    const Memory::Safe safe;
    Link& link = *network_.find(to);
    auto connection = std::make_shared<SimConnection>(world_, loop_, link, to, std::move(handler));
    std::erase_if(link.connections_, [](const auto& one) { return one.expired(); });
    link.connections_.push_back(connection);
    connections_.push_back(connection);
    connection->connect(deadline);
    return connection;
  }
  Result<std::unique_ptr<net::Listener>> listen(const net::Endpoint&, const net::ListenOptions&,
                                                net::AcceptHandler) override {
    return fail(ErrorCode::IoFailed, "a simulated client does not listen");
  }

 private:
  World& world_;
  Network& network_;
  net::Loop& loop_;
  std::vector<std::weak_ptr<SimConnection>> connections_;
};

// ---- links ----------------------------------------------------------------------------------------------------------

Duration Link::delay() {
  const auto range = static_cast<std::uint64_t>((maximum_ - minimum_).count()) + 1;
  return minimum_ + Duration(static_cast<std::int64_t>(world_.scenarioRandom().below(range)));
}

void Link::pass(TimePoint when, std::function<void()> arrive) {
  world_.at(when, [this, arrive = std::move(arrive)]() mutable {
    if (isCut_)
      held_.push_back(std::move(arrive));
    else
      arrive();
  });
}

void Link::setDelay(Duration minimum, Duration maximum) {
  logEvent(fmt::format("is {} ms away", std::chrono::duration_cast<Millis>(maximum).count()));
  minimum_ = minimum;
  maximum_ = maximum;
}

void Link::setBandwidth(std::size_t bytesPerSecond) {
  logEvent(bytesPerSecond == kUnlimited ? "is fast again" : fmt::format("carries {} bytes a second", bytesPerSecond));
  bandwidth_ = bytesPerSecond;
}

void Link::cut() {
  logEvent("cannot be reached");
  isCut_ = true;
}

void Link::heal() {
  if (isCut_) logEvent("can be reached again");
  isCut_ = false;
  for (const auto& arrive : std::exchange(held_, {})) arrive();
}

void Link::refuse() {
  refuses_ = true;
  resetAll("Connection reset by peer");
}

void Link::failHandshakes(ErrorCode code) {
  handshakeError_ = code;
  if (code == ErrorCode::None) return logEvent("accepts handshakes again");
  logEvent(fmt::format("fails handshakes with {}", errorName(code)));
  resetAll("Connection reset by peer");
}

void Link::resetAll(const std::string& why) {
  logEvent("resets its connections");
  for (const auto& one : std::exchange(connections_, {})) {
    if (const auto connection = one.lock()) connection->reset(why);
  }
}

void Link::forgetAll() {
  for (const auto& one : std::exchange(connections_, {})) {
    if (const auto connection = one.lock()) connection->forget();
  }
}

// ---- network --------------------------------------------------------------------------------------------------------

Link& Network::add(const net::Endpoint& at, Server& server) {
  const std::string name = at.toString();
  return *(links_[name] = std::make_unique<Link>(world_, name, server));
}

Link* Network::find(const net::Endpoint& at) {
  const auto found = links_.find(at.toString());
  return found == links_.end() ? nullptr : found->second.get();
}

std::unique_ptr<net::Loop> Network::makeLoop() { return std::make_unique<SimLoop>(world_); }

std::unique_ptr<net::Transport> Network::makeTransport(net::Loop& loop) {
  return std::make_unique<SimTransport>(world_, *this, loop);
}

}  // namespace klamm::sim
