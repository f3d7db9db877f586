#pragma once
// Lets an object hand out callbacks that may be called after it is gone.

#include <memory>
#include <type_traits>
#include <utility>

namespace klamm {

/// Ends when end() is called or when it is destroyed. Declare it as a member of the object that the callbacks use.
/// Threading: the owner's thread. Other threads may copy, move and destroy a guarded callback, but not call it.
class Lifetime {
 public:
  template <class Callback>
  class Guarded {
   public:
    Guarded(std::shared_ptr<const bool> isAlive, Callback callback)
        : isAlive_(std::move(isAlive)), callback_(std::move(callback)) {}

    template <class... Args>
    std::invoke_result_t<Callback&, Args...> operator()(Args&&... args) const {
      if (!*isAlive_) return std::invoke_result_t<Callback&, Args...>();
      return callback_(std::forward<Args>(args)...);
    }

   private:
    std::shared_ptr<const bool> isAlive_;
    mutable Callback callback_;  ///< may be a mutable lambda, as in std::function
  };

  Lifetime() = default;
  Lifetime(const Lifetime&) = delete;
  Lifetime& operator=(const Lifetime&) = delete;
  ~Lifetime() { end(); }

  /// Wraps `callback` so that it does nothing once this lifetime has ended. It then returns a default value, such as
  /// false. The wrapper is two pointers larger than the callback, and does not allocate.
  template <class Callback>
  [[nodiscard]] Guarded<Callback> guard(Callback callback) const {
    return {isAlive_, std::move(callback)};
  }

  void end() noexcept { *isAlive_ = false; }
  [[nodiscard]] bool hasEnded() const noexcept { return !*isAlive_; }

 private:
  std::shared_ptr<bool> isAlive_ = std::make_shared<bool>(true);
};

}  // namespace klamm
