#pragma once
// Captures what a tool writes.

#include <unistd.h>

#include <string>

#include "base/platform/files.h"

namespace klamm::tools {

/// Calls `write` with a file descriptor, and returns what it wrote there.
template <class Write>
std::string outputOf(Write write) {
  const int file = platform::openAnonymousFile("output");
  write(file);
  std::string text(static_cast<std::size_t>(::lseek(file, 0, SEEK_CUR)), '\0');
  text.resize(static_cast<std::size_t>(::pread(file, text.data(), text.size(), 0)));  // throws after a failure
  ::close(file);
  return text;
}

}  // namespace klamm::tools
