#pragma once
// Deferred responses, which wait for a rebalance or for records to commit.

#include <klamm/error.h>

#include <memory>
#include <utility>
#include <vector>

#include "base/inline_function.h"
#include "base/make_derived.h"
#include "coordinator/common/responses.h"

namespace klamm::broker::coordinator {

/// Sends the response of one request; called exactly once. Threading: called on the loop of the shard.
template <class Response>
using Respond = InlineFunction<void(Response)>;

/// A response that is sent once all records it may depend on are committed. If they fail to commit,
/// `setFailure(Response&, ErrorCode)` (responses.h) turns it into an error. Threading: the shard's thread.
class PendingReply {
 public:
  template <class Response>
  PendingReply(Respond<Response> respond, Response response)
      : reply_(makeDerived<AnyReply, TypedReply<Response>>(std::move(respond), std::move(response))) {}

  /// Sends the response, unchanged if `error` is None. Call it once.
  void send(ErrorCode error) { reply_->send(error); }

 private:
  struct AnyReply {
    virtual ~AnyReply() = default;
    virtual void send(ErrorCode error) = 0;
  };
  template <class Response>
  struct TypedReply final : AnyReply {
    TypedReply(Respond<Response> respond, Response response)
        : respond_(std::move(respond)), response_(std::move(response)) {}
    void send(ErrorCode error) override {
      if (error != ErrorCode::None) setFailure(response_, error);
      respond_(std::move(response_));
    }
    Respond<Response> respond_;
    Response response_;
  };
  std::unique_ptr<AnyReply> reply_;
};

}  // namespace klamm::broker::coordinator
