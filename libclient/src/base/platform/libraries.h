#pragma once
// The libraries that are loaded at run time, in the platform layer (see system.h).

#include <dlfcn.h>

#include <string>

namespace klamm::platform {

struct LibraryName {
  const char* file;
  const char* package;  ///< Debian's name, or Homebrew's
};

#ifdef __APPLE__
inline constexpr LibraryName kCurl{"libcurl.4.dylib", "curl"};
inline constexpr LibraryName kGssapi{"libgssapi_krb5.2.2.dylib", "krb5"};  // MIT's; Apple's own lacks functions
inline constexpr LibraryName kCjose{"libcjose.0.dylib", "cjose"};
#else
inline constexpr LibraryName kCurl{"libcurl.so.4", "libcurl4"};
inline constexpr LibraryName kGssapi{"libgssapi_krb5.so.2", "libgssapi-krb5-2"};
inline constexpr LibraryName kCjose{"libcjose.so.0", "libcjose0"};
#endif

/// Loads a library until the process ends. Returns its handle for dlsym(), or null.
[[nodiscard]] inline void* loadLibrary(const LibraryName& name) {
  constexpr int kMode = RTLD_NOW | RTLD_LOCAL | RTLD_NODELETE;
#ifdef __APPLE__
  // With a bare file name, macOS would search the current directory, but not Homebrew's.
  const std::string homebrew = std::string("/opt/homebrew/opt/") + name.package + "/lib";
  for (const char* directory : {"@rpath", "/usr/lib", homebrew.c_str(), "/usr/local/lib"}) {
    if (void* handle = ::dlopen((std::string(directory) + "/" + name.file).c_str(), kMode)) return handle;
  }
  return nullptr;
#else
  return ::dlopen(name.file, kMode);
#endif
}

}  // namespace klamm::platform
