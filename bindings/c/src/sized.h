#pragma once
// The structs that start with struct_size. A wrong size means a struct that is uninitialized, or of another version.

#include <klamm.h>

#include <cstddef>
#include <new>

#include "error.h"

namespace klamm::c {

/// Checks a struct of the caller, or the first of an array.
template <class T>
[[nodiscard]] Status checkSized(const T* given) {
  if (given == nullptr) return illegalArgument("the struct is NULL");
  if (given->struct_size != sizeof(T)) return illegalArgument("struct_size does not match the struct");
  return {};
}

template <class T>
[[nodiscard]] Status readSized(const T* given, T& ours) {
  KLAMM_TRY(checkSized(given));
  ours = *given;
  return {};
}

/// Fills the caller's array from next() while hasNext(). An invalid size is an error; reporting zero rows instead would
/// make the caller silently lose the rest.
template <class T, class HasNext, class Next>
[[nodiscard]] Status fillRows(T* rows, std::size_t capacity, std::size_t* count, HasNext&& hasNext, Next&& next) {
  if (rows == nullptr || count == nullptr) return illegalArgument("rows or count is NULL");
  if (capacity == 0) return illegalArgument("the capacity is 0");
  KLAMM_TRY(checkSized(rows));
  std::size_t filled = 0;
  // In place, because a copy would stall on the narrow stores.
  for (; filled < capacity && hasNext(); ++filled) new (rows + filled) T(next());
  *count = filled;
  return {};
}

}  // namespace klamm::c
