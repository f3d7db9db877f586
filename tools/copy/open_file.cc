#include "copy/open_file.h"

#include <fcntl.h>
#include <sys/file.h>
#include <unistd.h>

#include <cerrno>
#include <stdexcept>
#include <system_error>

#include "base/format.h"
#include "base/platform/files.h"

namespace klamm::tools::copy {

// Without O_NONBLOCK, opening a named pipe would wait for its other end.
OpenFile::OpenFile(std::string path, int flags)
    : path_(std::move(path)), descriptor_(::open(path_.c_str(), flags | O_CLOEXEC | O_NONBLOCK, 0600)) {
  if (descriptor_ < 0) throwErrno("open");
}

OpenFile::~OpenFile() { ::close(descriptor_); }

void OpenFile::throwErrno(std::string_view verb) const {
  const int error = errno;
  throw std::system_error(error, std::generic_category(), formatted("cannot {} {}", verb, path_));
}

// Some network file systems have no locks, which is no reason to refuse.
bool OpenFile::tryLock() { return ::flock(descriptor_, LOCK_EX | LOCK_NB) == 0 || errno != EWOULDBLOCK; }

std::int64_t OpenFile::size() const {
  struct stat info = {};
  if (::fstat(descriptor_, &info) != 0) throwErrno("read");
  if (!S_ISREG(info.st_mode)) throw std::runtime_error(path_ + " is not a regular file");
  return info.st_size;
}

std::size_t OpenFile::read(std::int64_t position, char* to, std::size_t size) const {
  const ssize_t count = ::pread(descriptor_, to, size, position);
  if (count < 0) throwErrno("read");
  return static_cast<std::size_t>(count);
}

void OpenFile::write(std::string_view text) {
  while (!text.empty()) {
    const ssize_t count = ::write(descriptor_, text.data(), text.size());
    if (count < 0) throwErrno("write");
    text.remove_prefix(static_cast<std::size_t>(count));
  }
}

void OpenFile::truncate(std::int64_t size) {
  if (::ftruncate(descriptor_, size) != 0) throwErrno("write");
}

void OpenFile::sync() {
  if (platform::syncFile(descriptor_) != 0) throwErrno("write");
}

}  // namespace klamm::tools::copy
