#include "copy/progress.h"

#include "base/format.h"

namespace klamm::tools::copy {
namespace {

constexpr std::string_view kClearLine = "\r\033[K";
constexpr std::int64_t kBytesPerClockRead = 16 << 10;

}  // namespace

CopyProgress::CopyProgress(const Contents& source, Offsets from) : source_(source), next_(std::move(from)) {}

CopyProgress::~CopyProgress() {
  if (isTerminal_ && shownAt_ != started_) errors_.write(kClearLine);
}

void CopyProgress::add(const Record& record) {
  next_[record.index()] = record.offset + 1;
  ++records_;
  bytes_ += record.size();
  if (bytes_ - checkedBytes_ < kBytesPerClockRead) return;
  checkedBytes_ = bytes_;
  const auto now = Clock::now();
  if (now - shownAt_ >= std::chrono::milliseconds(isTerminal_ ? 200 : 10'000)) show(now);
}

void CopyProgress::show(Clock::time_point now) {
  shownAt_ = now;
  double done = 0;
  double total = 0;
  for (std::size_t partition = 0; partition < next_.size(); ++partition) {
    done += static_cast<double>(next_[partition] - source_.begin[partition]);
    total += static_cast<double>(source_.end[partition] - source_.begin[partition]);
  }
  const double megabytes = static_cast<double>(bytes_) / 1e6;
  errors_.write(formatted("{}{}% read: {} records, {:.1f} MB, {:.1f} MB/s{}", isTerminal_ ? kClearLine : "",
                          static_cast<int>(100 * done / total), records_, megabytes,
                          megabytes / std::chrono::duration<double>(now - started_).count(), isTerminal_ ? "" : "\n"));
  errors_.flush();
}

}  // namespace klamm::tools::copy
