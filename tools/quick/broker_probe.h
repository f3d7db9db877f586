#pragma once
// Connects to one broker step by step, for `klamm doctor`.

#include <klamm/config.h>

#include <cstdint>
#include <future>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "client/client.h"
#include "net/transport.h"
#include "protocol/03_metadata.h"

namespace klamm::tools::quick {

/// The steps of a connection, in order.
enum class ProbeStep : std::uint8_t { Dns, Tcp, Proxy, Tls, Kafka, Login, Node, Done };

/// What a probe found at one address. Threading: value type.
struct Probe {
  net::Endpoint address = {};
  client::NodeId connectionId = 0;                 ///< the id for further requests to this address
  std::optional<std::int32_t> advertisedFor = {};  ///< not set for a bootstrap address
  ProbeStep reached = ProbeStep::Dns;              ///< the step that failed, or Done
  Error error = {};
  std::optional<std::int64_t> expiry = {};  ///< of the broker's certificate
  std::optional<std::int32_t> node = {};    ///< the broker that responds, if it can be identified
  std::string clusterId = {};
  std::vector<Node> brokers = {};
};

/// Uses only the configured protocol and login, and only requests that change nothing. Each step ends within the
/// timeout. Threading: any thread.
class BrokerProber {
 public:
  /// Throws if the configuration is invalid.
  BrokerProber(const Config& config, Millis timeout);
  ~BrokerProber() { client_->close(); }
  BrokerProber(const BrokerProber&) = delete;
  BrokerProber& operator=(const BrokerProber&) = delete;

  [[nodiscard]] const client::ClientSettings& settings() const { return client_->settings(); }
  /// Runs the steps, and fills in the results. Set `address`, `link` and `advertisedFor` first.
  void run(Probe& probe);

  /// Sends one request without retries. `build` takes the version.
  template <class Request, class Builder>
  [[nodiscard]] Result<typename Request::Response> call(const Probe& probe, Builder build,
                                                        std::int16_t maxVersion = INT16_MAX) {
    using Response = Result<typename Request::Response>;
    const auto promise = std::make_shared<std::promise<Response>>();
    auto response = promise->get_future();
    // The first request also waits for the connection and the login, whose errors say more than a timeout.
    const bool isFirst = probe.reached < ProbeStep::Node;
    client_->network().sendBuilt<Request>(
        probe.connectionId, client::Channel::General,
        [build = std::move(build)](std::int16_t version) -> Result<Request> { return build(version); },
        {.timeout = isFirst ? 4 * timeout_ : timeout_, .maxVersion = maxVersion},
        [promise](Response result) { promise->set_value(std::move(result)); });
    return response.get();
  }

 private:
  /// Opens a connection and closes it again. Returns false after setting the probe's error.
  [[nodiscard]] bool connect(Probe& probe, const net::ConnectionOptions& options);
  [[nodiscard]] bool openTransport(Probe& probe);
  [[nodiscard]] bool fetchBrokers(Probe& probe);
  /// Returns nullopt if the broker does not say.
  [[nodiscard]] std::optional<bool> isNode(const Probe& probe, std::int32_t id);
  void identify(Probe& probe);

  const Millis timeout_;
  std::unique_ptr<client::Client> client_;
  std::unique_ptr<net::Transport> transport_;  ///< on the client's loop
};

}  // namespace klamm::tools::quick
