// | api key int16 | version int16 | a response frame without its size |

#include <algorithm>

#include "consumer/fetch/fetch_preview.h"
#include "fuzz/targets/round_trip.h"
#include "protocol/frame.h"

namespace klamm::fuzz {
namespace {

/// A consumer previews a Fetch response while it arrives. The result must not depend on how the bytes are split.
void lookAhead(BytesView frame, std::int16_t version) {
  using consumer::FetchPreview;
  FetchPreview atOnce(version);
  FetchPreview bitByBit(version);
  const FetchPreview::Progress progress = atOnce.scan(frame);
  const std::size_t step = 1 + frame.size() / 64;
  for (std::size_t available = 0; available < frame.size(); available += step)
    (void)bitByBit.scan(frame.first(available));
  demand(bitByBit.scan(frame) == progress, "preview progress depends on how the response bytes were split");
  const auto same = [](const FetchPreview::Partition& left, const FetchPreview::Partition& right) {
    return left.topic == right.topic && left.topicId == right.topicId && left.index == right.index &&
           left.next == right.next;
  };
  demand(std::equal(atOnce.partitions().begin(), atOnce.partitions().end(), bitByBit.partitions().begin(),
                    bitByBit.partitions().end(), same),
         "previewed partitions depend on how the response bytes were split");
  demand(atOnce.partitions().size() <= frame.size(), "a response has more partitions than bytes");
}

}  // namespace
}  // namespace klamm::fuzz

void klamm::fuzz::run(BytesView bytes) {
  Input input(bytes);
  const protocol::ApiInfo* api = protocol::findApi(static_cast<std::int16_t>(input.uint16()));
  const auto version = static_cast<std::int16_t>(input.uint16());
  if (api == nullptr || !api->versions.contains(version)) return;
  const Buffer frame = Buffer::copyOf(input.rest());
  if (api->key == protocol::ApiKey::Fetch) lookAhead(frame.view(), version);
  const auto id = protocol::correlationIdOf(frame.view());
  const auto parsed = protocol::parseResponse(frame, api->key, version);
  if (!parsed) {
    demandTyped(parsed.error());
    return;
  }
  demand(id && *id == parsed->correlationId, "correlationIdOf() and parseResponse() disagree");
  roundTrip(*api->response, parsed->body, version);
}
