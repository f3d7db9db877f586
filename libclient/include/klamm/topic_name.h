#pragma once
// The topic of a record to send.

#include <klamm/detail/cxx23.h>

#include <klamm/detail/formatters.h>

#include <array>
#include <concepts>
#include <cstring>
#include <memory>
#include <string_view>
#include <type_traits>
#include <utility>

namespace klamm {

/// A topic's name, usable as a std::string_view. It borrows the text if you initialize it from a literal or a view. It
/// copies a std::string, and a copy of it always owns its text. Names of up to 128 bytes need no allocation.
/// Threading: value type.
class TopicName : public std::string_view {
 public:
  TopicName() noexcept {}  // NOLINT(modernize-use-equals-default): a defaulted one would zero the buffer
  template <class Text>
    requires(std::convertible_to<const Text&, std::string_view> && !std::is_null_pointer_v<Text>)
  TopicName(const Text& name);  // NOLINT(google-explicit-constructor)
  TopicName(const TopicName& other) : std::string_view() { own(other); }
  TopicName& operator=(const TopicName& other);
  ~TopicName() = default;

 private:
  void own(std::string_view name);

  std::unique_ptr<char[]> long_;
  std::array<char, 128> short_;
};

// Implementation details follow.

template <class Text>
  requires(std::convertible_to<const Text&, std::string_view> && !std::is_null_pointer_v<Text>)
inline TopicName::TopicName(const Text& name) : std::string_view(name) {
  if constexpr (!std::is_trivially_destructible_v<Text>) own(*this);
}

inline TopicName& TopicName::operator=(const TopicName& other) {
  if (this != &other) own(other);
  return *this;
}

inline void TopicName::own(std::string_view name) {
  std::unique_ptr<char[]> room;
  if (name.size() > short_.size()) [[unlikely]]
    room = std::make_unique<char[]>(name.size());
  char* const text = room ? room.get() : short_.data();
  if (!name.empty()) std::memmove(text, name.data(), name.size());
  long_ = std::move(room);
  std::string_view::operator=({text, name.size()});
}

}  // namespace klamm

/// Without this, std::format would print a range of characters.
template <std::same_as<char> Char>
struct std::formatter<klamm::TopicName, Char> : std::formatter<std::string_view, Char> {};
