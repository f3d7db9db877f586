#include "client/network/connection_reporter.h"

#include <algorithm>
#include <chrono>
#include <new>
#include <string_view>

#include "base/format.h"
#include "client/errors/cause.h"
#include "client/network/advertised_address.h"

namespace klamm::client {
namespace {

constexpr std::string_view kCannotLogIn = "cannot log in to ";
constexpr const char* kChannelNames[] = {"general", "fetch", "coordinator", "extra"};

/// The size of a login request would reveal the length of the password.
std::string frameSizeText(protocol::ApiKey api, std::uint64_t bytes) {
  return api == protocol::ApiKey::SaslAuthenticate ? "" : formatted(", {} bytes", bytes);
}

}  // namespace

std::string ConnectionReporter::address() const {
  const auto endpoint = owner_.endpointOf(node_, channel_);
  if (endpoint) return endpoint->toString();
  // The owner has forgotten the node. Bootstrap addresses have the ids -1, -2, ...
  const auto& bootstrap = owner_.settings().bootstrap;
  const auto index = static_cast<std::size_t>(-1 - node_);
  return index < bootstrap.size() ? bootstrap[index].toString() : formatted("node {}", node_);
}

std::string ConnectionReporter::name() const {
  const char* const channel = kChannelNames[std::min(static_cast<std::size_t>(channel_), kChannels)];
  return formatted("{} ({})", address(), node_ < 0 ? "bootstrap" : formatted("node {}, {}", node_, channel));
}

void ConnectionReporter::logRequest(protocol::ApiKey api, std::int16_t version, std::int32_t id,
                                    const BufferChain& frame) const noexcept {
  if (!owner_.log().enabled(LogLevel::Debug)) return;
  try {
    owner_.log().debug("{}: sent {} v{} #{} to node {}{}", owner_.settings().clientId, protocol::apiInfo(api).name,
                       version, id, node_, frameSizeText(api, frame.size()));
  } catch (const std::bad_alloc&) {
  }
}

void ConnectionReporter::logResponse(const InFlightRequests::Request& request, const Call::Outcome& outcome,
                                     std::size_t bytes) const noexcept {
  const protocol::ApiKey api = request.call->key();
  ConnectionLog& stalls = owner_.connectionLog();
  try {
    if (outcome.throttleMs > 0 || stalls.awaitsResponse())
      stalls.onResponse(address(), api, Millis(outcome.throttleMs), owner_.loop().now());
    if (!owner_.log().enabled(LogLevel::Debug)) return;
    const ErrorCode error = outcome.broken ? outcome.broken.code() : request.call->firstError();
    owner_.log().debug("{}: received {} v{} #{} from node {} after {:.1f} ms{}{}{}", owner_.settings().clientId,
                       protocol::apiInfo(api).name, request.version, request.correlationId, node_,
                       std::chrono::duration<double, std::milli>(owner_.loop().now() - request.sentAt).count(),
                       frameSizeText(api, bytes),
                       outcome.throttleMs > 0 ? formatted(", throttled for {} ms", outcome.throttleMs) : "",
                       error == ErrorCode::None ? "" : formatted(": {}", errorName(error)));
  } catch (const std::bad_alloc&) {  // the call must still complete
  }
}

void ConnectionReporter::logLoss(const Error& reason, Phase phase) const {
  if (isExtra(channel_) && reason.code() == ErrorCode::Cancelled)
    owner_.log().debug("broker {}: closed: {}", name(), reason.message());
  else if (isExtra(channel_) && !phase.wasReady)
    owner_.log().info("broker {}: continuing without this connection: {}", name(), reason.message());
  else if (reason.context().starts_with(kCannotLogIn))
    logFailedLogin(reason.context());
  else if (phase.wasLoggingIn && reason.code() != ErrorCode::Cancelled)
    logFailedLogin(formatted("{}{}: {}", kCannotLogIn, address(), causeWithoutAddress(address(), reason)));
  else if (phase.wasReady && node_ < 0 && reason.code() == ErrorCode::Cancelled)
    owner_.log().debug("closed the bootstrap connection to {}", address());
  else if (phase.wasReady)
    owner_.log().info("broker {}: disconnected: {}", name(), reason.message());
  else if (reason.code() != ErrorCode::Cancelled)
    owner_.connectionLog().onUnreachable(address(), causeWithoutAddress(address(), reason), owner_.loop().now());
}

Error ConnectionReporter::loginError(ErrorCode code, const Error& cause) const {
  return {code, formatted("{}{}: {}", kCannotLogIn, address(), causeOf(cause))};
}

void ConnectionReporter::logSlowCredential() const {
  logFailedLogin(formatted("{}{} yet: the provider of the token or ticket has not responded", kCannotLogIn, address()));
}

void ConnectionReporter::logFailedLogin(const std::string& warning) const {
  owner_.connectionLog().onLoginFailed(warning, owner_.loop().now());
}

}  // namespace klamm::client
