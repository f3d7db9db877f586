#pragma once
// Writes the JSON of records, for which a tree or a string per value would be too slow. record_json.h has the format.

#include <algorithm>
#include <charconv>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "quick/record_json.h"

namespace klamm::tools {

/// Writes one value to a buffer, and puts the commas in. It enlarges the buffer by more than it needs, so that a
/// buffer which is used again needs no more work. Names are inlined, so that their lengths are constants.
/// Threading: one thread.
class JsonStream {
 public:
  /// Keeps the first `size` bytes.
  JsonStream(std::string& buffer, std::size_t size) noexcept
      : buffer_(buffer), at_(buffer.data() + size), end_(buffer.data() + buffer.size()) {}

  /// Returns where the text ends in the buffer.
  [[nodiscard]] std::size_t size() const noexcept { return static_cast<std::size_t>(at_ - buffer_.data()); }

  /// Begins an object or an array.
  JsonStream& open(char bracket) {
    beginValue(1);
    *at_++ = bracket;
    needsComma_ = false;
    return *this;
  }
  void close(char bracket) {
    reserve(1);
    *at_++ = bracket;
    needsComma_ = true;
  }
  /// Begins a member. `name` is as for word().
  [[gnu::always_inline]] JsonStream& key(std::string_view name) {
    word(name);
    *at_++ = ':';
    needsComma_ = false;
    return *this;
  }

  /// Writes a string that needs no escapes, such as the name of a topic that exists.
  [[gnu::always_inline]] void word(std::string_view text) {
    beginValue(text.size() + 3);  // with the colon of key()
    *at_++ = '"';
    put(text);
    *at_++ = '"';
  }
  void number(std::int64_t value) {
    constexpr std::size_t kMaxLength = 20;
    beginValue(kMaxLength);
    at_ = std::to_chars(at_, at_ + kMaxLength, value).ptr;
  }
  /// Writes any bytes without loss.
  void field(std::optional<std::string_view> bytes) {
    beginValue(maxJsonFieldSize(bytes.value_or("").size()));
    if (bytes)
      at_ = writeJsonField(*bytes, at_);
    else
      put("null");
  }
  /// Writes a text that is JSON already. Like field(), it escapes DEL, for which a terminal's escape is not JSON.
  void verbatim(std::string_view json) {
    constexpr std::string_view kEscape = "\\u007f";
    beginValue(json.size());
    for (std::size_t at = json.find('\x7f'); at != json.npos; at = json.find('\x7f')) {
      reserve(json.size() + kEscape.size());
      put(json.substr(0, at));
      put(kEscape);
      json.remove_prefix(at + 1);
    }
    put(json);
  }

 private:
  [[gnu::always_inline]] void reserve(std::size_t bytes) {
    if (bytes > static_cast<std::size_t>(end_ - at_)) grow(bytes);
  }
  [[gnu::cold, gnu::noinline]] void grow(std::size_t bytes) {
    constexpr std::size_t kSpareBytes = 256;
    const std::size_t used = size();
    buffer_.resize(used + bytes + kSpareBytes);
    at_ = buffer_.data() + used;
    end_ = buffer_.data() + buffer_.size();
  }
  [[gnu::always_inline]] void beginValue(std::size_t maxBytes) {
    reserve(maxBytes + 1);
    if (needsComma_) *at_++ = ',';
    needsComma_ = true;
  }
  [[gnu::always_inline]] void put(std::string_view text) noexcept { at_ = std::copy(text.begin(), text.end(), at_); }

  std::string& buffer_;
  char* at_;
  char* end_;
  bool needsComma_ = false;
};

}  // namespace klamm::tools
