#pragma once
// The admin client's handle, and the steps that its calls share.

#include <klamm.h>
#include <klamm/detail/admin_backend.h>

#include <future>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "base/process.h"
#include "error.h"
#include "names.h"

/// Implements klamm_admin_t. Threading: any thread.
struct klamm_admin : klamm::c::Handle<klamm::c::Kind::Admin> {
  klamm::HomeProcess home = {};
  std::unique_ptr<klamm::detail::AdminBackend> backend = {};

  /// Returns the backend. Throws in a forked child, which must not touch the parent's connections.
  [[nodiscard]] klamm::detail::AdminBackend& use() const {
    if (!home.isHere())
      klamm::throwError(klamm::Error(klamm::ErrorCode::IllegalState,
                                     "cannot use an admin client in a forked child: create a new one there")
                            .asFatal());
    return *backend;
  }
};

namespace klamm::c {

[[nodiscard]] Error optionsOf(const klamm_admin_options_t* given, AdminOptions& options);

/// Makes an asynchronous call and waits for its callback. The call's own timeout bounds the wait.
template <class Answer, class Call>
[[nodiscard]] Answer awaited(Call&& call) {
  auto promise = std::make_shared<std::promise<Answer>>();
  std::future<Answer> answer = promise->get_future();
  call([promise](Answer outcome) { promise->set_value(std::move(outcome)); });
  return answer.get();
}

/// Builds one row per name, in request order. Returns the first error.
template <class T, class Rows, class Fill>
[[nodiscard]] Error answer(const std::vector<std::string>& names, const detail::Outcomes<std::string, T>& outcomes,
                           Rows** out, Fill&& fill) {
  auto rows = std::make_unique<Rows>();
  Error first;
  for (const std::string& name : names) {
    const auto found = outcomes.find(name);
    if (found == outcomes.end()) continue;
    if (found->second.error && !first) first = found->second.error;
    auto& row = rows->add(name, found->second.error);
    if (!found->second.error) fill(row, found->second.value);
  }
  if (out != nullptr) *out = rows.release();
  return first;
}

/// Converts the arguments and calls `ask(names, options)`.
template <class Ask>
[[nodiscard]] std::int32_t askAbout(klamm_admin_t* admin, const char* const* names, std::size_t count,
                                    const klamm_admin_options_t* options, klamm_error_t** error, Ask&& ask) noexcept {
  return guarded(admin, error, [&]() -> Error {
    AdminOptions how;
    std::vector<std::string> asked;
    if (Error wrong = optionsOf(options, how)) return wrong;
    if (Error wrong = namesOf(names, count, asked)) return wrong;
    return ask(asked, how);
  });
}

}  // namespace klamm::c
