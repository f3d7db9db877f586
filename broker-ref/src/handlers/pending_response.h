#pragma once
// A response that waits for several callbacks.

#include <cstddef>
#include <memory>
#include <utility>

#include "base/check.h"
#include "coordinator/common/respond.h"

namespace klamm::broker::handlers {

/// A response whose entries are filled by callbacks. It is sent after the last one. Threading: the loop.
template <class Response>
struct PendingResponse {
  coordinator::Respond<Response> send;
  Response response = {};
  std::size_t unfinished = 1;  ///< pending callbacks, plus one while iterating over the request

  [[nodiscard]] static std::shared_ptr<PendingResponse> make(coordinator::Respond<Response> send) {
    return std::make_shared<PendingResponse>(PendingResponse{std::move(send)});
  }
  void finishOne() {
    KLAMM_CHECK(unfinished > 0);
    --unfinished;
    if (unfinished == 0) send(std::move(response));
  }
};

}  // namespace klamm::broker::handlers
