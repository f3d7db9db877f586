#pragma once
// Static objects that stay usable while the process exits.

#include <cstddef>
#include <new>
#include <utility>

namespace klamm {

/// Holds a function's static object and never destroys it, because threads and the destructors of global clients may
/// still use it at exit. Allocates nothing. Threading: as T.
template <class T>
class NeverDestroyed {
 public:
  template <class... Arguments>
  explicit NeverDestroyed(Arguments&&... arguments) {
    ::new (static_cast<void*>(storage_)) T(std::forward<Arguments>(arguments)...);
  }
  NeverDestroyed(const NeverDestroyed&) = delete;
  NeverDestroyed& operator=(const NeverDestroyed&) = delete;

  T& operator*() noexcept { return *std::launder(reinterpret_cast<T*>(storage_)); }

 private:
  alignas(T) std::byte storage_[sizeof(T)];
};

}  // namespace klamm
