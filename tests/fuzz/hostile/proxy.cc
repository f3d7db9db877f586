#include "fuzz/hostile/proxy.h"

#include "fuzz/hostile/claims.h"
#include "protocol/17_sasl_handshake.h"
#include "protocol/18_api_versions.h"
#include "protocol/36_sasl_authenticate.h"
#include "protocol/frame.h"
#include "support/fixtures/every_field_filler.h"
#include "support/fixtures/random_message.h"

namespace klamm::hostile {
namespace {

using namespace protocol;
using protocol::test::AnyMessage;

constexpr Duration kForEver = std::chrono::hours(1);  ///< until the other side or the proxy closes

}  // namespace

struct Proxy::Link {
  struct PendingRequest {
    const ApiInfo* api;
    std::int16_t version;
    std::int32_t correlationId;
    bool hidesFeatures;
  };
  Link(Socket toClient, Socket toBroker) : client(std::move(toClient)), broker(std::move(toBroker)) {}

  Socket client;
  Socket broker;
  std::mutex mutex;
  std::deque<PendingRequest> pending;  ///< oldest first
  std::thread requests;
  std::thread responses;
};

Buffer ProxiedResponse::frameWith(BytesView changed) const {
  std::vector<std::byte> bytes(header.view().begin(), header.view().end());
  bytes.insert(bytes.end(), changed.begin(), changed.end());
  return withLength(bytes);
}

Proxy::Proxy(std::uint16_t brokerPort, std::set<ApiKey> forged, Tamper tamper)
    : brokerPort_(brokerPort),
      forged_(std::move(forged)),
      tamper_(std::move(tamper)),
      acceptor_([this] { accept(); }) {}

Proxy::~Proxy() {
  {
    const std::lock_guard lock(mutex_);
    closing_ = true;
    for (const auto& link : links_) {
      link->client.shutDown();
      link->broker.shutDown();
    }
  }
  listener_.shutDown();
  acceptor_.join();
  for (const auto& link : links_) {
    link->requests.join();
    link->responses.join();
  }
}

std::set<ApiKey> Proxy::passed() const {
  const std::lock_guard lock(mutex_);
  return passed_;
}

void Proxy::accept() {
  while (auto client = listener_.accept(kForEver)) {
    ++connections_;
    auto link = std::make_unique<Link>(*std::move(client), Socket::connect(brokerPort_));
    const std::lock_guard lock(mutex_);
    if (closing_) return;
    Link& running = *links_.emplace_back(std::move(link));
    running.requests = std::thread([this, &running] { pumpRequests(running); });
    running.responses = std::thread([this, &running] { pumpResponses(running); });
  }
}

void Proxy::pumpRequests(Link& link) {
  for (;;) {
    const Socket::Received received = link.client.receive(kForEver);
    if (received.end != Socket::End::Frame) break;
    const auto request = parseRequest(received.frame);
    if (!request || request->api == nullptr) break;
    const Link::PendingRequest pending{.api = request->api,
                                       .version = request->version(),
                                       .correlationId = request->header.correlationId,
                                       .hidesFeatures = request->header.clientId == kClientWithoutFeatures};
    const bool isLogin = pending.api->key == ApiKey::SaslHandshake || pending.api->key == ApiKey::SaslAuthenticate;
    if (isLogin || forged_.contains(pending.api->key)) {
      // This could overtake pending responses, but clients send forged APIs one request at a time.
      AnyMessage made(*pending.api->response);
      EveryFieldFiller(pending.version, *pending.api->response).fill({made.get().object, pending.api->response->ops});
      if (pending.api->key == ApiKey::SaslHandshake)
        static_cast<SaslHandshakeResponse*>(made.get().object)->errorCode = ErrorCode::None;
      if (pending.api->key == ApiKey::SaslAuthenticate)
        static_cast<SaslAuthenticateResponse*>(made.get().object)->errorCode = ErrorCode::None;
      const ResponseHeader header{.correlationId = pending.correlationId};
      const ProxiedResponse response{
          .api = pending.api,
          .version = pending.version,
          .header = encodeToBuffer(header, pending.api->responseHeaderVersion(pending.version)).value(),
          .body = Buffer::adopt(encodeWith(std::as_const(made).get(), pending.version)),
          .client = &link.client};
      {
        const std::lock_guard lock(mutex_);
        passed_.insert(pending.api->key);
      }
      if (!tamper_(response)) break;
      continue;
    }
    {
      const std::lock_guard lock(link.mutex);
      link.pending.push_back(pending);
    }
    if (!link.broker.send(withLength(received.frame))) break;
  }
  link.client.shutDown();
  link.broker.shutDown();
}

void Proxy::pumpResponses(Link& link) {
  for (;;) {
    const Socket::Received received = link.broker.receive(kForEver);
    if (received.end != Socket::End::Frame) break;
    Link::PendingRequest pending{};
    {
      const std::lock_guard lock(link.mutex);
      if (link.pending.empty()) break;
      pending = link.pending.front();
      link.pending.pop_front();
    }
    const auto parsed = parseResponse(received.frame, pending.api->key, pending.version);
    if (!parsed) break;
    const ProxiedResponse response{
        .api = pending.api,
        .version = pending.version,
        .header = received.frame.slice(0, received.frame.size() - parsed->body.size()),
        .body = rewritten(*pending.api, pending.version, parsed->body, pending.hidesFeatures),
        .client = &link.client};
    {
      const std::lock_guard lock(mutex_);
      passed_.insert(pending.api->key);
    }
    if (!tamper_(response)) break;
  }
  link.client.shutDown();
  link.broker.shutDown();
}

/// Replaces the broker's port with the proxy's, and adds the forged APIs to the advertised ones.
Buffer Proxy::rewritten(const ApiInfo& api, std::int16_t version, const Buffer& body, bool hidesFeatures) const {
  AnyMessage message(*api.response);
  if (!decodeInto(message.get(), body, version)) return body;
  if (api.key == ApiKey::ApiVersions) {
    auto& versions = *static_cast<ApiVersionsResponse*>(message.get().object);
    if (hidesFeatures) versions.finalizedFeatures.clear();
    for (const ApiKey key : forged_) {
      const Versions range = apiInfo(key).stableVersions;
      versions.apiKeys.push_back(
          {.apiKey = static_cast<std::int16_t>(key), .minVersion = range.first, .maxVersion = range.last});
    }
  }
  return Buffer::adopt(encodeWith(std::as_const(message).get(), version,
                                  {.port = std::pair<std::int64_t, std::int64_t>(brokerPort_, listener_.port())}));
}

}  // namespace klamm::hostile
