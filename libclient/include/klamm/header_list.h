#pragma once
// The headers of a record to send, given as a braced list, an array or a map.

#include <klamm/detail/cxx23.h>

#include <klamm/headers.h>

#include <algorithm>
#include <concepts>
#include <cstddef>
#include <initializer_list>
#include <optional>
#include <span>
#include <string_view>
#include <type_traits>
#include <utility>
#include <vector>

namespace klamm {

/// The headers of a record to send. Values are text, bytes or null.
///
///     producer.send({.topic = "orders", .value = order,
///         .headers = {{"trace", id}, {"retry", std::nullopt}}}, nullptr);
///
/// The list owns its keys and values, which allocates. To avoid that, initialize it from a named array of Header or
/// from a span. It then borrows the headers, which must stay valid until send() returns. A copy always owns them.
/// Threading: value type.
class HeaderList {
 public:
  /// One header in braces. Threading: value type.
  struct Item : Header {
    /// A null pointer gives a null value.
    Item(std::string_view name, const char* text) noexcept : Header{name} {
      if (text != nullptr) value = asBytes(text);
    }
    template <class Text>
      requires(std::is_class_v<Text> && std::convertible_to<const Text&, std::string_view>)
    Item(std::string_view name, const Text& text) noexcept : Header{name, asBytes(std::string_view(text))} {}
    template <std::convertible_to<std::string_view> Text>
    Item(std::string_view name, const std::optional<Text>& text) noexcept
        : Header{name, text ? std::optional(asBytes(std::string_view(*text))) : std::nullopt} {}
    Item(std::string_view name, const std::optional<BytesView>& bytes) noexcept : Header{name, bytes} {}
    Item(const Header& header) noexcept : Header(header) {}  // NOLINT(google-explicit-constructor)
  };

  HeaderList() noexcept = default;
  HeaderList(std::initializer_list<Item> items) { own(items); }
  /// Copies the headers of a consumed record.
  HeaderList(const HeadersView& headers) { own(headers); }                  // NOLINT(google-explicit-constructor)
  HeaderList(std::span<const Header> headers) noexcept : view_(headers) {}  // NOLINT(google-explicit-constructor)
  template <class Array>
    requires(!std::same_as<std::remove_cvref_t<Array>, HeaderList> &&
             !std::same_as<std::remove_cvref_t<Array>, std::span<const Header>> &&
             std::convertible_to<const Array&, std::span<const Header>>)
  HeaderList(Array&& headers) : view_(headers) {  // NOLINT(google-explicit-constructor)
    if constexpr (!std::is_lvalue_reference_v<Array>) own(view_);
  }
  /// Copies a std::map, or any other container of pairs, in its order.
  template <class Pairs>
    requires requires(const Pairs& pairs) { Item(pairs.begin()->first, pairs.begin()->second); }
  HeaderList(const Pairs& pairs) {  // NOLINT(google-explicit-constructor)
    std::vector<Header> headers;
    for (const auto& [key, value] : pairs) headers.push_back(Item(key, value));
    own(headers);
  }
  HeaderList(const HeaderList& other) { own(other); }
  HeaderList& operator=(const HeaderList& other);
  ~HeaderList() = default;

  /// Appends a copy of a header, like Java's Headers.add.
  template <class Value>
  void add(std::string_view key, const Value& value);
  /// Removes all headers with this key, like Java's Headers.remove. Allocates only if there is one.
  void remove(std::string_view key);

  // std::span<const Header> is constructed from these accessors, so they must not convert the list to a span.
  [[nodiscard]] const Header* data() const noexcept { return view_.data(); }
  [[nodiscard]] std::size_t size() const noexcept { return view_.size(); }
  [[nodiscard]] bool empty() const noexcept { return size() == 0; }
  [[nodiscard]] const Header* begin() const noexcept { return data(); }
  [[nodiscard]] const Header* end() const noexcept { return data() + size(); }

 private:
  /// Replaces the list with a copy of `headers` and `last`, which may point into it.
  template <class Headers>
  void own(const Headers& headers, const Header* last = nullptr);

  std::span<const Header> view_;
  std::vector<Header> headers_;
  Bytes text_;
};

// Implementation details follow.

inline HeaderList& HeaderList::operator=(const HeaderList& other) {
  own(other);
  return *this;
}

template <class Value>
void HeaderList::add(std::string_view key, const Value& value) {
  const Item item(key, value);
  own(view_, &item);
}

inline void HeaderList::remove(std::string_view key) {
  const auto matches = [key](const Header& header) { return header.key == key; };
  if (std::none_of(begin(), end(), matches)) return;
  std::vector<Header> kept(begin(), end());
  std::erase_if(kept, matches);
  own(kept);
}

template <class Headers>
void HeaderList::own(const Headers& headers, const Header* last) {
  std::vector<Header> copies;
  copies.reserve(headers.size() + (last == nullptr ? 0 : 1));
  for (const Header& header : headers) copies.push_back(header);
  if (last != nullptr) copies.push_back(*last);

  std::size_t size = copies.empty() ? 0 : 1;  // so that an empty value does not get a null pointer
  for (const Header& header : copies) size += header.key.size() + (header.value ? header.value->size() : 0);
  Bytes text;
  text.reserve(size);
  const auto keep = [&text](BytesView bytes) {
    text.insert(text.end(), bytes.begin(), bytes.end());
    return BytesView(text).last(bytes.size());
  };
  for (Header& header : copies) {
    header.key = asText(keep(asBytes(header.key)));
    if (header.value) header.value = keep(*header.value);
  }
  headers_ = std::move(copies);
  text_ = std::move(text);
  view_ = headers_;
}

}  // namespace klamm
