#pragma once
// Calls a list of interceptors and catches their exceptions.

#include <klamm/config.h>
#include <klamm/detail/cancellation.h>
#include <klamm/detail/export.h>
#include <klamm/exceptions.h>

#include <memory>
#include <string_view>
#include <utility>
#include <vector>

namespace klamm::detail {

/// Writes the current exception to the client's log. Call it only inside a catch block.
KLAMM_EXPORT void logInterceptorException(const Config& config, std::string_view method) noexcept;

/// Converts the current exception to an error. Call it only inside a catch block.
[[nodiscard]] KLAMM_EXPORT Error currentExceptionAsError() noexcept;

/// A client's interceptors, in order. Threading: immutable.
template <class Interceptor>
class InterceptorChain {
 public:
  using List = std::vector<std::shared_ptr<Interceptor>>;

  /// Logs to the logger of `config`. Throws ConfigException if an interceptor is null.
  InterceptorChain(List interceptors, const Config& config);

  /// Calls `call` with each interceptor. Logs any exception under the name `method`, and continues.
  template <class Call>
  void forEach(std::string_view method, Call call) const noexcept;

  /// Closes each interceptor.
  void close() const noexcept;

  /// Returns a configuration that holds only the logger and the client.id, for its lines.
  [[nodiscard]] const Config& logging() const noexcept { return logging_; }

 private:
  List interceptors_;
  Config logging_;
};

// Implementation details follow.

template <class Interceptor>
InterceptorChain<Interceptor>::InterceptorChain(List interceptors, const Config& config)
    : interceptors_(std::move(interceptors)) {
  for (const auto& interceptor : interceptors_) {
    if (!interceptor) throwError({ErrorCode::InvalidClientConfig, "an interceptor is null"});
  }
  if (config.hasLogger()) logging_.setLogger(config.logSink(), config.logThreshold());
  if (const auto id = config.find("client.id")) logging_.setUnchecked("client.id", *id);
}

template <class Interceptor>
template <class Call>
void InterceptorChain<Interceptor>::forEach(std::string_view method, Call call) const noexcept {
  const CancellationGuard noCancel;
  for (const auto& interceptor : interceptors_) {
    try {
      call(*interceptor);
    } catch (...) {
      logInterceptorException(logging_, method);
    }
  }
}

template <class Interceptor>
void InterceptorChain<Interceptor>::close() const noexcept {
  forEach("close", [](Interceptor& interceptor) { interceptor.close(); });
}

}  // namespace klamm::detail
