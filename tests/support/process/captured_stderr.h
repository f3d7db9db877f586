#pragma once
// Captures standard error. GoogleTest has only an internal function for that.

#include <unistd.h>

#include <cstdio>
#include <string>

#include "base/platform/files.h"

namespace klamm::test {

/// Redirects the process's standard error to a file while it lives.
class CapturedStderr {
 public:
  CapturedStderr() { ::dup2(file_, STDERR_FILENO); }
  ~CapturedStderr() {
    ::dup2(original_, STDERR_FILENO);
    ::close(original_);
    ::close(file_);
  }
  CapturedStderr(const CapturedStderr&) = delete;
  CapturedStderr& operator=(const CapturedStderr&) = delete;

  /// Returns everything written so far.
  [[nodiscard]] std::string text() const {
    std::fflush(stderr);
    std::string all(static_cast<std::size_t>(::lseek(file_, 0, SEEK_CUR)), '\0');
    all.resize(static_cast<std::size_t>(::pread(file_, all.data(), all.size(), 0)));  // throws after a failure
    return all;
  }

 private:
  int file_ = platform::openAnonymousFile("stderr");
  int original_ = ::dup(STDERR_FILENO);
};

}  // namespace klamm::test
