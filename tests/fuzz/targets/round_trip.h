#pragma once
// Invariants of every message that decodes.

#include "fuzz/targets/fuzz.h"
#include "support/fixtures/random_message.h"

namespace klamm::fuzz {

/// Decodes `body`. The result must encode to the predicted size, and decode to the same value again.
inline void roundTrip(const protocol::MessageInfo& info, const Buffer& body, std::int16_t version) {
  protocol::test::AnyMessage message(info);
  const auto read = protocol::decodeInto(message.get(), body, version);
  if (!read) {
    demandTyped(read.error());
    return;
  }
  demand(*read <= body.size(), "read beyond the end:", info.name);

  const protocol::ConstMessage decoded = std::as_const(message).get();
  const auto size = protocol::encodedSize(decoded, version);
  const auto bytes = protocol::test::encodeAny(decoded, version);
  demand(bytes.has_value(), "cannot encode a decoded message:", info.name);
  demand(size && *size == bytes->size(), "the predicted size differs from the encoded size:", info.name);

  protocol::test::AnyMessage again(info);
  const auto readAgain = protocol::decodeInto(again.get(), *bytes, version);
  demand(readAgain && *readAgain == bytes->size(), "cannot decode a re-encoded message:", info.name);
  // Compare as text, because a float64 may be NaN.
  demand(protocol::toString(decoded) == protocol::toString(std::as_const(again).get()),
         "the message changes in a round trip:", info.name);
  const auto bytesAgain = protocol::test::encodeAny(std::as_const(again).get(), version);
  demand(bytesAgain && *bytesAgain == *bytes, "the bytes change in a round trip:", info.name);
  demand(!protocol::toJson(decoded, version).empty(), "toJson() returned nothing:", info.name);
}

}  // namespace klamm::fuzz
