#pragma once
// Takes over the terminal for a view that refreshes.

#include <termios.h>

#include <optional>
#include <string>

#include "quick/layout.h"

namespace klamm::tools::quick {

/// Returns the size of the terminal on standard output. A pipe has no limits.
[[nodiscard]] Canvas outputCanvas();

/// Shows the alternate screen and reads single keys. The destructor restores the terminal. Threading: one thread.
class FullScreen {
 public:
  /// Returns true if standard output is a terminal that can move its cursor.
  [[nodiscard]] static bool isAvailable();

  FullScreen() { enter(); }
  FullScreen(const FullScreen&) = delete;
  FullScreen& operator=(const FullScreen&) = delete;
  ~FullScreen() { leave(); }

  void show(Blocks blocks, std::string footer);
  /// Handles keys and a changed size, without blocking. Returns false if the user quits.
  [[nodiscard]] bool handleEvents();

 private:
  void enter();
  void leave() noexcept;
  void draw();

  std::optional<termios> saved_;  ///< absent if the input is not a terminal
  Blocks blocks_;
  std::string footer_;
  Canvas canvas_;
};

}  // namespace klamm::tools::quick
