#pragma once
// Applies metadata changes locally if this node leads the quorum, and forwards them to the leader otherwise.

#include <deque>
#include <functional>
#include <memory>

#include "base/lifetime.h"
#include "base/logging.h"
#include "controller/quorum_controller.h"
#include "handlers/forwarder.h"
#include "net/loop.h"
#include "node/controller_channel.h"

namespace klamm::broker {

/// Without a leader, a request waits until there is one or its timeout expires. If a response is lost, the request is
/// resent, as in Kafka. The first attempt may have succeeded, so the retry may report that the topic exists.
///
/// A client's request travels in an Envelope, and its handler runs on the controller. If the controller is too old for
/// that, the handler runs here, and sends the permitted changes in this node's name.
///
/// Threading: the loop.
class ControllerProxy final : public controller::ControllerClient, public Forwarder {
 public:
  /// Returns the latest image that this broker has applied.
  using CurrentImage = std::function<const image::ClusterImage&()>;
  ControllerProxy(controller::QuorumController& local, const raft::RaftDriver& raft, ControllerChannel& channel,
                  net::Loop& loop, CurrentImage image, std::size_t maxFrame = std::size_t{100} * 1024 * 1024,
                  Log log = {})
      : local_(local),
        raft_(raft),
        channel_(channel),
        loop_(loop),
        image_(std::move(image)),
        maxFrame_(maxFrame),
        log_(std::move(log)) {}

#define KLAMM_CHANGE(method, Api, Change)                                                               \
  void method(protocol::Api##Request request, controller::Done<protocol::Api##Response> done) override; \
  void forward(RequestOrigin<protocol::Api##Request> origin, protocol::Api##Request request,            \
               controller::Done<protocol::Api##Response> done) override;
#include "controller/changes.def"
  void describeQuorum(controller::Done<controller::QuorumDescription> done) override;

  /// Call after applying an image. It may contain changes whose responses are being held.
  void onImageChanged();

 private:
  template <class Request>
  struct Call;
  template <class Request>
  void submit(Call<Request> call);
  template <class Request>
  void attempt(std::shared_ptr<Call<Request>> call);
  template <class Request>
  void sendPlain(std::int32_t leader, std::shared_ptr<Call<Request>> call);
  template <class Request>
  void sendEnvelope(std::int32_t leader, std::shared_ptr<Call<Request>> call);
  template <class Request>
  void giveUp(std::shared_ptr<Call<Request>> call, ErrorCode error);
  template <class Request>
  void retryLater(std::shared_ptr<Call<Request>> call);
  template <class Request>
  void deliver(std::shared_ptr<Call<Request>> call, typename Request::Response response);

  /// A response that is held until this broker's image reflects it, or until a deadline.
  struct HeldResponse {
    std::function<bool(const image::ClusterImage&)> isVisible = {};
    std::function<void()> respond = {};
    TimePoint until = {};
  };
  void holdUntilVisible(HeldResponse response);

  controller::QuorumController& local_;
  const raft::RaftDriver& raft_;
  ControllerChannel& channel_;
  net::Loop& loop_;
  CurrentImage image_;
  std::size_t maxFrame_;  ///< socket.request.max.bytes, which the controllers are assumed to share
  Log log_;
  std::deque<HeldResponse> held_;
  Lifetime lifetime_;
};

}  // namespace klamm::broker
