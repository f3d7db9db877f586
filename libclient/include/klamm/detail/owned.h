#pragma once
// The pointer from a public client class to its implementation.

#include <klamm/exceptions.h>

#include <memory>
#include <utility>

namespace klamm::detail {

/// Owns a client's implementation. Unlike std::unique_ptr, it throws IllegalStateException if it is used after a move,
/// and it keeps pointing to the object during its destruction, because the last callbacks may call the client.
/// Threading: as std::unique_ptr.
template <class T>
class Owned {
 public:
  Owned() noexcept = default;
  explicit Owned(std::unique_ptr<T> object) noexcept : object_(object.release()) {}
  Owned(Owned&& other) noexcept : object_(std::exchange(other.object_, nullptr)) {}
  Owned& operator=(Owned&& other) noexcept;
  ~Owned() { delete object_; }

  T* operator->() const;
  T& operator*() const { return *operator->(); }
  explicit operator bool() const noexcept { return object_ != nullptr; }

 private:
  [[noreturn]] [[gnu::cold]] [[gnu::noinline]] static void throwMovedFrom();

  T* object_ = nullptr;
};

// Implementation details follow.

template <class T>
Owned<T>& Owned<T>::operator=(Owned&& other) noexcept {
  if (this == &other) return *this;
  delete object_;
  object_ = std::exchange(other.object_, nullptr);
  return *this;
}

template <class T>
T* Owned<T>::operator->() const {
  if (object_ == nullptr) [[unlikely]]
    throwMovedFrom();
  return object_;
}

template <class T>
void Owned<T>::throwMovedFrom() {
  throwError({ErrorCode::IllegalState, "this client has been moved from"});
}

}  // namespace klamm::detail
