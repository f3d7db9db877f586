#pragma once
// A type-erased request, as NetworkClient handles it.

#include <algorithm>
#include <cstdint>
#include <limits>
#include <memory>
#include <new>
#include <optional>
#include <string>
#include <utility>

#include "base/buffer_chain.h"
#include "base/clock.h"
#include "base/inline_function.h"
#include "base/make_derived.h"
#include "base/result.h"
#include "protocol/api_table.h"
#include "protocol/codec.h"
#include "protocol/frame.h"

namespace klamm::client {

struct CallOptions {
  /// Maximum time from the start of the write, or from the connection's last response if that is later, to the response
  /// (request.timeout.ms). After that the connection counts as stalled and is closed, which fails its other calls too.
  /// Never shorten it to fit a caller's time limit: set `deadline` instead. Connecting and logging in have their own
  /// limits. But a call that has waited this long for them fails unsent, as in Java, so that its caller can choose a
  /// broker again. The connection attempt continues.
  Duration timeout = std::chrono::seconds(30);
  /// When the caller stops waiting. Only this call fails then. If it is still queued, it is never sent. Otherwise the
  /// connection stays open and discards the response.
  TimePoint deadline = TimePoint::max();
  /// Narrows the versions that may be chosen.
  std::int16_t minVersion = 0;
  std::int16_t maxVersion = std::numeric_limits<std::int16_t>::max();
  /// False for Produce with acks=0. The call then completes with a default response once the kernel has all of it.
  bool expectsResponse = true;
};

using ClientId = std::optional<std::string>;

/// Returns the first error in a response or in a part of it, or None.
template <class Part>
[[nodiscard]] ErrorCode firstErrorIn(const Part& part, bool onlyRetriable) noexcept {
  if constexpr (requires { isRetriable(part.errorCode); }) {
    if (part.errorCode != ErrorCode::None && (!onlyRetriable || isRetriable(part.errorCode))) return part.errorCode;
  }
  if constexpr (requires { part.begin(); }) {
    for (const auto& element : part) {
      if (const ErrorCode code = firstErrorIn(element, onlyRetriable); code != ErrorCode::None) return code;
    }
  }
  if constexpr (requires { part.responses; })
    return firstErrorIn(part.responses, onlyRetriable);
  else if constexpr (requires { part.results; })
    return firstErrorIn(part.results, onlyRetriable);
  else if constexpr (requires { part.coordinators; })
    return firstErrorIn(part.coordinators, onlyRetriable);
  else if constexpr (requires { part.topics; })
    return firstErrorIn(part.topics, onlyRetriable);
  else if constexpr (requires { part.partitions; })
    return firstErrorIn(part.partitions, onlyRetriable);
  else if constexpr (requires { part.partitionResponses; })
    return firstErrorIn(part.partitionResponses, onlyRetriable);
  else
    return ErrorCode::None;
}

/// A request, its options and its callback. Either complete() or fail() is called, exactly once.
/// Threading: moves between threads, but only one uses it at a time.
class Call {
 public:
  Call(protocol::ApiKey key, protocol::Versions versions, const CallOptions& options) noexcept
      : key_(key),
        options_(options),
        minVersion_(std::max(options.minVersion, versions.first)),
        maxVersion_(std::min(options.maxVersion, versions.last)) {}
  virtual ~Call() = default;
  Call(const Call&) = delete;
  Call& operator=(const Call&) = delete;

  [[nodiscard]] protocol::ApiKey key() const noexcept { return key_; }
  [[nodiscard]] std::int16_t minVersion() const noexcept { return minVersion_; }
  [[nodiscard]] std::int16_t maxVersion() const noexcept { return maxVersion_; }
  [[nodiscard]] const CallOptions& options() const noexcept { return options_; }

  /// Encodes the frame, including its length. May be called again with another version after a failed attempt.
  [[nodiscard]] virtual Result<BufferChain> encode(std::int16_t version, std::int32_t correlationId,
                                                   const ClientId& clientId) = 0;
  /// Receives the first part of a large response that is still arriving. Called zero or more times before decode(),
  /// each time with more bytes.
  virtual void onResponseBegun(BytesView /*front*/, std::int16_t /*version*/) {}
  /// The result of decoding, as far as it affects the connection.
  struct Outcome {
    Error broken = {};                    ///< set if decoding failed, which makes the connection unusable
    std::int32_t throttleMs = 0;          ///< the pause that the broker requested
    ErrorCode refusal = ErrorCode::None;  ///< the first retriable error in the response
  };
  /// Decodes the response frame (with its header, without its length). Does not call back yet.
  [[nodiscard]] virtual Outcome decode(const Buffer& frame, std::int16_t version) = 0;
  /// Returns the first error in the decoded response, or None.
  [[nodiscard]] virtual ErrorCode firstError() const noexcept { return ErrorCode::None; }
  /// Calls back with the decoded response.
  virtual void complete() = 0;
  /// Calls back with an error.
  virtual void fail(Error error) = 0;

 private:
  protocol::ApiKey key_;
  CallOptions options_;
  std::int16_t minVersion_;
  std::int16_t maxVersion_;
};

/// Receives a response. Limited to 96 bytes of captures.
template <class Request>
using ResponseCallback = InlineFunction<void(Result<typename Request::Response>), 96>;

/// The typed half of a Call. Tests inspect request() after a dynamic_cast.
template <class Request>
class TypedCall : public Call {
 public:
  using Response = typename Request::Response;

  TypedCall(const CallOptions& options, ResponseCallback<Request> callback)
      : Call(Request::kApiKey, protocol::apiInfo(Request::kApiKey).stableVersions, options),
        callback_(std::move(callback)) {}

  /// Returns the request for this version.
  [[nodiscard]] virtual Result<const Request*> request(std::int16_t version) = 0;

  [[nodiscard]] Result<BufferChain> encode(std::int16_t version, std::int32_t correlationId,
                                           const ClientId& clientId) final {
    auto built = request(version);
    if (!built) return std::unexpected<Error>(built.error());
    return protocol::encodeRequest(**built, version, correlationId, clientId);
  }
  [[nodiscard]] Outcome decode(const Buffer& frame, std::int16_t version) final {
    try {
      const auto parsed = protocol::parseResponse(frame, Request::kApiKey, version);
      result_ = parsed ? protocol::decode<Response>(parsed->body, version) : std::unexpected<Error>(parsed.error());
    } catch (const std::bad_alloc&) {  // the callback must still run
      result_ = klamm::fail(ErrorCode::NetworkException);
    }
    if (!result_) return {result_.error(), 0};
    Outcome outcome{.refusal = firstErrorIn(*result_, /*onlyRetriable=*/true)};
    if constexpr (requires(Response r) { r.throttleTimeMs; }) outcome.throttleMs = result_->throttleTimeMs;
    return outcome;
  }
  [[nodiscard]] ErrorCode firstError() const noexcept final {
    return result_ ? firstErrorIn(*result_, /*onlyRetriable=*/false) : ErrorCode::None;
  }
  void complete() final { callback_(std::move(result_)); }
  void fail(Error error) final { callback_(klamm::fail(std::move(error))); }
  /// Lets a test supply the response.
  void succeed(Response response) { callback_(std::move(response)); }

 private:
  ResponseCallback<Request> callback_;
  Result<Response> result_ = Response{};
};

template <class Request>
class PlainCall final : public TypedCall<Request> {
 public:
  PlainCall(Request request, const CallOptions& options, ResponseCallback<Request> callback)
      : TypedCall<Request>(options, std::move(callback)), request_(std::move(request)) {}
  [[nodiscard]] Result<const Request*> request(std::int16_t) override { return &request_; }

 private:
  Request request_;
};

template <class Request, class Builder>
class BuiltCall final : public TypedCall<Request> {
 public:
  BuiltCall(Builder builder, const CallOptions& options, ResponseCallback<Request> callback)
      : TypedCall<Request>(options, std::move(callback)), builder_(std::move(builder)) {}
  [[nodiscard]] Result<const Request*> request(std::int16_t version) override {
    built_ = builder_(version);
    if (!built_) return std::unexpected<Error>(built_.error());
    return &*built_;
  }

 private:
  Builder builder_;
  Result<Request> built_ = Request{};
};

template <class Request, class Callback>
[[nodiscard]] std::unique_ptr<Call> makeCall(Request request, const CallOptions& options, Callback&& callback) {
  return makeDerived<Call, PlainCall<Request>>(std::move(request), options,
                                               ResponseCallback<Request>(std::forward<Callback>(callback)));
}
template <class Request, class Builder, class Callback>
[[nodiscard]] std::unique_ptr<Call> makeBuiltCall(Builder&& builder, const CallOptions& options, Callback&& callback) {
  return makeDerived<Call, BuiltCall<Request, std::remove_cvref_t<Builder>>>(
      std::forward<Builder>(builder), options, ResponseCallback<Request>(std::forward<Callback>(callback)));
}

}  // namespace klamm::client
