#include "copy/files.h"

#include <fcntl.h>

#include "base/format.h"
#include "common/line_reader.h"
#include "copy/file_format.h"
#include "copy/open_file.h"
#include "copy/rules.h"

namespace klamm::tools::copy {
namespace {

constexpr std::size_t kWriteBytes = 1 << 20;

/// A kill or a full disk can cut the last line, and an editor can remove just its line end.
enum class LastLine { KeepIfValid, NeedsLineEnd };

/// Parses the first `size` bytes of a file, and returns how many of them are in whole lines.
std::int64_t scanFile(const OpenFile& file, std::int64_t size, LastLine lastLine, FileParser& parser,
                      const OnRecord& onRecord) {
  std::int64_t fetched = 0;
  const auto fetch = [&](char* to, std::size_t room) -> std::optional<std::size_t> {
    const std::size_t count = file.read(fetched, to, std::min(room, static_cast<std::size_t>(size - fetched)));
    fetched += static_cast<std::int64_t>(count);
    return count;
  };
  LineReader lines(fetch, {.onlyLineFeed = true});
  std::int64_t parsed = 0;
  for (std::int64_t number = 1;; ++number) {
    std::optional<Record> record;
    bool isCut = false;
    try {
      const auto line = lines.next();
      if (!line) return std::min(parsed, size);
      isCut = parsed + std::ssize(*line) == size && parser.hasHeader();
      if (isCut && lastLine == LastLine::NeedsLineEnd) return parsed;
      record = parser.parse(*line);
      parsed += std::ssize(*line) + 1;
    } catch (const std::system_error&) {
      throw;
    } catch (const std::exception& error) {
      if (isCut) return parsed;
      throw std::runtime_error(formatted("{}, line {}: {}", file.path(), number, error.what()));
    }
    if (record && onRecord) onRecord(*record);
  }
}

/// Threading: one thread.
class FileSource : public Source {
 public:
  FileSource(const std::string& path, Permissions permissions) : file_(path, O_RDONLY) {
    const std::int64_t size = file_.size();
    size_ = scanFile(file_, size, LastLine::KeepIfValid, whole_, nullptr);
    if (!whole_.hasHeader()) throw std::runtime_error(path + " is empty");
    if ((size_ < size || !whole_.isComplete()) && !permissions.gaps)
      throw std::runtime_error(
          formatted("{} is incomplete: it breaks off after {} records. Finish it with --to-file and --resume, or add "
                    "--allow-gaps to restore those",
                    path, whole_.records()));
  }

  [[nodiscard]] const Contents& contents() const override { return whole_.contents(); }

  std::vector<std::string> read(const Position& from, const OnRecord& onRecord) override {
    FileParser parser;
    const auto changed = [&] { return std::runtime_error(file_.path() + " has changed during the copy"); };
    scanFile(file_, size_, LastLine::KeepIfValid, parser, [&](const Record& record) {
      if (record.index() >= from.offsets.size()) throw changed();
      if (record.offset >= from.offsets[record.index()]) onRecord(record);
    });
    if (parser.records() != whole_.records()) throw changed();
    return {};
  }

 private:
  OpenFile file_;
  FileParser whole_;
  std::int64_t size_ = 0;
};

/// Threading: one thread.
class FileTarget : public Target {
 public:
  FileTarget(const std::string& path, const Contents& source, Permissions permissions)
      : file_(path, O_RDWR | O_CREAT | O_APPEND), source_(source), permissions_(permissions) {}

  Position open() override {
    if (!file_.tryLock()) throw std::runtime_error("another klamm copy is writing " + file_.path());
    const std::int64_t size = file_.size();
    if (size == 0) {
      file_.write(headerLine(source_));
      return {source_.begin, source_.time};
    }
    if (!permissions_.resume)
      throw std::runtime_error(file_.path() + " exists. Name another file, or add --resume to continue that copy");

    FileParser parser;
    const std::int64_t whole = scanFile(file_, size, LastLine::NeedsLineEnd, parser, nullptr);
    const Contents& saved = parser.contents();
    Position from{saved.end, saved.time, parser.isComplete()};
    from.offsets = resumeOffsets(saved.id, from, source_, permissions_.gaps);
    records_ = parser.records();
    file_.truncate(whole);
    if (char last = 0; file_.read(whole - 1, &last, 1) == 1 && last != '\n') file_.write("\n");  // after a lone header
    return from;
  }

  void write(const Record& record) override {
    const std::size_t before = text_.size();
    appendRecordLine(text_, record);
    if (text_.size() - before >= kMaxLineBytes)
      throw std::runtime_error(formatted("the record at {}:{} is too large for a file: a line may have {} MiB",
                                         record.partition, record.offset, kMaxLineBytes >> 20));
    ++records_;
    if (text_.size() >= kWriteBytes) writeText();
  }

  void flush() override {
    writeText();
    file_.sync();
  }

  void finish() override {
    flush();  // a power failure must not keep the end line, and lose records before it
    text_ = endLine(source_, records_);
    flush();
  }

 private:
  void writeText() {
    file_.write(text_);
    text_.clear();
  }

  OpenFile file_;
  const Contents& source_;
  const Permissions permissions_;
  std::string text_;
  std::int64_t records_ = 0;
};

}  // namespace

std::unique_ptr<Source> fileSource(const std::string& path, Permissions permissions) {
  return std::make_unique<FileSource>(path, permissions);
}

std::unique_ptr<Target> fileTarget(const std::string& path, const Contents& source, Permissions permissions) {
  return std::make_unique<FileTarget>(path, source, permissions);
}

}  // namespace klamm::tools::copy
