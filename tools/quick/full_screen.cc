#include "quick/full_screen.h"

#include <sys/ioctl.h>
#include <unistd.h>

#include <csignal>
#include <cstdlib>

#include "base/format.h"
#include "common/terminal.h"

namespace klamm::tools::quick {

Canvas outputCanvas() {
  winsize size = {};
  if (::ioctl(1, TIOCGWINSZ, &size) != 0 || size.ws_col == 0 || size.ws_row == 0) return {.hasColor = usesColor()};
  return {size.ws_col, size.ws_row, usesColor()};
}

bool FullScreen::isAvailable() {
  const char* const type = std::getenv("TERM");
  return outputCanvas().height != Canvas::kUnlimited && (type == nullptr || std::string_view(type) != "dumb");
}

void FullScreen::enter() {
  saved_.reset();
  // A background job, such as one under timeout(1), would be stopped for touching the input.
  if (termios mode = {}; ::tcgetpgrp(0) == ::getpgrp() && ::tcgetattr(0, &mode) == 0) {
    saved_ = mode;
    mode.c_lflag &= ~static_cast<tcflag_t>(ICANON | ECHO);
    mode.c_cc[VMIN] = 0;
    mode.c_cc[VTIME] = 0;
    // These two are read as keys, to restore the terminal first.
    mode.c_cc[VSUSP] = _POSIX_VDISABLE;
    mode.c_cc[VQUIT] = _POSIX_VDISABLE;
    ::tcsetattr(0, TCSANOW, &mode);
  }
  print("\x1b[?1049h\x1b[?25l\x1b[?7l");  // alternate screen, no cursor, no wrapping
}

void FullScreen::leave() noexcept {
  print("\x1b[?7h\x1b[?25h\x1b[?1049l");
  if (saved_) ::tcsetattr(0, TCSANOW, &*saved_);
}

void FullScreen::show(Blocks blocks, std::string footer) {
  blocks_ = std::move(blocks);
  footer_ = std::move(footer);
  draw();
}

void FullScreen::draw() {
  canvas_ = outputCanvas();
  if (canvas_.height == Canvas::kUnlimited) return;  // the terminal has gone
  std::vector<std::string> lines = layOut(blocks_, {canvas_.width, canvas_.height - 1, canvas_.hasColor});
  lines.resize(canvas_.height);
  lines.back() =
      layOut({{.rows = {Row{Cell{footer_, Style::Dim}}}}}, {.width = canvas_.width, .hasColor = canvas_.hasColor})
          .front();
  std::string frame;
  for (std::size_t i = 0; i < lines.size(); ++i) frame += formatted("\x1b[{}H\x1b[K{}", i + 1, lines[i]);
  print(frame);
}

bool FullScreen::handleEvents() {
  for (cc_t key = 0; saved_ && ::read(0, &key, 1) == 1;) {
    if (key == 'q' || key == 'Q' || key == saved_->c_cc[VQUIT]) return false;
    if (key != saved_->c_cc[VSUSP]) continue;
    leave();
    ::kill(0, SIGTSTP);
    enter();
    draw();
  }
  if (const Canvas now = outputCanvas(); now.width != canvas_.width || now.height != canvas_.height) draw();
  return true;
}

}  // namespace klamm::tools::quick
