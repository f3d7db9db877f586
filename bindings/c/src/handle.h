#pragma once
// Every C handle starts with a type tag, so that invalid handles can be rejected.

#include <cstdint>

namespace klamm::c {

/// Arbitrary values that other objects are unlikely to start with.
enum class HandleKind : std::uint32_t {
  Freed = 0,
  Error = 0x6b6c6d01,
  Config,
  Partitions,
  Producer,
  Deliveries,
  Consumer,
  Records,
  Admin,
  Topics,
  GroupMetadata,
  Token,
  Rebalance,
  Groups,
  Metrics,
  Health,
  Queue,
  Revocation,
  Results,
  ParallelConsumer,
  Attempt,
  ShareConsumer,
  Range,
  Table,
};

/// Threading: immutable.
template <HandleKind kind>
struct Handle {
  static constexpr HandleKind kKind = kind;
  HandleKind tag = kind;

  /// Makes a freed handle detectable until its memory is reused. Without volatile, the compiler would drop the store.
  ~Handle() { *const_cast<volatile HandleKind*>(&tag) = HandleKind::Freed; }
};

template <class T>
[[nodiscard]] bool isA(const T* handle) noexcept {
  return handle != nullptr && handle->tag == T::kKind;
}

/// Allocates a handle. Returns null if out of memory.
template <class T>
[[nodiscard]] T* newHandle() noexcept {
  try {
    return new T;
  } catch (...) {
    return nullptr;
  }
}

}  // namespace klamm::c
