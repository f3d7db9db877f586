#pragma once
// A move-only callable that never allocates. Holds callbacks on the hot path.

#include <cstddef>
#include <cstdint>
#include <cstring>
#include <functional>
#include <new>
#include <type_traits>
#include <utility>

namespace klamm::detail {

template <class Signature, std::size_t Capacity = 64>
class InlineFunction;

/// Stores a callable inline. The callable must fit in Capacity bytes and need at most pointer alignment, or the code
/// does not compile. Capture larger state by pointer. Threading: value type.
template <class R, class... Args, std::size_t Capacity>
class InlineFunction<R(Args...), Capacity> {
 public:
  static constexpr std::size_t kCapacity = Capacity;
  /// Type-erased operations on a callable, independent of where it is stored.
  struct Table {
    R (*call)(void*, Args...);
    void (*relocate)(void* from, void* to) noexcept;  ///< moves to `to`, or destroys if `to` is null
    std::uint32_t size;                               ///< in bytes, rounded up to a multiple of kAlignment
    bool isTrivial;  ///< needs no destructor and can be moved with memcpy, which is cheaper than calling relocate
  };

  InlineFunction() noexcept = default;
  InlineFunction(std::nullptr_t) noexcept {}  // NOLINT(google-explicit-constructor)

  template <class F>
    requires(!std::is_same_v<std::remove_cvref_t<F>, InlineFunction> &&
             std::is_invocable_r_v<R, std::remove_cvref_t<F>&, Args...>)
  InlineFunction(F&& callable) {  // NOLINT(google-explicit-constructor)
    using Held = std::remove_cvref_t<F>;
    static_assert(sizeof(Held) <= Capacity, "the callable is too large: capture a pointer or a shared_ptr");
    static_assert(alignof(Held) <= kAlignment, "the callable needs stricter alignment than a pointer");
    static_assert(std::is_nothrow_move_constructible_v<Held>);
    ::new (static_cast<void*>(storage_)) Held(std::forward<F>(callable));
    static constexpr Table table{[](void* self, Args... args) -> R {
                                   return std::invoke(*static_cast<Held*>(self), std::forward<Args>(args)...);
                                 },
                                 [](void* from, void* to) noexcept {
                                   if (to != nullptr) ::new (to) Held(std::move(*static_cast<Held*>(from)));
                                   static_cast<Held*>(from)->~Held();
                                 },
                                 (sizeof(Held) + kAlignment - 1) / kAlignment * kAlignment,
                                 std::is_trivially_copyable_v<Held>};
    table_ = &table;
  }
  InlineFunction(InlineFunction&& other) noexcept { takeFrom(other); }
  InlineFunction& operator=(InlineFunction&& other) noexcept {
    if (this != &other) {
      reset();
      takeFrom(other);
    }
    return *this;
  }
  InlineFunction(const InlineFunction&) = delete;
  InlineFunction& operator=(const InlineFunction&) = delete;
  ~InlineFunction() { reset(); }

  [[nodiscard]] explicit operator bool() const noexcept { return table_ != nullptr; }
  R operator()(Args... args) { return table_->call(storage_, std::forward<Args>(args)...); }

  /// Returns null if empty.
  [[nodiscard]] const Table* table() const noexcept { return table_; }
  /// Moves the callable to `to`, which must have room for table()->size bytes.
  void moveTo(void* to) noexcept {
    const Table* table = std::exchange(table_, nullptr);
    if (!table->isTrivial) {
      table->relocate(storage_, to);
      return;
    }
    // Copy by word: a load wider than the recent stores would stall.
    for (std::size_t at = 0; at < table->size; at += kAlignment) {
      void* word;
      std::memcpy(&word, storage_ + at, sizeof word);
      std::memcpy(static_cast<std::byte*>(to) + at, &word, sizeof word);
    }
  }

 private:
  /// Aligning for long double instead would add up to 8 bytes to every callable.
  static constexpr std::size_t kAlignment = alignof(void*);

  void takeFrom(InlineFunction& other) noexcept {
    table_ = std::exchange(other.table_, nullptr);
    if (table_ == nullptr) return;
    if (table_->isTrivial)
      std::memcpy(storage_, other.storage_, Capacity);
    else
      table_->relocate(other.storage_, storage_);
  }
  void reset() noexcept {
    const Table* table = std::exchange(table_, nullptr);
    if (table != nullptr && !table->isTrivial) table->relocate(storage_, nullptr);
  }

  alignas(kAlignment) std::byte storage_[Capacity];
  const Table* table_ = nullptr;
};

}  // namespace klamm::detail
