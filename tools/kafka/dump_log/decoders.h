#pragma once
// Decodes records for --print-data-log, as text or as the messages of Kafka's internal logs.

#include <optional>
#include <string>

#include "record/record_view.h"

namespace klamm::tools::dump {

enum class Decoder { Text, Offsets, ClusterMetadata, TransactionLog, ShareGroupState };

/// The printable key and payload, if present.
struct RecordContents {
  std::optional<std::string> key = {};
  std::optional<std::string> payload = {};
};

[[nodiscard]] RecordContents decodeContents(Decoder decoder, const record::RecordView& record);

/// Describes any type of control record, for example " endTxnMarker: COMMIT coordinatorEpoch: 0".
[[nodiscard]] std::string describeControlRecord(const record::RecordView& record);

/// Decodes text as Java does: every invalid UTF-8 byte becomes U+FFFD.
[[nodiscard]] std::string javaText(BytesView bytes);

}  // namespace klamm::tools::dump
