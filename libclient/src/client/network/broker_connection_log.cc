// The part of BrokerConnection that logs requests, and notices those that are late.

#include <fmt/format.h>

#include <algorithm>
#include <new>
#include <utility>

#include "client/network/broker_connection.h"

namespace klamm::client {
namespace {

/// The size of a login request would reveal the length of the password.
std::string frameSizeText(protocol::ApiKey api, std::uint64_t bytes) {
  return api == protocol::ApiKey::SaslAuthenticate ? "" : fmt::format(", {} bytes", bytes);
}

}  // namespace

void BrokerConnection::logRequest(protocol::ApiKey api, std::int16_t version, std::int32_t id,
                                  const BufferChain& frame) const noexcept {
  if (!owner_.log().enabled(LogLevel::Debug)) return;
  try {
    owner_.log().debug("{}: sent {} v{} #{} to node {}{}", owner_.settings().clientId, protocol::apiInfo(api).name,
                       version, id, node_, frameSizeText(api, frame.size()));
  } catch (const std::bad_alloc&) {
  }
}

void BrokerConnection::logResponse(const InFlightRequests::Request& request, const Call::Outcome& outcome,
                                   std::size_t bytes) noexcept {
  const protocol::ApiKey api = request.call->key();
  ConnectionLog& stalls = owner_.connectionLog();
  try {
    if (outcome.throttleMs > 0 || stalls.awaitsResponse())
      stalls.responded(address(), api, Millis(outcome.throttleMs), owner_.loop().now());
    if (!owner_.log().enabled(LogLevel::Debug)) return;
    const ErrorCode error = outcome.broken ? outcome.broken.code() : request.call->firstError();
    owner_.log().debug("{}: received {} v{} #{} from node {} after {:.1f} ms{}{}{}", owner_.settings().clientId,
                       protocol::apiInfo(api).name, request.version, request.correlationId, node_,
                       std::chrono::duration<double, std::milli>(owner_.loop().now() - request.sentAt).count(),
                       frameSizeText(api, bytes),
                       outcome.throttleMs > 0 ? fmt::format(", throttled for {} ms", outcome.throttleMs) : "",
                       error == ErrorCode::None ? "" : fmt::format(": {}", errorName(error)));
  } catch (const std::bad_alloc&) {  // the call must still complete
  }
}

void BrokerConnection::scheduleSlowConnectWarning(const net::Connection* attempt, TimePoint when) {
  owner_.loop().schedule(when, [this, weak = weak_from_this(), attempt] {
    const auto self = weak.lock();
    if (!self || !owner_.log().enabled(LogLevel::Warn)) return;
    bool awaitsCredential = false;
    {
      const MutexLock lock(mutex_);
      if (socket_.get() != attempt || state_.isReady()) return;
      awaitsCredential = isLoggingIn_ && inFlight_.size() == 0;
    }
    const TimePoint now = owner_.loop().now();
    if (awaitsCredential) {
      owner_.log().warn("{}{} yet: the provider of the token or ticket has not responded", kCannotLogIn, address());
      return;
    }
    owner_.connectionLog().unreachable(address(), "no response", now, /*isStillTrying=*/true);
    scheduleSlowConnectWarning(attempt, now + ConnectionLog::kCheckInterval);
  });
}

void BrokerConnection::startStallChecksLocked() noexcept {
  if (checksForStalls_ || !owner_.log().enabled(LogLevel::Warn)) return;
  try {
    checksForStalls_ = owner_.loop().post([self = shared_from_this()] { self->scheduleStallCheck(); });
  } catch (const std::bad_alloc&) {  // the next request tries again
  }
}

void BrokerConnection::scheduleStallCheck() {
  owner_.loop().schedule(owner_.loop().now() + ConnectionLog::kCheckInterval, [weak = weak_from_this()] {
    if (const auto self = weak.lock()) self->checkForStall();
  });
}

void BrokerConnection::checkForStall() {
  protocol::ApiKey api = {};
  TimePoint dueAt;
  {
    const MutexLock lock(mutex_);
    const InFlightRequests::Request* oldest = inFlight_.oldest();
    checksForStalls_ = oldest != nullptr;
    if (oldest == nullptr) return;
    api = oldest->call->key();
    // A Fetch has fetch.max.wait.ms on top of the usual timeout. A throttle or a held request postpones the timeout.
    const Duration timeout = oldest->call->options().timeout;
    const Duration usual = api == protocol::ApiKey::Fetch ? owner_.settings().requestTimeout : timeout;
    dueAt = std::max(oldest->sentAt, oldest->stalledAt - std::min(timeout, usual));
  }
  scheduleStallCheck();
  const TimePoint now = owner_.loop().now();
  if (now - dueAt >= ConnectionLog::kCheckInterval) owner_.connectionLog().waiting(address(), api, dueAt, now);
}

}  // namespace klamm::client
