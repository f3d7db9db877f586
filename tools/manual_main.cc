// klamm-manual DIRECTORY: writes the manual pages of all tools, at build time.

#include <filesystem>
#include <fstream>
#include <string>

#include "common/terminal.h"
#include "manual.h"

namespace klamm::tools {
namespace {

/// Returns whether the whole page was written.
bool write(const std::filesystem::path& file, const std::string& page) {
  std::ofstream out(file);
  out << page;
  out.close();
  if (!out) reportError("cannot write " + file.string());
  return static_cast<bool>(out);
}

}  // namespace
}  // namespace klamm::tools

int main(int count, char** words) {
  using namespace klamm::tools;
  if (count != 2) {
    reportError("usage: klamm-manual DIRECTORY");
    return 1;
  }
  const std::filesystem::path directory = words[1];
  std::filesystem::create_directories(directory);
  bool written = write(directory / "klamm.1", overviewPage());
  for (const Tool& tool : allTools())
    if (const std::string program = programOf(tool); !program.empty())
      if (!write(directory / (program + ".1"), toolPage(tool))) written = false;
  return written ? 0 : 1;
}
