#include <klamm/error.h>
#include <klamm/exceptions.h>

#include "base/error_text.h"
#include "base/format.h"
#include "base/never_destroyed.h"

namespace klamm {
namespace {

struct Row {
  ErrorCode code;
  std::string_view name;
  std::string_view sentence;
  bool retriable;
};

constexpr Row kRows[] = {
#define KLAMM_ERROR(code, name, kafkaName, exception, retriable, sentence) \
  {ErrorCode::name, kafkaName, sentence, retriable},
#include <klamm/errors.def>
#undef KLAMM_ERROR
};

/// Wire codes come first, in ascending order from -1. Local codes follow, in descending order from -1001.
constexpr std::size_t kWireCodes = [] {
  std::size_t count = 0;
  for (const Row& row : kRows) count += static_cast<int>(row.code) >= -1 ? 1 : 0;
  return count;
}();

const Row& rowOf(ErrorCode code) noexcept {
  const int number = static_cast<int>(code);
  if (number >= -1 && static_cast<std::size_t>(number + 1) < kWireCodes) return kRows[number + 1];
  const std::size_t local = kWireCodes + static_cast<std::size_t>(-1001 - number);
  if (number <= -1001 && local < std::size(kRows)) return kRows[local];
  return kRows[0];
}

/// A context may quote a peer, which must not control a terminal. Line breaks stay, because a list of problems has
/// them.
std::string withControlsEscaped(std::string_view text) {
  std::string escaped;
  escaped.reserve(text.size());
  for (std::size_t at = 0; at < text.size(); ++at) {
    const auto byte = static_cast<unsigned char>(text[at]);
    if (byte == 0xC2 && at + 1 < text.size() && (static_cast<unsigned char>(text[at + 1]) & 0xE0) == 0x80) {
      ++at;
      escaped += formatted("\\u{:04x}", static_cast<unsigned char>(text[at]));
    } else if ((byte < 0x20 && byte != '\n' && byte != '\t') || byte == 0x7F) {
      escaped += formatted("\\x{:02x}", byte);
    } else {
      escaped += text[at];
    }
  }
  return escaped;
}

}  // namespace

std::string_view errorName(ErrorCode code) noexcept { return rowOf(code).name; }
std::string_view errorSentence(ErrorCode code) noexcept { return rowOf(code).sentence; }
bool isRetriable(ErrorCode code) noexcept { return rowOf(code).retriable; }

ErrorCode errorFromWire(std::int16_t number) noexcept {
  return number < -1 ? ErrorCode::UnknownServerError : rowOf(static_cast<ErrorCode>(number)).code;
}

std::string Error::message() const {
  std::string text = withControlsEscaped(context_.empty() ? errorSentence(code_) : std::string_view(context_));
  const std::string name = formatted(" ({})", errorName(code_));
  if (const std::size_t cause = text.find(kCauseSeparator); cause != std::string::npos) return text.insert(cause, name);
  if (!text.ends_with(name)) text += name;  // the context may end in the message of a cause with the same code
  return text;
}

Error Error::asFatal() const {
  Error copy = *this;
  copy.isFatal_ = true;
  return copy;
}

const ErrorDetails& Error::details() const noexcept {
  static NeverDestroyed<ErrorDetails> none;
  return details_ ? *details_ : *none;
}

Error Error::withDetails(ErrorDetails details) const {
  Error copy = *this;
  copy.details_ = std::make_shared<const ErrorDetails>(std::move(details));
  return copy;
}

bool Error::fatal() const noexcept {
  switch (code_) {
    case ErrorCode::ProducerFenced:
    case ErrorCode::InvalidProducerIdMapping:
    case ErrorCode::TransactionalIdAuthorizationFailed:
    case ErrorCode::FencedInstanceId:
    case ErrorCode::UnsupportedVersion:
    case ErrorCode::SaslAuthenticationFailed:
    case ErrorCode::UnsupportedSaslMechanism:
    case ErrorCode::IllegalSaslState:
    case ErrorCode::TlsFailed:
    case ErrorCode::BootstrapResolutionFailed:
    case ErrorCode::Closed:
      return true;
    default:
      return isFatal_;
  }
}

}  // namespace klamm
