#pragma once
// Loads a library when it is first needed, so that programs that never need it run without it.

#include <string_view>

#include "base/platform/libraries.h"
#include "base/result.h"

namespace klamm {

/// A library that stays loaded until the process ends. Threading: value type.
class SharedLibrary {
 public:
  /// Fails with InvalidClientConfig: "`purpose` needs `file`, ...; install the package `package`".
  [[nodiscard]] static Result<SharedLibrary> load(const platform::LibraryName& name, std::string_view purpose);

  /// Sets `function` to the symbol. Fails if the library lacks it.
  template <class Function>
  [[nodiscard]] Status bind(const char* symbol, Function*& function) const {
    KLAMM_TRY_ASSIGN(void* address, find(symbol));
    function = reinterpret_cast<Function*>(address);
    return {};
  }

 private:
  SharedLibrary(void* handle, const char* file) noexcept : handle_(handle), file_(file) {}
  [[nodiscard]] Result<void*> find(const char* symbol) const;

  void* handle_;
  const char* file_;
};

}  // namespace klamm
