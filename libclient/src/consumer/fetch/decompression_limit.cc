// Reads the limit on a decompressed batch from the configuration, and names its key in errors. Java's consumer has no
// such limit, and its producer can write a batch that exceeds our default. Without a way to raise the limit, no
// consumer could read that batch. These functions keep no state, so any thread may call them.

#include "consumer/fetch/decompression_limit.h"

#include <algorithm>
#include <cstdint>
#include <string>

#include "base/format.h"
#include "base/text.h"

namespace klamm::consumer {
namespace {

constexpr const char* kLimitKey = "receive.message.max.bytes";

}  // namespace

Result<std::size_t> decompressionLimitOf(const Config& config) {
  const std::string value = config.find(kLimitKey).value_or("");
  if (value.empty()) return kMaxDecompressedBatch;

  const auto bytes = parseDecimal<std::int32_t>(trimmed(value));
  if (!bytes || *bytes < 0)
    return fail(ErrorCode::InvalidClientConfig, formatted("{} must be an integer from 0 to {}", kLimitKey, INT32_MAX));
  // A lower value does not count. Configurations for librdkafka set it as the size of a response, and batches that Java
  // reads would then fail.
  return std::max(static_cast<std::size_t>(*bytes), kMaxDecompressedBatch);
}

Error withLimitAdvice(const Error& error) {
  if (error.code() != ErrorCode::MessageTooLarge) return error;
  return {error.code(), formatted("{}, a limit that {} can raise", error.context(), kLimitKey)};
}

}  // namespace klamm::consumer
