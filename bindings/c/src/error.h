#pragma once
// Error objects, and the boundary that turns exceptions into error codes.

#include <klamm.h>
#include <klamm/error.h>
#include <klamm/exceptions.h>

#include <cstdint>
#include <exception>
#include <memory>
#include <new>
#include <string>
#include <utility>

#include "base/result.h"
#include "handle.h"

/// Implements klamm_error_t. Threading: immutable.
struct klamm_error : klamm::c::Handle<klamm::c::HandleKind::Error> {
  std::int32_t code = KLAMM_OK;
  const char* name = "NONE";
  bool retriable = false;
  bool abortable = false;
  bool fatal = false;
  std::string message = {};
  std::shared_ptr<const klamm_partitions> partitions = {};
  std::shared_ptr<const klamm_partitions> divergentOffsets = {};
};

namespace klamm::c {

[[nodiscard]] klamm_error describe(const Error& error);

/// Returns a static error object for use when allocation fails.
[[nodiscard]] const klamm_error& outOfMemory() noexcept;

/// Returns the error's code. Also creates an error object if `out` is not null.
[[nodiscard]] std::int32_t report(klamm_error_t** out, const Error& error) noexcept;
[[nodiscard]] std::int32_t reportOutOfMemory(klamm_error_t** out) noexcept;
[[nodiscard]] std::int32_t reportUnexpected(klamm_error_t** out, const char* what) noexcept;

/// Runs the body of a C function and converts its error or exception to a code. The unwinding of a cancelled thread
/// passes through.
template <class Body>
[[nodiscard]] std::int32_t guarded(klamm_error_t** out, Body&& body) {
  if (out != nullptr) *out = nullptr;
  try {
    const Status status = body();
    if (status) [[likely]]
      return KLAMM_OK;
    return report(out, status.error());
  } catch (const KafkaException& e) {
    return report(out, e.error());
  } catch (const std::bad_alloc&) {
    return reportOutOfMemory(out);
  } catch (const std::exception& e) {
    return reportUnexpected(out, e.what());
  }
}

[[nodiscard]] inline std::unexpected<Error> illegalArgument(const char* what) {
  return fail(ErrorCode::IllegalArgument, what);
}

/// Like the overload above, but validates a handle first.
template <class T, class Body>
[[nodiscard]] std::int32_t guarded(T* handle, klamm_error_t** out, Body&& body) {
  const std::int32_t code = guarded(out, [&]() -> Status {
    if (!isA(handle))
      return illegalArgument(handle == nullptr ? "the handle is NULL" : "the handle has the wrong type or was freed");
    return body();
  });
  if constexpr (requires { ++handle->interruptedCalls; }) {
    if (code == KLAMM_WAKEUP) ++handle->interruptedCalls;
  }
  return code;
}

}  // namespace klamm::c
