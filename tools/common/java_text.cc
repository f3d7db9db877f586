#include "common/java_text.h"

#include <algorithm>

#include "base/format.h"
#include "base/text.h"

namespace klamm::tools {
namespace {

/// Returns the exception's name from errors.def. In Java, a few of these are outside the package of protocol errors.
std::string_view exceptionName(ErrorCode code) {
  switch (code) {
#define KLAMM_ERROR(number, name, kafkaName, exception, retriable, sentence) \
  case ErrorCode::name:                                                      \
    return #exception;
#include <klamm/errors.def>
#undef KLAMM_ERROR
  }
  return "UnknownServerException";
}

std::string_view packageOf(std::string_view exception) {
  if (exception == "KafkaException") return "org.apache.kafka.common.";
  if (exception == "ConfigException") return "org.apache.kafka.common.config.";
  if (exception == "BufferExhaustedException") return "org.apache.kafka.clients.producer.";
  if (exception == "IllegalStateException" || exception == "IllegalArgumentException") return "java.lang.";
  if (exception == "ConcurrentModificationException") return "java.util.";
  for (const std::string_view consumers :
       {"CommitFailedException", "RetriableCommitFailedException", "NoOffsetForPartitionException"})
    if (exception == consumers) return "org.apache.kafka.clients.consumer.";
  return "org.apache.kafka.common.errors.";
}

}  // namespace

std::string javaClassOf(ErrorCode code) {
  const std::string_view exception = exceptionName(code);
  return std::string(packageOf(exception)).append(exception);
}

std::string escapedBytes(std::string_view bytes) {
  std::string text;
  for (const char c : bytes) {
    if (c >= ' ' && c <= '~' && c != '\\')
      text += c;
    else
      text += formatted("\\x{:02X}", static_cast<unsigned char>(c));
  }
  return text;
}

std::optional<std::string> javaUuid(std::string_view text) {
  if (std::count(text.begin(), text.end(), '-') != 4) return std::nullopt;
  std::string uuid;
  for (const std::size_t width : {8U, 4U, 4U, 4U, 12U}) {
    const std::string group = lowerCase(text.substr(0, text.find('-')));
    if (group.empty() || group.size() > width || group.find_first_not_of("0123456789abcdef") != std::string::npos)
      return std::nullopt;
    uuid.append(uuid.empty() ? "" : "-").append(width - group.size(), '0').append(group);
    text.remove_prefix(std::min(group.size() + 1, text.size()));
  }
  return uuid;
}

}  // namespace klamm::tools
