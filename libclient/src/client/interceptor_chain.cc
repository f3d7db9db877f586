#include <klamm/detail/interceptor_chain.h>

#include <exception>
#include <new>

#include "client/config/config_table.h"

namespace klamm::detail {
namespace {

/// The text is valid until the caller's catch block ends.
const char* currentExceptionText() noexcept {
  try {
    throw;
  } catch (const std::exception& thrown) {
    return thrown.what();
  } catch (...) {
    return "an object that is not a std::exception";
  }
}

}  // namespace

void logInterceptorException(const Config& config, std::string_view method) noexcept {
  try {
    client::logOf(config).warn("ignoring an exception from an interceptor's {}(): {}", method, currentExceptionText());
  } catch (...) {  // copying the sink failed, so the line is dropped
  }
}

Error currentExceptionAsError() noexcept try {
  try {
    throw;
  } catch (const KafkaException& thrown) {
    return thrown.error();
  } catch (const std::bad_alloc&) {
    throw;
  } catch (...) {
    return {ErrorCode::IllegalArgument, currentExceptionText()};
  }
} catch (const std::bad_alloc&) {
  return ErrorCode::BufferExhausted;
}

}  // namespace klamm::detail
