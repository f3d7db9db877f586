#include "base/shared_library.h"

#include <dlfcn.h>

#include "base/format.h"

namespace klamm {

Result<SharedLibrary> SharedLibrary::load(const platform::LibraryName& name, std::string_view purpose) {
  if (void* handle = platform::loadLibrary(name)) return SharedLibrary(handle, name.file);
  return fail(ErrorCode::InvalidClientConfig, formatted("{} needs {}, which cannot be loaded; install the package {}",
                                                        purpose, name.file, name.package));
}

Result<void*> SharedLibrary::find(const char* symbol) const {
  if (void* address = ::dlsym(handle_, symbol)) return address;
  return fail(ErrorCode::InvalidClientConfig, formatted("{} is too old: it lacks {}", file_, symbol));
}

}  // namespace klamm
