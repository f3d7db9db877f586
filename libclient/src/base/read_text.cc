#include "base/read_text.h"

#include <algorithm>
#include <utility>

#include "base/format.h"
#include "base/read_file.h"
#include "base/utf8.h"

namespace klamm {

std::string_view withoutByteOrderMark(std::string_view text) noexcept {
  constexpr std::string_view kMark = "\xEF\xBB\xBF";
  return text.substr(text.starts_with(kMark) ? kMark.size() : 0);
}

Result<std::string> checkedText(std::string bytes, std::string_view name, ErrorCode code) {
  bytes.erase(0, bytes.size() - withoutByteOrderMark(bytes).size());
  std::size_t number = 1;
  for (std::string_view rest = bytes; !rest.empty(); ++number) {
    const std::string_view line = rest.substr(0, rest.find('\n'));
    // UTF-16 without a mark is valid UTF-8, with a zero after each ASCII character.
    if (!isUtf8(line) || line.find('\0') != std::string_view::npos)
      return fail(code, formatted("cannot read {}: line {} is not UTF-8 text; save the file as UTF-8", name, number));
    rest.remove_prefix(std::min(line.size() + 1, rest.size()));
  }
  return bytes;
}

Result<std::string> readText(const std::string& path, ErrorCode code, std::size_t maxMiB) {
  KLAMM_TRY_ASSIGN(std::string bytes, readFile(path, code, maxMiB));
  return checkedText(std::move(bytes), path, code);
}

}  // namespace klamm
