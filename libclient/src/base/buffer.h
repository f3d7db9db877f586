#pragma once
// Reference-counted byte slices, used for frames, record batches and fetched records.

#include <klamm/bytes.h>

#include <cstddef>
#include <cstring>
#include <memory>
#include <span>
#include <string_view>
#include <utility>
#include <vector>

namespace klamm {

/// Allocates `size` bytes without initializing them.
[[nodiscard]] inline std::shared_ptr<std::byte[]> allocateShared(std::size_t size) {
  return std::make_shared_for_overwrite<std::byte[]>(size);
}

/// An immutable byte range that shares ownership of its memory. Copying or slicing only updates a reference count.
///
///     owner:  [ frame header | topic | record batch ........ | ... ]
///     slice:                          ^data()        size()^
///
/// Threading: value type. Any thread may read the bytes while a Buffer refers to them.
class Buffer {
 public:
  Buffer() noexcept = default;
  Buffer(std::shared_ptr<const void> owner, BytesView bytes) noexcept : owner_(std::move(owner)), bytes_(bytes) {}

  [[nodiscard]] static Buffer copyOf(BytesView bytes) {
    auto memory = allocateShared(bytes.size());
    if (!bytes.empty()) std::memcpy(memory.get(), bytes.data(), bytes.size());
    const BytesView view{memory.get(), bytes.size()};
    return {std::move(memory), view};
  }
  [[nodiscard]] static Buffer copyOf(std::string_view text) { return copyOf(asBytes(text)); }
  [[nodiscard]] static Buffer adopt(std::vector<std::byte> bytes) {
    auto memory = std::make_shared<const std::vector<std::byte>>(std::move(bytes));
    const BytesView view{memory->data(), memory->size()};
    return {std::move(memory), view};
  }
  /// Wraps bytes that outlive the Buffer, such as literals and static tables.
  [[nodiscard]] static Buffer unowned(BytesView bytes) noexcept { return {nullptr, bytes}; }

  [[nodiscard]] const std::byte* data() const noexcept { return bytes_.data(); }
  [[nodiscard]] std::size_t size() const noexcept { return bytes_.size(); }
  [[nodiscard]] bool empty() const noexcept { return bytes_.empty(); }
  [[nodiscard]] BytesView view() const noexcept { return bytes_; }
  [[nodiscard]] std::string_view text() const noexcept { return asText(bytes_); }
  operator BytesView() const noexcept { return bytes_; }  // NOLINT(google-explicit-constructor)

  /// Returns bytes [offset, offset + length), which must be within this slice.
  [[nodiscard]] Buffer slice(std::size_t offset, std::size_t length) const {
    return {owner_, bytes_.subspan(offset, length)};
  }
  [[nodiscard]] Buffer slice(std::size_t offset) const { return {owner_, bytes_.subspan(offset)}; }
  [[nodiscard]] const std::shared_ptr<const void>& owner() const noexcept { return owner_; }

  friend bool operator==(const Buffer& a, const Buffer& b) noexcept {
    return a.size() == b.size() && (a.empty() || std::memcmp(a.data(), b.data(), a.size()) == 0);
  }

 private:
  std::shared_ptr<const void> owner_;
  BytesView bytes_;
};

}  // namespace klamm
