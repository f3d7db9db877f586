#pragma once
// One client's connection. Reads its requests, serves them in order and sends the responses.

#include <cstdint>
#include <list>
#include <memory>
#include <optional>
#include <string>

#include "authentication/principal_builder.h"
#include "authentication/sasl_server_authenticator.h"
#include "net/transport.h"
#include "protocol/frame.h"
#include "server/handler_table.h"
#include "server/request_context.h"
#include "server/stage.h"
#include "work/timer.h"

namespace klamm::broker::server {

class Server;
struct ListenerConfig;

/// Reads a frame, serves it, sends the response and then reads the next. Bad input closes only this connection.
///
///     onFrame --> header --> known, served, version supported? --no--> close (ApiVersions: error 35 in a v0 body)
///                                |
///                               yes --> handler --> a response now, or later from its ResponseTarget --> next frame
///
/// On a SASL listener, the authenticator sees each frame first.
///
/// Only Produce requests overlap: while one waits for the followers, the next ones are appended, so that a single fetch
/// carries them all. Responses keep their order, and any other request waits until all are sent.
///
/// Threading: the loop. Any thread may respond through a ResponseTarget.
class ClientConnection final : public net::ConnectionHandler, public std::enable_shared_from_this<ClientConnection> {
 public:
  ClientConnection(Server& server, const ListenerConfig& listener, const std::shared_ptr<net::Connection>& connection);

  void onFrame(net::Connection& connection, Buffer frame) override;
  void onDrained(net::Connection& connection) override;
  void onPeerEnded(net::Connection& connection) override;
  void onClosed(net::Connection& connection, const Error& reason) override;

  /// Closes the connection if it has been idle or in its handshake for too long. If the client has disconnected,
  /// completes its parked request so that the close can be processed.
  void checkIdle(TimePoint now);
  /// Stops serving requests. Queued responses may be sent until `deadline`.
  void shutDown(TimePoint deadline);
  /// Marks a connection beyond the limit that `excess` names. It is closed unless a broker soon sends a request on it.
  /// A client is held for `delay` first.
  void requireBroker(std::string excess, Millis delay);
  void closeAsExcess();
  [[nodiscard]] const std::string& listener() const noexcept { return listener_; }
  [[nodiscard]] bool isCounted() const noexcept { return excess_.empty(); }

  std::uint64_t number = 0;  ///< its key in the server

 private:
  class Target;
  friend class Target;

  void serveFrame(net::Connection& connection, const Buffer& frame);
  /// Returns true if the frame was part of a login, or was refused for the lack of one.
  [[nodiscard]] bool authenticate(net::Connection& connection, const Buffer& frame);
  void refuseLater(BufferChain response, Error failure);
  void enter(net::Connection& connection, Stage stage);
  void serveRequest(net::Connection& connection, const protocol::RequestFrame& request);
  /// Closes the connection, unless the server takes the request as a private one.
  void serveWithoutHandler(net::Connection& connection, const protocol::RequestFrame& request);
  void sendPrivateResponse(const Result<BufferChain>& frame);
  void rejectApiVersions(net::Connection& connection, const protocol::RequestFrame& request);
  /// Counts a request that no handler sees.
  void countUnhandled(protocol::ApiKey api, ErrorCode error, std::uint64_t responseBytes) const;
  void noteSoftware(const protocol::RequestFrame& request);
  [[nodiscard]] RequestContext contextOf(const net::Connection& connection,
                                         const protocol::RequestFrame& request) const;
  /// Resumes reading after the response to the current request.
  void onRequestDone();
  void sendQueuedSoon();
  void sendQueued();
  void endTurn();
  [[nodiscard]] bool mayKeepReading(const net::Connection& connection) const;
  void continueReading();

  [[nodiscard]] bool hasRequestQuota(const RequestContext& request) const;
  [[nodiscard]] Millis requestThrottle(const RequestContext& request) const;
  void chargeRequestTime(const RequestContext& request) const;
  void throttleFor(Millis time);
  void endThrottle();
  /// Closes a connection beyond the limits, after its delay.
  void refuse();

  Server* server_;  ///< null once the server is gone
  std::weak_ptr<net::Connection> connection_;
  std::string listener_;
  std::string ip_;
  SecurityProtocol protocol_;
  Stage stage_ = Stage::Negotiating;
  TimePoint opened_;
  TimePoint stageBegan_ = opened_;
  std::optional<authentication::SaslServerAuthenticator> sasl_;
  const authentication::PrincipalBuilder& principals_;  ///< the server's
  std::optional<std::string> certificateUser_;
  std::string excess_;  ///< the limit that this connection exceeds, if any
  bool awaitsBroker_ = false;
  TimePoint throttledUntil_ = TimePoint::min();
  Timer throttle_;  ///< set while a quota keeps the connection from being read
  std::string softwareName_;
  std::string softwareVersion_;
  bool busy_ = false;    ///< a request waits for its response
  bool paused_ = false;  ///< reading is paused for a pending request, for unread responses, or for fairness
  bool turnEnded_ = false;
  int servedInTurn_ = 0;
  Duration spentInTurn_ = {};
  TimePoint received_ = {};                 ///< when the current request arrived
  std::size_t receivedBytes_ = 0;           ///< its size, with the length prefix
  InlineFunction<void(), 64> clientEnded_;  ///< the current request's whenClientEnds() callback
  std::shared_ptr<std::function<void()>> whenClosed_ = std::make_shared<std::function<void()>>();
  bool serving_ = false;                          ///< inside a handler's call
  std::list<std::optional<BufferChain>> queued_;  ///< responses to overlapping requests; nullopt until each is ready
  bool isSendPosted_ = false;
  Buffer deferred_;  ///< a request that waits until queued_ is empty
};

}  // namespace klamm::broker::server
