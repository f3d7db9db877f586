#pragma once

#include <cstdint>
#include <string>
#include <string_view>

namespace klamm::tools::copy {

/// An open file or folder. Each call throws std::runtime_error with the path. Threading: one thread.
class OpenFile {
 public:
  /// `flags` are those of open(). Only its owner may read a new file.
  OpenFile(std::string path, int flags);
  OpenFile(const OpenFile&) = delete;
  OpenFile& operator=(const OpenFile&) = delete;
  ~OpenFile();

  [[nodiscard]] const std::string& path() const { return path_; }
  /// Returns false if another process has the lock.
  [[nodiscard]] bool tryLock();
  /// Throws unless it is a regular file.
  [[nodiscard]] std::int64_t size() const;
  /// Returns 0 at the end.
  [[nodiscard]] std::size_t read(std::int64_t position, char* to, std::size_t size) const;
  void write(std::string_view text);
  void truncate(std::int64_t size);
  void sync();

 private:
  [[noreturn]] void throwErrno(std::string_view verb) const;

  std::string path_;
  int descriptor_;
};

}  // namespace klamm::tools::copy
