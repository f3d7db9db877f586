#pragma once
// A Fetch request in flight.

#include <functional>
#include <optional>
#include <utility>

#include "client/network/call.h"
#include "consumer/fetch/fetch_preview.h"
#include "protocol/01_fetch.h"

namespace klamm::consumer {

/// Reports when a large response starts to arrive. Then reports the offsets at which it will end as soon as they are
/// known, often well before it is complete. Set both `onStart` and `onPreview`, or neither.
/// Threading: see Call. All callbacks run on the I/O thread.
class FetchCall final : public client::TypedCall<protocol::FetchRequest> {
 public:
  using StartCallback = std::function<void()>;
  using PreviewCallback = std::function<void(const FetchPreview&)>;

  FetchCall(protocol::FetchRequest request, const client::CallOptions& options, StartCallback onStart,
            PreviewCallback onPreview, client::ResponseCallback<protocol::FetchRequest> callback)
      : TypedCall(options, std::move(callback)),
        request_(std::move(request)),
        onStart_(std::move(onStart)),
        onPreview_(std::move(onPreview)) {}

  [[nodiscard]] Result<const protocol::FetchRequest*> request(std::int16_t) override { return &request_; }
  void onResponseBegun(BytesView front, std::int16_t version) override {
    if (!onPreview_) return;
    if (!preview_) {
      preview_.emplace(version);
      onStart_();
    }
    const FetchPreview::Progress progress = preview_->scan(front);
    if (progress == FetchPreview::Progress::NotYet) return;
    const PreviewCallback onPreview = std::exchange(onPreview_, nullptr);
    if (progress == FetchPreview::Progress::Known) onPreview(*preview_);
  }

 private:
  protocol::FetchRequest request_;
  StartCallback onStart_;
  PreviewCallback onPreview_;
  std::optional<FetchPreview> preview_;
};

}  // namespace klamm::consumer
