#pragma once
// The type of the callbacks that a client stores.

#include <klamm/detail/cxx23.h>

#include <concepts>
#include <cstddef>
#include <functional>
#include <memory>
#include <type_traits>
#include <utility>

namespace klamm {

template <class Signature>
class Callback;

/// A std::function that also takes a move-only callable, such as a lambda that owns a std::promise. Copies of the
/// callback then share that callable. A container such as std::vector always claims to be copyable, so hold one with
/// move-only items in a std::unique_ptr. Threading: as std::function.
template <class R, class... Args>
class Callback<R(Args...)> : public std::function<R(Args...)> {
  using Base = std::function<R(Args...)>;

 public:
  Callback() noexcept = default;
  // NOLINTBEGIN(google-explicit-constructor)
  Callback(std::nullptr_t) noexcept {}
  template <class F>
    requires(!std::same_as<std::remove_cvref_t<F>, Callback> && std::is_invocable_r_v<R, std::decay_t<F>&, Args...>)
  Callback(F&& callable) : Base(copyable(std::forward<F>(callable))) {}
  // NOLINTEND(google-explicit-constructor)

 private:
  template <class F>
  [[nodiscard]] static Base copyable(F&& callable) {
    using Given = std::decay_t<F>;
    if constexpr (std::is_copy_constructible_v<Given>) {
      return std::forward<F>(callable);
    } else {
      if constexpr (requires { callable == nullptr; }) {  // such as a std::move_only_function
        if (callable == nullptr) return nullptr;
      }
      return [held = std::make_shared<Given>(std::forward<F>(callable))](Args... args) {
        return std::invoke_r<R>(*held, std::forward<Args>(args)...);
      };
    }
  }
};

}  // namespace klamm
