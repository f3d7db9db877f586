#pragma once
// A proxy that alters the responses of a real broker.

#include <atomic>
#include <deque>
#include <functional>
#include <list>
#include <map>
#include <memory>
#include <mutex>
#include <set>
#include <thread>

#include "protocol/api_table.h"
#include "support/net/socket.h"

namespace klamm::hostile {

using klamm::test::Socket;
using klamm::test::withLength;

/// A client with this id sees no finalized features, so it uses transactions v1.
inline constexpr const char* kClientWithoutFeatures = "without-features";

/// One response on its way to the client.
struct ProxiedResponse {
  const protocol::ApiInfo* api = nullptr;
  std::int16_t version = 0;
  Buffer header = {};  ///< the encoded response header
  Buffer body = {};
  Socket* client = nullptr;
  /// Returns the header and body with a length prefix.
  [[nodiscard]] Buffer frameWith(BytesView body) const;
  [[nodiscard]] Buffer frame() const { return frameWith(this->body); }
};

/// Forwards a response, possibly modified. Returns false to close the connection.
using Tamper = std::function<bool(const ProxiedResponse& response)>;

/// Forwards each request to the broker at `brokerPort`, and each response to `tamper`. It replaces the broker's port
/// with its own in responses, so that clients cannot bypass it. For the APIs in `forged`, which the broker lacks, it
/// advertises support and responds itself, with every field set. It also accepts every login itself.
///
/// Threading: a thread per direction of each connection; `tamper` is called from many.
class Proxy {
 public:
  Proxy(std::uint16_t brokerPort, std::set<protocol::ApiKey> forged, Tamper tamper);
  ~Proxy();
  Proxy(const Proxy&) = delete;
  Proxy& operator=(const Proxy&) = delete;

  [[nodiscard]] std::string bootstrap() const { return "127.0.0.1:" + std::to_string(listener_.port()); }
  /// Returns the APIs whose responses have passed through.
  [[nodiscard]] std::set<protocol::ApiKey> passed() const;
  [[nodiscard]] int connections() const noexcept { return connections_; }

 private:
  struct Link;
  void accept();
  void pumpRequests(Link& link);
  void pumpResponses(Link& link);
  [[nodiscard]] Buffer rewritten(const protocol::ApiInfo& api, std::int16_t version, const Buffer& body,
                                 bool hidesFeatures) const;

  const std::uint16_t brokerPort_;
  const std::set<protocol::ApiKey> forged_;
  const Tamper tamper_;
  const Socket listener_ = Socket::listen();
  std::atomic<int> connections_ = 0;
  mutable std::mutex mutex_;
  std::set<protocol::ApiKey> passed_;
  std::list<std::unique_ptr<Link>> links_;
  bool closing_ = false;
  std::thread acceptor_;
};

}  // namespace klamm::hostile
