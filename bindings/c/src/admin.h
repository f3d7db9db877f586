#pragma once
// The admin client's handle, and the steps that its calls share.

#include <klamm.h>

#include <atomic>
#include <functional>
#include <future>
#include <memory>
#include <optional>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include "admin/network_admin.h"
#include "admin/outcome.h"
#include "base/pending_calls.h"
#include "error.h"
#include "names.h"
#include "queue.h"
#include "sized.h"
#include "timeout.h"

/// Implements klamm_admin_t. Threading: any thread.
struct klamm_admin : klamm::c::Handle<klamm::c::HandleKind::Admin> {
  std::unique_ptr<klamm::detail::PendingCalls> calls = std::make_unique<klamm::detail::PendingCalls>();
  std::unique_ptr<klamm::detail::NetworkAdmin> network = {};  // last, because its callbacks end the calls
};

namespace klamm::c {

/// One admin call, blocking or not. Threading: the calling thread; the callback may run on any thread.
class AdminCall {
 public:
  /// Throws if the options are invalid, or if the client is closed or belongs to the parent process.
  AdminCall(klamm_admin& admin, const klamm_admin_options_t* given);

  /// Calls `function`, such as admin::createTopics. Then `finish(response)` writes the outputs and returns the call's
  /// error. It runs in this function or in klamm_queue_run(), so it must own what it captures.
  template <class Response, class Finish, class Function, class... Arguments>
  [[nodiscard]] Status run(Finish finish, Function function, Arguments&&... arguments) {
    const auto options = optionsFor(function);
    const auto response = std::make_shared<std::optional<Response>>();
    std::function<Status()> finishCall = [response, finish = std::move(finish)]() -> Status {
      if (!*response) throw std::bad_alloc();  // the only reason for a call to drop its callback
      return finish(**response);
    };
    function(router_, std::forward<Arguments>(arguments)..., options, [response, state = state_](Response arrived) {
      *response = std::move(arrived);
      state->arrive();
    });
    return await(std::move(finishCall));
  }

  /// Like run(), for a function with an outcome per key. Sets *out to one entry per key, and returns the first error.
  /// `fill(entry, key, value)` completes the entries that have no error.
  template <class Value, class Key, class List, class Fill, class... Call>
  [[nodiscard]] Status runForEach(const std::vector<Key>& keys, List** out, Fill fill, Call&&... call) {
    const auto finish = [keys, out, fill](const admin::Outcomes<Key, Value>& outcomes) {
      auto list = std::make_unique<List>();
      Error first;
      for (const Key& key : keys) {
        const auto& [error, value] = outcomes.at(key);
        if (!first) first = error;
        auto& entry = list->add(key, error);
        if (!error) fill(entry, key, value);
      }
      if (out != nullptr) *out = list.release();
      return toStatus(std::move(first));
    };
    return run<admin::Outcomes<Key, Value>>(finish, std::forward<Call>(call)...);
  }

  /// Like run(), for a function with one outcome. On success, sets *out to a list that `fill(list, value)` has filled.
  template <class Value, class List, class Fill, class... Call>
  [[nodiscard]] Status runForOne(List** out, Fill fill, Call&&... call) {
    if (out == nullptr) return illegalArgument("the output pointer is NULL");
    const auto finish = [out, fill](const admin::Outcome<Value>& outcome) -> Status {
      if (outcome.error) return fail(outcome.error);
      auto list = std::make_unique<List>();
      fill(*list, outcome.value);
      *out = list.release();
      return {};
    };
    return run<admin::Outcome<Value>>(finish, std::forward<Call>(call)...);
  }

  const char* reason = nullptr;  ///< for the calls that remove members

 private:
  /// Reports the end of a call once both the caller and the callback have arrived. A call that throws while it starts
  /// therefore has no result.
  struct State {
    detail::PendingCalls::Ticket ticket;
    std::optional<Completion> completion;
    std::promise<void> ended;
    std::atomic<int> missing = 2;
    bool isStarted = false;

    ~State();
    void arrive() noexcept;
  };

  [[nodiscard]] Status await(std::function<Status()> finish);
  /// Converts the options to the function's struct. Throws if one is set that the struct lacks.
  template <class... Parameters>
  [[nodiscard]] auto optionsFor(void (*)(admin::Router&, Parameters...)) const {
    std::remove_cvref_t<std::tuple_element_t<sizeof...(Parameters) - 2, std::tuple<Parameters...>>> options;
    klamm_admin_options_t left = given_;
    if (left.timeout_ms != 0) options.timeout = millis(left.timeout_ms);
    const auto take = [](std::int32_t& flag) { return std::exchange(flag, 0) != 0; };
    if constexpr (requires { options.validateOnly; }) options.validateOnly = take(left.validate_only);
    if constexpr (requires { options.listInternal; }) options.listInternal = take(left.list_internal);
    if constexpr (requires { options.readCommitted; }) options.readCommitted = take(left.read_committed);
    if constexpr (requires { options.requireStable; }) options.requireStable = take(left.require_stable);
    if constexpr (requires { options.reason; }) options.reason = reason != nullptr ? reason : "";
    refuseFlags(left);
    return options;
  }
  static void refuseFlags(const klamm_admin_options_t& options);

  klamm_admin_options_t given_ = {};
  admin::Router& router_;
  std::shared_ptr<State> state_ = std::make_shared<State>();
};

/// Runs `body(call)` as the body of a C function.
template <class Body>
[[nodiscard]] std::int32_t adminCall(klamm_admin_t* admin, const klamm_admin_options_t* options, klamm_error_t** error,
                                     Body&& body) noexcept {
  return guarded(admin, error, [&]() -> Status {
    AdminCall call(*admin, options);
    return body(call);
  });
}

/// Like the overload above, but clears the output first.
template <class List, class Body>
[[nodiscard]] std::int32_t adminCall(klamm_admin_t* admin, const klamm_admin_options_t* options, List** out,
                                     klamm_error_t** error, Body&& body) noexcept {
  if (out != nullptr) *out = nullptr;
  return adminCall(admin, options, error, body);
}

/// Implements a C function that passes a list of names to `function`. See AdminCall::runForEach().
template <class Value, class List, class Function, class Fill>
[[nodiscard]] std::int32_t callWithNames(klamm_admin_t* admin, const char* const* given, std::size_t count,
                                         const klamm_admin_options_t* options, List** out, klamm_error_t** error,
                                         Function function, Fill fill) noexcept {
  return adminCall(admin, options, out, error, [&](AdminCall& call) {
    const std::vector<std::string> names = valueOrThrow(namesOf(given, count));
    return call.runForEach<Value>(names, out, fill, function, names);
  });
}

/// The `fill` of a call that reports only errors.
inline constexpr auto kNoValue = [](auto&, const auto&, const admin::Nothing&) {};

/// Throws IllegalArgumentException unless `isValid`.
inline void require(bool isValid, const char* problem) {
  if (!isValid) throwError({ErrorCode::IllegalArgument, problem});
}

/// Copies the caller's array of size-prefixed structs. Throws if it is invalid.
template <class T>
[[nodiscard]] std::vector<T> structsIn(const T* given, std::size_t count) {
  require(given != nullptr || count == 0, "an array or struct is NULL");
  if (count != 0) throwIfError(checkSized(given));
  return {given, given + count};
}

}  // namespace klamm::c
