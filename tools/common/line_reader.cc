#include "common/line_reader.h"

#include <poll.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>
#include <system_error>

#include "base/check.h"
#include "base/format.h"
#include "common/console_properties.h"

namespace klamm::tools {
namespace {

/// Returns the first \n or \r, or null.
const char* findLineEnd(const char* at, std::size_t size, bool onlyLineFeed) {
  const auto* feed = static_cast<const char*>(std::memchr(at, '\n', size));
  if (onlyLineFeed) return feed;
  const std::size_t before = feed != nullptr ? static_cast<std::size_t>(feed - at) : size;
  const auto* carriage = static_cast<const char*>(std::memchr(at, '\r', before));
  return carriage != nullptr ? carriage : feed;
}

}  // namespace

LineReader::Source standardInput(const StopSignal& stop, bool prompt, int cancel) {
  return [&stop, prompt, cancel](char* to, std::size_t size) -> std::optional<std::size_t> {
    if (prompt) print(">");
    for (;;) {
      pollfd events[] = {{0, POLLIN, 0}, {stop.descriptor(), POLLIN, 0}, {cancel, POLLIN, 0}};
      const int ready = ::poll(events, 3, -1);
      if (stop.stopped() != 0 || events[2].revents != 0) return std::nullopt;
      const ssize_t got = ready < 0 ? -1 : ::read(0, to, size);
      if (got >= 0) return static_cast<std::size_t>(got);
      if (errno != EINTR && errno != EAGAIN)
        throw std::system_error(errno, std::generic_category(), "cannot read standard input");
    }
  };
}

bool LineReader::fill() {
  KLAMM_CHECK(begin_ <= end_ && end_ <= block_.size());
  if (begin_ > 0) {
    std::memmove(block_.data(), block_.data() + begin_, end_ - begin_);
    end_ -= begin_;
    begin_ = 0;
  }
  if (end_ >= rules_.maxLength) throw LineError(formatted("a line must be shorter than {} bytes", rules_.maxLength));
  if (end_ == block_.size()) block_.resize(block_.size() * 2);  // a very long line
  const std::optional<std::size_t> got = source_(block_.data() + end_, block_.size() - end_);
  interrupted_ = !got;
  end_ += got.value_or(0);
  return got.value_or(0) > 0;
}

std::optional<std::string_view> LineReader::next() {
  if (begin_ == end_ && !fill()) return std::nullopt;
  if (std::exchange(skipLineFeed_, false) && block_[begin_] == '\n') {
    ++begin_;
    if (begin_ == end_ && !fill()) return std::nullopt;
  }
  std::size_t searched = 0;
  for (;;) {
    const char* first = block_.data() + begin_;
    const std::size_t size = end_ - begin_;
    if (const char* end = findLineEnd(first + searched, size - searched, rules_.onlyLineFeed)) {
      const std::string_view line(first, static_cast<std::size_t>(end - first));
      begin_ += line.size() + 1;
      if (*end == '\r') {
        if (begin_ < end_ && block_[begin_] == '\n')
          ++begin_;
        else
          skipLineFeed_ = begin_ == end_;
      }
      return line;
    }
    searched = size;
    if (!fill()) {
      if (interrupted_) return std::nullopt;
      const std::string_view line(block_.data() + begin_, end_ - begin_);
      begin_ = end_;
      return line;
    }
  }
}

LineParser::LineParser(const PropertyMap& properties) {
  ConsoleProperties given(properties);
  parseKey_ = given.flag("parse.key");
  parseHeaders_ = given.flag("parse.headers");
  ignoreError_ = given.flag("ignore.error");
  keySeparator_ = given.text("key.separator").value_or("\t");
  headersDelimiter_ = given.text("headers.delimiter").value_or("\t");
  headersKeySeparator_ = given.text("headers.key.separator").value_or(":");
  nullMarker_ = given.text("null.marker");
  const std::string separator = given.text("headers.separator").value_or(",");
  given.warnAboutUnknown("reader");
  if (const std::string& error = headersSeparator_.emplace(separator).error(); !error.empty())
    throw UsageError("headers.separator is not a valid regular expression: " + error);

  const auto differ = [](std::string_view a, const std::string& first, std::string_view b, const std::string& second) {
    if (first == second) throw UsageError(formatted("{} and {} may not be equal", a, b));
  };
  differ("headers.delimiter", headersDelimiter_, "headers.separator", separator);
  differ("headers.delimiter", headersDelimiter_, "headers.key.separator", headersKeySeparator_);
  differ("headers.separator", separator, "headers.key.separator", headersKeySeparator_);
  if (nullMarker_) {
    differ("null.marker", *nullMarker_, "key.separator", keySeparator_);
    differ("null.marker", *nullMarker_, "headers.delimiter", headersDelimiter_);
    differ("null.marker", *nullMarker_, "headers.separator", separator);
    differ("null.marker", *nullMarker_, "headers.key.separator", headersKeySeparator_);
  }
}

std::optional<std::string_view> LineParser::cut(bool enabled, std::string_view line, std::size_t begin,
                                                const std::string& separator, std::string_view name) const {
  if (!enabled) return std::nullopt;
  const std::size_t at = line.find(separator, begin);
  if (at != std::string_view::npos) return line.substr(begin, at - begin);
  if (ignoreError_) return std::nullopt;
  throw LineError(formatted("No {} found on line number {}", name, lineNumber_));
}

void LineParser::parseHeaders(std::string_view text) {
  for (const std::string_view pair : headersSeparator_->split(text)) {
    const std::size_t at = pair.find(headersKeySeparator_);
    if (at == std::string_view::npos) {
      if (!ignoreError_)
        throw LineError(formatted("No header key separator found in a pair on line number {}", lineNumber_));
      headers_.push_back({pair, std::nullopt});
      continue;
    }
    const std::string_view key = pair.substr(0, at);
    const std::string_view value = pair.substr(at + headersKeySeparator_.size());
    if (isNull(key))
      throw LineError(
          formatted("Header keys should not be equal to the null marker '{}' as they can't be null", *nullMarker_));
    headers_.push_back({key, isNull(value) ? std::nullopt : std::optional<BytesView>(asBytes(value))});
  }
}

LineRecord LineParser::parse(std::string_view line) {
  ++lineNumber_;
  headers_.clear();
  const auto headers = cut(parseHeaders_, line, 0, headersDelimiter_, "headers delimiter");
  const std::size_t keyBegin = headers ? headers->size() + headersDelimiter_.size() : 0;
  const auto key = cut(parseKey_, line, keyBegin, keySeparator_, "key separator");
  const std::size_t valueBegin = keyBegin + (key ? key->size() + keySeparator_.size() : 0);
  if (headers && !isNull(*headers)) parseHeaders(*headers);
  LineRecord record{{}, line.substr(valueBegin), headers_};
  if (key && !isNull(*key)) record.key = key;
  if (isNull(*record.value)) record.value = std::nullopt;
  return record;
}

}  // namespace klamm::tools
