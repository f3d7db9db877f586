#pragma once
// Reads lines from standard input and parses them into records.

#include <klamm/headers.h>

#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <stdexcept>
#include <string>
#include <string_view>
#include <vector>

#include "common/client_config.h"
#include "common/name_pattern.h"
#include "common/terminal.h"

namespace klamm::tools {

/// The largest line or record that a tool makes room for.
inline constexpr std::size_t kMaxLineBytes = std::size_t{256} << 20U;

struct LineRules {
  bool onlyLineFeed = false;              ///< \r is data, as it is for kcat
  std::size_t maxLength = kMaxLineBytes;  ///< LineReader throws LineError instead of buffering more
};

/// Splits a source into lines. As in Java's BufferedReader, a line ends with \n, \r, \r\n or the end of the input.
/// Drops an unfinished line if the source is interrupted or throws. Lines are views into the read buffer. Threading:
/// one thread.
class LineReader {
 public:
  /// Fills `to` with at most `size` bytes and returns how many: 0 at the end of the input, nullopt when it was
  /// interrupted. Throws when the input cannot be read.
  using Source = std::function<std::optional<std::size_t>(char* to, std::size_t size)>;
  explicit LineReader(Source source, LineRules rules = {})
      : source_(std::move(source)), rules_(rules), block_(kBlockSize) {}

  /// Returns the next line, which is valid until the next call. Returns nullopt at the end and after an interruption.
  [[nodiscard]] std::optional<std::string_view> next();
  /// Returns true if next() would have to read from the source first.
  [[nodiscard]] bool drained() const noexcept { return begin_ == end_; }

 private:
  static constexpr std::size_t kBlockSize = 1 << 20;
  [[nodiscard]] bool fill();

  Source source_;
  LineRules rules_;
  std::vector<char> block_;
  std::size_t begin_ = 0;
  std::size_t end_ = 0;
  bool interrupted_ = false;
  bool skipLineFeed_ = false;  ///< the previous read ended in \r
};

/// Reads standard input until a signal arrives or `cancel` is readable. The prompt is only for interactive use.
[[nodiscard]] LineReader::Source standardInput(const StopSignal& stop, bool prompt, int cancel = -1);

/// A line that is not a valid record. Threading: value type.
class LineError : public std::runtime_error {
 public:
  using std::runtime_error::runtime_error;
};

/// A record as views into its line.
struct LineRecord {
  std::optional<std::string_view> key = {};
  std::optional<std::string_view> value = {};
  const std::vector<Header>& headers;
};

/// Parses a line according to the reader properties, like Kafka's LineMessageReader.
///
///     parse.headers  h1:v1,h2:v2 | headers.delimiter |
///     parse.key      key | key.separator |
///                    value
///
/// Threading: one thread.
class LineParser {
 public:
  /// Warns about unknown properties. Throws UsageError for invalid or ambiguous separators.
  explicit LineParser(const PropertyMap& properties);

  /// Throws LineError with the line number, unless ignore.error is set. The result points into `line` and is valid
  /// until the next call.
  [[nodiscard]] LineRecord parse(std::string_view line);
  /// Returns true if parse() would refuse a blank line.
  [[nodiscard]] bool needsSeparator() const noexcept { return (parseKey_ || parseHeaders_) && !ignoreError_; }
  void skipLine() noexcept { ++lineNumber_; }
  [[nodiscard]] std::uint64_t lineNumber() const noexcept { return lineNumber_; }

 private:
  [[nodiscard]] std::optional<std::string_view> cut(bool enabled, std::string_view line, std::size_t begin,
                                                    const std::string& separator, std::string_view name) const;
  void parseHeaders(std::string_view text);
  [[nodiscard]] bool isNull(std::string_view text) const { return nullMarker_ && text == *nullMarker_; }

  bool parseKey_ = false;
  bool parseHeaders_ = false;
  bool ignoreError_ = false;
  std::string keySeparator_;
  std::string headersDelimiter_;
  std::optional<NamePattern> headersSeparator_;
  std::string headersKeySeparator_;
  std::optional<std::string> nullMarker_;
  std::uint64_t lineNumber_ = 0;
  std::vector<Header> headers_;
};

}  // namespace klamm::tools
