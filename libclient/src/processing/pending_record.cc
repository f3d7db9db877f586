#include "processing/pending_record.h"

#include <klamm/detail/record_decoding.h>

#include <cstring>
#include <optional>
#include <utility>

#include "base/buffer.h"

namespace klamm::processing {

RecordCopy::RecordCopy(std::string_view topic, const detail::RecordRun& run, BytesView encoded) : run_(run) {
  auto bytes = allocateShared(topic.size() + encoded.size());
  std::memcpy(bytes.get(), topic.data(), topic.size());
  std::memcpy(bytes.get() + topic.size(), encoded.data(), encoded.size());
  run_.first = bytes.get() + topic.size();
  bytes_ = std::move(bytes);
}

BytesRecord RecordCopy::view(std::int32_t partition, bool isRetry) const {
  const detail::RawRecord raw = detail::decodeRecord(run_, run_.first);
  BytesRecord record = detail::plainRecord<BytesView, BytesView>({{}, partition}, run_, raw, bytes_);
  record.topic = asText({static_cast<const std::byte*>(bytes_.get()), run_.first});
  if (!isRetry) return record;
  const ErrorHeaders origin = readRetryHeaders(record.headers);
  record.partition = origin.partition.value_or(-1);
  record.offset = origin.offset.value_or(-1);
  record.timestamp = origin.timestamp.value_or(record.timestamp);
  record.timestampType = origin.timestampType.value_or(record.timestampType);
  record.leaderEpoch = std::nullopt;
  return record;
}

BytesView RecordCopy::encodedHeaders() const noexcept {
  const detail::RawRecord raw = detail::decodeRecord(run_, run_.first);
  return {raw.headers, raw.end};
}

}  // namespace klamm::processing
