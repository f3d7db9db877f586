#include "sim/core/network.h"

#include <deque>
#include <string>

#include "base/bytes.h"

namespace klamm::cluster_sim {

/// One end of a connection. An empty frame in its inbox means that the peer has closed.
class Network::End final : public net::Connection, public std::enable_shared_from_this<End> {
 public:
  End(Network& network, std::int32_t at, std::int32_t peerNode, std::shared_ptr<quorum_sim::Process> process)
      : node(at),
        other(peerNode),
        network_(network),
        process_(std::move(process)),
        lastActive_(network.events_.now()) {}

  Status send(Parts frame) override {
    if (isClosed_) return fail(ErrorCode::NetworkException, "the connection is closed");
    std::string bytes;
    for (const Part& part : frame.list()) bytes += std::get<Buffer>(part).text();
    if (isClient) api_ = static_cast<protocol::ApiKey>(bytes.at(5));
    const auto to = peer.lock();
    for (std::string_view rest = bytes; to && !rest.empty();) {  // a broker may send several responses at once
      const std::size_t size = loadBigEndian<std::uint32_t>(asBytes(rest).data());
      to->receive({api_, Buffer::copyOf(rest.substr(4, size))});
      rest.remove_prefix(4 + size);
    }
    return {};
  }
  void close(Error reason) override {
    if (std::exchange(isClosed_, true)) return;
    if (const auto to = peer.lock()) to->receive({});
    at(network_.events_.now(), [this, reason] {
      if (const auto last = std::move(handler)) last->onClosed(*this, reason);
    });
  }
  void closeWhenSent(Error reason, TimePoint) override { close(std::move(reason)); }
  void pauseReading() override { isPaused_ = true; }
  void resumeReading() override {
    isPaused_ = false;
    wake();
  }
  void setMaxFrame(std::size_t) override {}
  [[nodiscard]] std::size_t queuedBytes() const override { return 0; }
  [[nodiscard]] bool isClosed() const override { return isClosed_; }
  [[nodiscard]] TimePoint lastActive() const override { return lastActive_; }
  [[nodiscard]] const net::Endpoint& remote() const override { return address; }
  [[nodiscard]] const net::Endpoint& local() const override { return address; }

  [[nodiscard]] bool belongsTo(const quorum_sim::Process& process) const { return process_.get() == &process; }
  /// Runs in this end's process.
  void at(TimePoint when, std::function<void()> task) {
    network_.events_.add(when, [self = shared_from_this(), task = std::move(task)] { task(); }, process_);
  }
  void wake() {
    if (!inbox_.empty()) at(network_.arrival(), [this] { read(); });
  }

  const std::int32_t node;
  const std::int32_t other;
  bool isClient = false;
  net::Endpoint address;
  std::weak_ptr<End> peer;
  std::shared_ptr<net::ConnectionHandler> handler;

 private:
  struct Frame {
    protocol::ApiKey api = {};
    Buffer bytes = {};
    TimePoint sent = {};
  };
  [[nodiscard]] bool isOnControllerPort() const { return address.port == controllerPort(isClient ? other : node); }
  void receive(Frame frame) {
    frame.sent = network_.events_.now();
    inbox_.push_back(std::move(frame));
    wake();
  }
  void read() {
    while (!inbox_.empty() && !isClosed_ && !isPaused_ && handler && !network_.isCut(other, node)) {
      const Frame frame = inbox_.front();
      if (frame.bytes.empty()) return close(Error(ErrorCode::NetworkException, "the peer closed the connection"));
      if (network_.holds_ && network_.holds_({other, node, frame.api, isClient, isOnControllerPort(), frame.sent}))
        return;
      inbox_.pop_front();
      api_ = frame.api;
      lastActive_ = network_.events_.now();
      handler->onFrame(*this, frame.bytes);
    }
  }

  Network& network_;
  std::shared_ptr<quorum_sim::Process> process_;
  TimePoint lastActive_;
  std::deque<Frame> inbox_;
  protocol::ApiKey api_ = {};
  bool isPaused_ = false;
  bool isClosed_ = false;
};

class Network::NodeTransport final : public net::Transport {
 public:
  NodeTransport(Network& network, std::int32_t node, net::Loop& loop, std::shared_ptr<quorum_sim::Process> process)
      : network_(network), node_(node), loop_(loop), process_(std::move(process)) {}

  [[nodiscard]] net::Loop& loop() override { return loop_; }
  std::shared_ptr<net::Connection> connect(const net::Endpoint& to, const net::ConnectionOptions&, TimePoint deadline,
                                           std::shared_ptr<net::ConnectionHandler> handler) override {
    const std::int32_t owner = network_.owners_.try_emplace(to.port, to.port / 10).first->second;
    const auto end = std::make_shared<End>(network_, node_, owner, process_);
    end->isClient = true;
    end->address = to;
    end->handler = std::move(handler);
    std::erase_if(network_.ends_, [](const auto& old) { return old->isClosed() && !old->handler; });
    network_.ends_.push_back(end);
    end->at(network_.arrival(), [&network = network_, end, deadline] { network.establish(end, deadline); });
    return end;
  }
  Result<std::unique_ptr<net::Listener>> listen(const net::Endpoint& at, const net::ListenOptions&,
                                                net::AcceptHandler accept) override {
    network_.owners_[at.port] = node_;
    if (accept) network_.ports_[at.port] = {std::move(accept), process_};
    return std::make_unique<Listening>(network_, at);
  }

 private:
  struct Listening final : net::Listener {
    Listening(Network& owner, net::Endpoint at) : network(owner), address(std::move(at)) {}
    ~Listening() override { network.ports_.erase(address.port); }
    [[nodiscard]] const net::Endpoint& local() const override { return address; }
    Network& network;
    net::Endpoint address;
  };
  Network& network_;
  std::int32_t node_;
  net::Loop& loop_;
  std::shared_ptr<quorum_sim::Process> process_;
};

std::unique_ptr<net::Transport> Network::makeTransport(std::int32_t node, net::Loop& loop,
                                                       std::shared_ptr<quorum_sim::Process> process) {
  return std::make_unique<NodeTransport>(*this, node, loop, std::move(process));
}

void Network::establish(const std::shared_ptr<End>& client, TimePoint deadline) {
  if (client->isClosed()) return;
  if (events_.now() >= deadline) return client->close(Error(ErrorCode::RequestTimedOut, "no connection in time"));
  if (isCut(client->node, client->other) || isCut(client->other, client->node))
    return client->at(events_.now() + Millis(200), [this, client, deadline] { establish(client, deadline); });
  const auto port = ports_.find(client->address.port);
  if (port == ports_.end()) return client->close(Error(ErrorCode::NetworkException, "Connection refused"));
  const auto server = std::make_shared<End>(*this, client->other, client->node, port->second.process);
  server->address = client->address;
  server->peer = client;
  client->peer = server;
  ends_.push_back(server);
  server->at(events_.now(), [server, accept = port->second.accept] {
    if (server->isClosed()) return;
    server->handler = accept(server);
    if (!server->handler) return server->close(Error(ErrorCode::Cancelled));
    server->handler->onOpen(*server);
    server->wake();
  });
  client->handler->onOpen(*client);
}

void Network::endProcess(const quorum_sim::Process& process) {
  for (const auto& end : std::vector(ends_)) {
    if (!end->belongsTo(process)) continue;
    end->close(Error(ErrorCode::Cancelled));
    end->handler.reset();
  }
}

void Network::reset(std::int32_t node) {
  for (const auto& end : ends_)
    if (end->node == node) end->close(Error(ErrorCode::NetworkException, "Connection reset by peer"));
}

bool Network::isCut(std::int32_t from, std::int32_t to) const {
  return from != to && (cuts_.contains({from, to}) || cuts_.contains({from, from}) || cuts_.contains({to, to}));
}

TimePoint Network::arrival() {
  const auto delay = random_.below(static_cast<std::uint64_t>(longestDelay_.count()));
  return events_.now() + std::chrono::microseconds(50) + Duration(static_cast<Duration::rep>(delay));
}

void Network::hold(Filter holds) {
  holds_ = std::move(holds);
  for (const auto& end : ends_) end->wake();
}

void Network::heal() {
  cuts_.clear();
  hold({});
}

}  // namespace klamm::cluster_sim
