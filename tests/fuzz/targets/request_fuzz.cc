// A request frame without its size: | api key int16 | version int16 | correlation id | ... | body |

#include "fuzz/targets/round_trip.h"
#include "protocol/frame.h"

void klamm::fuzz::run(BytesView input) {
  const auto frame = protocol::parseRequest(Buffer::copyOf(input));
  if (!frame) {
    demandTyped(frame.error());
    return;
  }
  if (frame->api == nullptr || !frame->api->versions.contains(frame->version())) return;
  roundTrip(*frame->api->request, frame->body, frame->version());
}
