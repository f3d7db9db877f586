#include "security/shared_library.h"

#include <dlfcn.h>
#include <fmt/format.h>

namespace klamm::security {

Result<SharedLibrary> SharedLibrary::load(const char* file, std::string_view package, std::string_view purpose) {
  if (void* handle = ::dlopen(file, RTLD_NOW | RTLD_LOCAL | RTLD_NODELETE)) return SharedLibrary(handle, file);
  return fail(ErrorCode::InvalidClientConfig,
              fmt::format("{} needs {}, which cannot be loaded; install the package {}", purpose, file, package));
}

Result<void*> SharedLibrary::find(const char* symbol) const {
  if (void* address = ::dlsym(handle_, symbol)) return address;
  return fail(ErrorCode::InvalidClientConfig, fmt::format("{} is too old: it lacks {}", file_, symbol));
}

}  // namespace klamm::security
