#pragma once

#include <string>
#include <utility>

#include "base/result.h"

namespace klamm {

/// Collects the problems of a configuration, so that one error can report them all. Threading: value type.
class Problems {
 public:
  void add(const Error& error) {
    if (!error) return;
    if (text_.empty()) code_ = error.code();
    text_.append(text_.empty() ? "" : "\n").append(error.context());
  }
  void add(std::string text) { add(Error(ErrorCode::InvalidClientConfig, std::move(text))); }
  template <class T>
  void add(const Result<T>& result) {
    if (!result) add(result.error());
  }
  /// Moves the value to `target`, or adds the error.
  template <class T>
  void take(Result<T> result, T& target) {
    if (result)
      target = *std::move(result);
    else
      add(result.error());
  }

  /// Fails with the code of the first problem, and a line for each.
  [[nodiscard]] Status status() const { return code_ == ErrorCode::None ? Status() : fail(code_, text_); }

 private:
  ErrorCode code_ = ErrorCode::None;
  std::string text_;
};

}  // namespace klamm
