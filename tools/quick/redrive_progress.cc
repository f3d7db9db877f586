#include "quick/redrive_progress.h"

#include <algorithm>
#include <bit>
#include <stdexcept>
#include <vector>

#include "base/encoding.h"
#include "base/format.h"
#include "base/text.h"

namespace klamm::tools {
namespace {

constexpr std::string_view kProgressPrefix = "redrive:";

/// Writes positive numbers in Elias gamma code. It is short for small ones, and a commit holds only 4 KiB of metadata.
std::string encodeLengths(const std::vector<std::uint64_t>& lengths) {
  std::string bytes;
  std::size_t position = 0;
  for (const std::uint64_t length : lengths) {
    const auto width = static_cast<std::size_t>(std::bit_width(length));
    position += 2 * width - 1;
    bytes.resize((position + 7) / 8);
    for (std::size_t bit = 0; bit < width; ++bit) {
      const std::size_t at = position - 1 - bit;
      if ((length >> bit & 1U) != 0) bytes[at / 8] = static_cast<char>(bytes[at / 8] | 0x80 >> at % 8);
    }
  }
  return bytes;
}

std::vector<std::uint64_t> decodeLengths(std::string_view bytes) {
  std::vector<std::uint64_t> lengths;
  std::uint64_t length = 0;
  std::size_t missingBits = 1;
  for (std::size_t at = 0; at < 8 * bytes.size(); ++at) {
    length = length << 1 | ((bytes[at / 8] & 0x80 >> at % 8) != 0 ? 1U : 0U);
    missingBits = length == 0 ? missingBits + 1 : missingBits - 1;
    if (missingBits > 0) continue;
    lengths.push_back(length);
    length = 0;
    missingBits = 1;
  }
  return lengths;
}

}  // namespace

RedriveProgress RedriveProgress::fromCommit(const OffsetAndMetadata& commit) {
  std::string_view text = commit.metadata;
  if (!text.starts_with(kProgressPrefix)) return RedriveProgress(commit.offset);
  const auto damaged = [] {
    return std::runtime_error("the stored progress is damaged; set it with klamm consumer-groups --reset-offsets");
  };
  text.remove_prefix(kProgressPrefix.size());
  const std::size_t comma = text.find(',');
  const auto uncertainEnd = parseDecimal<std::int64_t>(text.substr(0, comma));
  const auto bytes = comma == std::string_view::npos ? std::nullopt : fromBase64(text.substr(comma + 1));
  if (!uncertainEnd || !bytes || commit.offset < 0) throw damaged();
  RedriveProgress progress(commit.offset, *uncertainEnd);
  std::int64_t end = commit.offset;
  bool isGap = true;
  for (const std::uint64_t length : decodeLengths(*bytes)) {
    if (length > static_cast<std::uint64_t>(INT64_MAX - end)) throw damaged();
    const std::int64_t begin = end;
    end += static_cast<std::int64_t>(length);
    if (!isGap) progress.finish(begin, end);
    isGap = !isGap;
  }
  return progress;
}

OffsetAndMetadata RedriveProgress::toCommit() const {
  if (ranges_.empty() && uncertainEnd_ <= offset_) return {.offset = offset_};
  std::vector<std::uint64_t> lengths;
  std::int64_t previous = offset_;
  for (const auto& [begin, end] : ranges_) {
    lengths.push_back(static_cast<std::uint64_t>(begin - previous));
    lengths.push_back(static_cast<std::uint64_t>(end - begin));
    previous = end;
  }
  return {.offset = offset_,
          .metadata = formatted("{}{},{}", kProgressPrefix, uncertainEnd_, toBase64(encodeLengths(lengths)))};
}

bool RedriveProgress::isFinished(std::int64_t offset) const {
  const auto next = ranges_.upper_bound(offset);
  return offset < (next == ranges_.begin() ? offset_ : std::prev(next)->second);
}

void RedriveProgress::finish(std::int64_t begin, std::int64_t end) {
  auto range = ranges_.upper_bound(begin);
  if (range != ranges_.begin() && std::prev(range)->second >= begin) --range;
  for (; range != ranges_.end() && range->first <= end; range = ranges_.erase(range)) {
    begin = std::min(begin, range->first);
    end = std::max(end, range->second);
  }
  if (begin <= offset_)
    offset_ = std::max(offset_, end);
  else
    ranges_[begin] = end;
}

}  // namespace klamm::tools
