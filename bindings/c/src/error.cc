#include "error.h"

#include <limits>
#include <memory>

#include "base/never_destroyed.h"
#include "partitions.h"

namespace klamm::c {
namespace {

const char* nameOf(std::int32_t code) noexcept {
  if (code == KLAMM_OUT_OF_MEMORY) return "OUT_OF_MEMORY";
  if (code == KLAMM_UNEXPECTED) return "UNEXPECTED";
  using Number = std::numeric_limits<std::int16_t>;
  const bool fits = code >= Number::min() && code <= Number::max();
  // The names are string literals, so they are NUL-terminated.
  return errorName(fits ? static_cast<ErrorCode>(code) : ErrorCode::UnknownServerError).data();
}

klamm_error errorOfBinding(std::int32_t code, const char* message) {
  klamm_error error;
  error.code = code;
  error.name = nameOf(code);
  error.message = message;
  return error;
}

}  // namespace

klamm_error describe(const Error& error) {
  klamm_error described;
  described.code = static_cast<std::int32_t>(error.code());
  described.name = nameOf(described.code);
  described.retriable = error.retriable();
  described.abortable = error.abortable();
  described.fatal = error.fatal();
  described.message = error.message();
  const ErrorDetails& details = error.details();
  auto subjects = details.positions;
  for (const std::string& topic : details.topics) subjects[{topic, -1}] = -1;
  if (!subjects.empty()) described.partitions = listOf(subjects);
  if (details.divergentOffsets) described.divergentOffsets = listOf(*details.divergentOffsets);
  return described;
}

const klamm_error& outOfMemory() noexcept {
  static NeverDestroyed<klamm_error> object(errorOfBinding(KLAMM_OUT_OF_MEMORY, "out of memory"));
  return *object;
}

std::int32_t report(klamm_error_t** out, const Error& error) noexcept {
  const auto code = static_cast<std::int32_t>(error.code());
  if (out == nullptr) return code;
  try {
    *out = new klamm_error(describe(error));
  } catch (const std::bad_alloc&) {
    return reportOutOfMemory(out);
  } catch (...) {
    *out = nullptr;
  }
  return code;
}

std::int32_t reportOutOfMemory(klamm_error_t** out) noexcept {
  // The object is never modified, and klamm_error_free() does not free it.
  if (out != nullptr) *out = const_cast<klamm_error*>(&outOfMemory());
  return KLAMM_OUT_OF_MEMORY;
}

std::int32_t reportUnexpected(klamm_error_t** out, const char* what) noexcept {
  if (out == nullptr) return KLAMM_UNEXPECTED;
  try {
    *out = new klamm_error(errorOfBinding(KLAMM_UNEXPECTED, what));
    return KLAMM_UNEXPECTED;
  } catch (...) {
    return reportOutOfMemory(out);
  }
}

}  // namespace klamm::c

using klamm::c::isA;

const char* klamm_version(void) { return KLAMM_VERSION; }

int32_t klamm_error_code(const klamm_error_t* error) { return isA(error) ? error->code : KLAMM_OK; }
const char* klamm_error_name(const klamm_error_t* error) { return isA(error) ? error->name : "NONE"; }
const char* klamm_error_message(const klamm_error_t* error) { return isA(error) ? error->message.c_str() : ""; }
int32_t klamm_error_is_retriable(const klamm_error_t* error) { return isA(error) && error->retriable ? 1 : 0; }
int32_t klamm_error_is_abortable(const klamm_error_t* error) { return isA(error) && error->abortable ? 1 : 0; }
int32_t klamm_error_is_fatal(const klamm_error_t* error) { return isA(error) && error->fatal ? 1 : 0; }
const klamm_partitions_t* klamm_error_partitions(const klamm_error_t* error) {
  return isA(error) ? error->partitions.get() : nullptr;
}
const klamm_partitions_t* klamm_error_divergent_offsets(const klamm_error_t* error) {
  return isA(error) ? error->divergentOffsets.get() : nullptr;
}
void klamm_error_free(klamm_error_t* error) {
  if (isA(error) && error != &klamm::c::outOfMemory()) delete error;
}
const char* klamm_error_code_name(int32_t code) { return klamm::c::nameOf(code); }
