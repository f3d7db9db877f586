#include "sim/core/network.h"

#include <deque>
#include <string>

#include "base/bytes.h"
#include "protocol/frame.h"
#include "sim/core/connection.h"

namespace klamm::sim {

/// One end of a connection to a node. An empty frame in its inbox means that the peer has closed.
class Network::ConnectionEnd final : public test::MemoryConnection {
 public:
  ConnectionEnd(Network& network, std::int32_t at, std::int32_t peerNode, const net::Endpoint& server, net::Loop& loop,
                std::shared_ptr<Process> process)
      : MemoryConnection(loop, server, network.scheduler_.now()),
        node(at),
        other(peerNode),
        network_(network),
        process_(std::move(process)) {}

  void carry(BufferChain frame) override {
    const Buffer all = test::joined(frame);
    const std::string_view bytes = all.text();
    if (isClient) api_ = static_cast<protocol::ApiKey>(bytes.at(5));
    const auto to = peer.lock();
    for (std::string_view rest = bytes; !rest.empty();) {  // a broker may send several responses at once
      const std::size_t size = loadBigEndian<std::uint32_t>(asBytes(rest).data());
      const Buffer message = Buffer::copyOf(rest.substr(4, size));
      if (to) to->receive({api_, message});
      if (network_.onResponse && !isClient) reportResponse(message);
      rest.remove_prefix(4 + size);
    }
  }
  void close(Error reason) override {
    if (const auto to = peer.lock(); to && !isClosed()) to->receive({});
    MemoryConnection::close(std::move(reason));
  }
  void resumeReading() override {
    MemoryConnection::resumeReading();
    wake();
  }

  [[nodiscard]] bool belongsTo(const Process& process) const { return process_.get() == &process; }
  /// Runs in this end's process.
  void at(TimePoint when, std::function<void()> task) {
    network_.scheduler_.at(when, [self = shared_from_this(), task = std::move(task)] { task(); }, process_);
  }
  void wake() {
    if (!inbox_.empty()) at(network_.arrival(), [this] { read(); });
  }

  const std::int32_t node;
  const std::int32_t other;
  bool isClient = false;
  std::weak_ptr<ConnectionEnd> peer;

 private:
  struct Frame {
    protocol::ApiKey api = {};
    Buffer bytes = {};
    TimePoint sent = {};
  };
  [[nodiscard]] bool isOnControllerPort() const { return remote_.port == controllerPort(isClient ? other : node); }
  /// The loop may be gone if the process has ended.
  void post(net::Task task) override { network_.scheduler_.in({}, std::move(task), process_); }
  void receive(Frame frame) {
    frame.sent = network_.scheduler_.now();
    inbox_.push_back(std::move(frame));
    wake();
  }
  void noteRequest(const Frame& frame) {
    const protocol::RequestHeader header = protocol::parseRequest(frame.bytes).value().header;
    exchanges_[header.correlationId] = {
        .node = node, .api = frame.api, .version = header.requestApiVersion, .requestRead = network_.scheduler_.now()};
  }
  void reportResponse(const Buffer& response) {
    auto exchange = exchanges_.extract(protocol::correlationIdOf(response).value());
    if (!exchange) return;
    exchange.mapped().response = response;
    network_.onResponse(exchange.mapped());
  }
  void read() {
    while (!inbox_.empty() && !isClosed() && !isPaused() && handler && !network_.isCut(other, node)) {
      const Frame frame = inbox_.front();
      if (frame.bytes.empty()) {
        close(Error(ErrorCode::NetworkException, "the peer closed the connection"));
        return;
      }
      if (network_.holds_ && network_.holds_({.from = other,
                                              .to = node,
                                              .api = frame.api,
                                              .isResponse = isClient,
                                              .isOnControllerPort = isOnControllerPort(),
                                              .sent = frame.sent}))
        return;
      inbox_.pop_front();
      api_ = frame.api;
      lastActive_ = network_.scheduler_.now();
      if (network_.onResponse && !isClient) noteRequest(frame);
      handler->onFrame(*this, frame.bytes);
    }
  }

  Network& network_;
  std::shared_ptr<Process> process_;
  std::deque<Frame> inbox_;
  std::map<std::int32_t, Exchange> exchanges_;  ///< by correlation id
  protocol::ApiKey api_ = {};
};

class Network::NodeTransport final : public net::Transport {
 public:
  NodeTransport(Network& network, std::int32_t node, net::Loop& loop, std::shared_ptr<Process> process)
      : network_(network), node_(node), loop_(loop), process_(std::move(process)) {}
  /// The loop never runs again, so the connections must not post to it.
  ~NodeTransport() override {
    for (const auto& weak : linked_) {
      if (const auto connection = weak.lock()) connection->handler.reset();
    }
  }

  [[nodiscard]] net::Loop& loop() override { return loop_; }
  std::shared_ptr<net::Connection> connect(const net::Endpoint& to, const net::ConnectionOptions& options,
                                           TimePoint deadline,
                                           std::shared_ptr<net::ConnectionHandler> handler) override {
    const Memory::NoFailureScope noFailures;
    if (const auto link = network_.links_.find(to.toString()); link != network_.links_.end()) {
      const auto connection = std::make_shared<LinkConnection>(loop_, link->second, to, options.socket.sendBuffer);
      connection->handler = std::move(handler);
      linked_.push_back(connection);
      connection->connect(deadline);
      return connection;
    }
    const std::int32_t owner = network_.owners_.try_emplace(to.port, to.port / 10).first->second;
    const auto end = std::make_shared<ConnectionEnd>(network_, node_, owner, to, loop_, process_);
    end->isClient = true;
    end->handler = std::move(handler);
    std::erase_if(network_.ends_, [](const auto& old) { return old->isClosed() && !old->handler; });
    network_.ends_.push_back(end);
    end->at(network_.arrival(), [&network = network_, end, deadline] { network.establish(end, deadline); });
    return end;
  }
  Result<std::unique_ptr<net::Listener>> listen(const net::Endpoint& at, const net::ListenOptions&,
                                                net::AcceptHandler accept) override {
    network_.owners_[at.port] = node_;
    if (accept) network_.ports_[at.port] = {std::move(accept), &loop_, process_};
    return std::make_unique<PortListener>(network_, at);
  }

 private:
  struct PortListener final : net::Listener {
    PortListener(Network& owner, net::Endpoint at) : network(owner), address(std::move(at)) {}
    ~PortListener() override { network.ports_.erase(address.port); }
    [[nodiscard]] const net::Endpoint& local() const override { return address; }
    Network& network;
    net::Endpoint address;
  };
  Network& network_;
  std::int32_t node_;
  net::Loop& loop_;
  std::shared_ptr<Process> process_;
  std::vector<std::weak_ptr<LinkConnection>> linked_;
};

std::unique_ptr<net::Transport> Network::makeTransport(std::int32_t node, net::Loop& loop,
                                                       std::shared_ptr<Process> process) {
  return std::make_unique<NodeTransport>(*this, node, loop, std::move(process));
}

Link& Network::addServer(const net::Endpoint& at, Server& server) {
  return links_.try_emplace(at.toString(), scheduler_, random_, at.toString(), server).first->second;
}

void Network::establish(const std::shared_ptr<ConnectionEnd>& client, TimePoint deadline) {
  if (client->isClosed()) return;
  if (scheduler_.now() >= deadline) {
    client->close(Error(ErrorCode::RequestTimedOut, "no connection in time"));
    return;
  }
  if (isCut(client->node, client->other) || isCut(client->other, client->node)) {
    client->at(scheduler_.now() + Millis(200), [this, client, deadline] { establish(client, deadline); });
    return;
  }
  const auto port = ports_.find(client->remote().port);
  if (port == ports_.end()) {
    client->close(Error(ErrorCode::NetworkException, "Connection refused"));
    return;
  }
  const auto server = std::make_shared<ConnectionEnd>(*this, client->other, client->node, client->remote(),
                                                      *port->second.loop, port->second.process);
  server->peer = client;
  client->peer = server;
  ends_.push_back(server);
  server->at(scheduler_.now(), [server, accept = port->second.accept] {
    if (server->isClosed()) return;
    server->handler = accept(server);
    if (!server->handler) {
      server->close(Error(ErrorCode::Cancelled));
      return;
    }
    server->handler->onOpen(*server);
    server->wake();
  });
  client->handler->onOpen(*client);
}

void Network::endProcess(Process& process) {
  for (const auto& end : std::vector(ends_)) {
    if (!end->belongsTo(process)) continue;
    end->close(Error(ErrorCode::Cancelled));
    end->handler.reset();
  }
  scheduler_.endProcess(process);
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
  return scheduler_.now() + std::chrono::microseconds(50) + Duration(static_cast<Duration::rep>(delay));
}

void Network::hold(Filter holds) {
  holds_ = std::move(holds);
  for (const auto& end : ends_) end->wake();
}

void Network::heal() {
  cuts_.clear();
  hold({});
}

}  // namespace klamm::sim
