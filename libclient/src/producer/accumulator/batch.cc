#include "producer/accumulator/batch.h"

#include <algorithm>
#include <exception>
#include <new>

#include "producer/accumulator/topic.h"

namespace klamm::producer {
namespace {

Error recordError(const Completion& completion, std::int32_t index) {
  const auto at = std::find_if(completion.recordErrors.begin(), completion.recordErrors.end(),
                               [index](const auto& entry) { return entry.batchIndex == index; });
  // The broker returns one code per batch. If several records are invalid, we cannot tell which one it applies to.
  const ErrorCode code = completion.recordErrors.size() == 1 ? completion.error.code() : ErrorCode::InvalidRecord;
  if (at != completion.recordErrors.end()) return {code, at->message};
  return ErrorCode::BatchRejected;
}

/// Never throws, so every callback runs even if there is no memory for the error details.
Error errorOf(const Completion& completion, std::int32_t index) noexcept {
  try {
    return recordError(completion, index);
  } catch (const std::bad_alloc&) {
    return completion.error.code();
  }
}

}  // namespace

bool Completion::run(const Log& log) noexcept {
  std::int32_t callbackCount = 0;
  RecordMetadata sent{.topic = std::string_view(queue->topic.name), .partition = queue->partition};
  callbacks.forEach([&](const RecordCallbacks::Record& record, RecordCallbacks::Callback callback) {
    ++callbackCount;
    sent.timestamp = logAppendTime != record::kNoTimestamp ? logAppendTime : record.timestamp;
    sent.serializedKeySize = record.keySize;
    sent.serializedValueSize = record.valueSize;
    sent.offset = error || baseOffset < 0 ? -1 : baseOffset + record.index;
    try {
      if (recordErrors.empty()) [[likely]]
        callback(sent, error);
      else
        callback(sent, errorOf(*this, record.index));
    } catch (const std::exception& thrown) {
      log.error("{}-{}: a send callback threw: {}", sent.topic, sent.partition, thrown.what());
    } catch (...) {
      log.error("{}-{}: a send callback threw an object that is not a std::exception", sent.topic, sent.partition);
    }
  });
  return error && callbackCount < records;
}

}  // namespace klamm::producer
