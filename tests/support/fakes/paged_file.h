#pragma once
// Two versions of a file: the one that programs see, and the one that survives a power loss.

#include <cstddef>
#include <cstdint>
#include <memory>
#include <set>
#include <span>
#include <vector>

#include "base/buffer.h"
#include "base/random.h"

namespace klamm::test {

/// Both versions share their 4 KiB pages until one of them changes.
///
///     seen:    | page 0 | page 1' | page 2 |        size 9000
///     stored:  | page 0 | page 1  |                 size 5000     <- sync() copies `seen` here
///
/// Threading: one thread.
class PagedFile {
 public:
  static constexpr std::size_t kPage = 4096;

  [[nodiscard]] std::uint64_t size() const noexcept { return seen_.size; }
  /// Returns fewer bytes than requested only at the end of the file.
  [[nodiscard]] std::size_t read(std::uint64_t offset, std::span<std::byte> into) const;
  void write(std::uint64_t offset, BytesView bytes);
  void truncate(std::uint64_t size);

  void sync();
  /// Fails a sync and abandons some pages. As on Linux, the next sync silently skips them.
  void failSync(Random& random);
  /// Simulates background writeback. Stores each change with a probability of `percent` %.
  void writeBack(Random& random, std::uint64_t percent);
  /// Simulates a power loss. Each unsynced change survives with `percent` % probability. The last page may be torn.
  void losePower(Random& random, std::uint64_t percent);
  /// Returns true if pages were abandoned and have not been rewritten.
  [[nodiscard]] bool hasLostPages() const noexcept { return !lost_.empty(); }

 private:
  using Page = std::vector<std::byte>;  ///< implicitly padded with zeros to kPage bytes
  struct Content {
    std::uint64_t size = 0;
    std::vector<std::shared_ptr<Page>> pages = {};
    void fit();
  };
  [[nodiscard]] Page& change(std::size_t page);
  [[nodiscard]] static std::shared_ptr<Page> tear(const std::shared_ptr<Page>& before,
                                                  const std::shared_ptr<Page>& after, std::uint64_t sectors);

  Content seen_;
  Content stored_;
  std::set<std::size_t> lost_;
};

}  // namespace klamm::test
