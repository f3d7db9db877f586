#pragma once
// The inside of a SchemaRegistry, and the place where its errors become exceptions.

#include <klamm/serdes/schema_registry.h>

#include <memory>
#include <utility>

#include "serdes/registry_client.h"

namespace klamm::serdes {

/// Throws a refusal as SchemaRegistryException if there is a `call`.
[[noreturn]] void throwRegistryError(const Error& error, const RegistryCall* call = nullptr);

template <class T>
T orThrow(Result<T> result, const RegistryCall* call = nullptr) {
  if (!result) throwRegistryError(result.error(), call);
  return *std::move(result);
}

}  // namespace klamm::serdes

/// Threading: immutable.
struct klamm::detail::RegistryState {
  /// SchemaRegistry::connect() with another clock or HTTP client.
  static SchemaRegistry connect(const Config& config, serdes::RegistryEnvironment environment);
  static const RegistryState& of(const SchemaRegistry& registry);

  /// Calls one method of a new RegistryCall, and throws its error.
  template <class Method, class... Arguments>
  auto invoke(Method method, const Arguments&... arguments) const {
    serdes::RegistryCall call = client->call();
    return serdes::orThrow((call.*method)(arguments...), &call);
  }

  Config config = {};
  std::shared_ptr<serdes::RegistryClient> client = {};
};
