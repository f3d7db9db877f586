#include "base/read_file.h"

#include <fcntl.h>
#include <klamm/detail/cancellation.h>
#include <unistd.h>

#include <cerrno>
#include <memory>
#include <system_error>

#include "base/format.h"

namespace klamm {

// Not an ifstream: libc++ reports a failed read, such as that of a directory, as the end of the file.
Result<std::string> readFile(const std::string& path, ErrorCode code, std::size_t maxMiB) {
  const detail::CancellationGuard noCancel;
  const auto refuse = [&](const std::string& reason) {
    return fail(code, formatted("cannot read {}: {}", path, reason));
  };
  const int file = ::open(path.c_str(), O_RDONLY | O_CLOEXEC);
  if (file < 0) return refuse(std::generic_category().message(errno));
  const std::unique_ptr<const int, void (*)(const int*)> closer(&file, [](const int* open) { ::close(*open); });
  std::string text;
  char part[16 * 1024];
  while (const ssize_t size = ::read(file, part, sizeof(part))) {
    if (size < 0 && errno == EINTR) continue;
    if (size < 0) return refuse(std::generic_category().message(errno));
    if (text.size() + static_cast<std::size_t>(size) > maxMiB << 20U)
      return refuse(formatted("it is larger than {} MiB", maxMiB));
    text.append(part, static_cast<std::size_t>(size));
  }
  return text;
}

}  // namespace klamm
