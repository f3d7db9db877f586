#pragma once
// Record headers. Each has a text key and a value that is bytes or null. Headers are ordered and keys may repeat.

#include <klamm/detail/cxx23.h>

#include <klamm/bytes.h>
#include <klamm/detail/formatters.h>

#include <cstddef>
#include <cstdint>
#include <iterator>
#include <optional>
#include <span>
#include <string_view>

namespace klamm {

/// A view of one header. `value == std::nullopt` is Kafka's null. The data must stay valid until send() returns:
///
///     const klamm::Header headers[] = {{"trace", klamm::asBytes(id)}, {"retry", std::nullopt}};
///     producer.send({.topic = "orders", .value = order, .headers = headers}, nullptr);
///
/// Threading: value type.
struct Header {
  std::string_view key = {};
  std::optional<BytesView> value = {};
};

/// The headers of a consumed record, decoded on access:
///
///     [key length | key | value length (-1: null) | value] * count      lengths are zigzag varints (record batch v2)
///
/// Valid as long as the record that it came from. Threading: value type; safe to read from any thread.
class HeadersView {
 public:
  HeadersView() noexcept = default;
  /// `encoded` must hold exactly `count` well-formed headers. The consumer validates each batch on arrival.
  HeadersView(std::size_t count, BytesView encoded) noexcept : count_(count), encoded_(encoded) {}

  /// Threading: value type.
  class Iterator {
   public:
    using iterator_concept = std::forward_iterator_tag;
    using iterator_category = std::input_iterator_tag;
    using value_type = Header;
    using difference_type = std::ptrdiff_t;
    using pointer = const Header*;
    using reference = const Header;  ///< a value, which may outlive the iterator; const, so that `auto&` binds to it

    Iterator() noexcept = default;
    Iterator(std::size_t left, const std::byte* at) noexcept : left_(left), at_(at) { decode(); }
    reference operator*() const noexcept { return header_; }
    pointer operator->() const noexcept { return &header_; }
    Iterator& operator++() noexcept;
    Iterator operator++(int) noexcept;
    friend bool operator==(const Iterator& a, const Iterator& b) noexcept { return a.left_ == b.left_; }

   private:
    /// Drops excess bits in a fifth byte, exactly as the batch validation did.
    std::int32_t varint() noexcept;
    void decode() noexcept;
    std::size_t left_ = 0;
    const std::byte* at_ = nullptr;
    Header header_;
  };

  [[nodiscard]] Iterator begin() const noexcept { return {count_, encoded_.data()}; }
  [[nodiscard]] Iterator end() const noexcept { return {0, nullptr}; }
  [[nodiscard]] std::size_t size() const noexcept { return count_; }
  [[nodiscard]] bool empty() const noexcept { return count_ == 0; }
  /// Returns the last header with this key, like Java's Headers.lastHeader.
  [[nodiscard]] std::optional<Header> last(std::string_view key) const noexcept;

 private:
  std::size_t count_ = 0;
  BytesView encoded_;
};

// Implementation details follow.

inline HeadersView::Iterator& HeadersView::Iterator::operator++() noexcept {
  --left_;
  decode();
  return *this;
}

inline HeadersView::Iterator HeadersView::Iterator::operator++(int) noexcept {
  Iterator before = *this;
  ++*this;
  return before;
}

inline std::int32_t HeadersView::Iterator::varint() noexcept {
  std::uint64_t wide = 0;
  for (int shift = 0; shift < 64; shift += 7) {
    const auto byte = static_cast<std::uint64_t>(*at_++);
    wide |= (byte & 0x7F) << shift;
    if (byte < 0x80) break;
  }
  const auto value = static_cast<std::uint32_t>(wide);
  return static_cast<std::int32_t>(value >> 1) ^ -static_cast<std::int32_t>(value & 1);
}

inline void HeadersView::Iterator::decode() noexcept {
  if (left_ == 0) return;
  const auto keySize = static_cast<std::size_t>(varint());
  header_.key = asText({at_, keySize});
  at_ += keySize;
  const std::int32_t valueSize = varint();
  header_.value.reset();
  if (valueSize < 0) return;
  header_.value = BytesView(at_, static_cast<std::size_t>(valueSize));
  at_ += valueSize;
}

inline std::optional<Header> HeadersView::last(std::string_view key) const noexcept {
  std::optional<Header> found;
  for (const Header& header : *this) {
    if (header.key == key) found = header;
  }
  return found;
}

}  // namespace klamm
