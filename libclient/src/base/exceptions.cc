#include <klamm/exceptions.h>

namespace klamm {

TopicPartitions InvalidOffsetException::partitions() const {
  TopicPartitions partitions;
  for (const auto& position : error().details().positions) partitions.push_back(position.first);
  return partitions;
}

OffsetMap LogTruncationException::divergentOffsets() const {
  return error().details().divergentOffsets.value_or(OffsetMap());
}

void throwError(Error error) {
  if (error.code() == ErrorCode::OffsetOutOfRange && error.details().divergentOffsets)
    throw LogTruncationException(std::move(error));
  switch (error.code()) {
#define KLAMM_ERROR(code, name, kafkaName, exception, retriable, sentence) \
  case ErrorCode::name:                                                    \
    throw exception(std::move(error));
#include <klamm/errors.def>
#undef KLAMM_ERROR
  }
  throw KafkaException(std::move(error));
}

std::exception_ptr exceptionOf(const Error& error) noexcept {
  try {
    throwError(error);
  } catch (...) {
    return std::current_exception();
  }
}

}  // namespace klamm
