#include "log/transaction_index.h"

#include <algorithm>

#include "base/bytes.h"
#include "base/check.h"

namespace klamm::broker::log {
namespace {

constexpr std::int16_t kVersion = 0;
constexpr std::size_t kEntryBytes = 2 + 4 * 8;

}  // namespace

Result<bool> TransactionIndex::load(std::int64_t baseOffset, std::int64_t endOffset) {
  KLAMM_TRY_ASSIGN(const std::string bytes, disk_.readText(path_));
  hasFile_ = true;
  ByteReader in(asBytes(bytes));
  for (std::size_t left = bytes.size() / kEntryBytes; left > 0; --left) {
    const auto version = *in.read<std::int16_t>();
    if (version != kVersion) break;
    const auto next = [&in] { return *in.read<std::int64_t>(); };
    const AbortedTransaction entry{
        .producerId = next(), .firstOffset = next(), .lastOffset = next(), .lastStableOffset = next()};
    const bool isPlausible = entry.producerId >= 0 && entry.firstOffset >= 0 && entry.firstOffset < entry.lastOffset &&
                             entry.lastOffset >= baseOffset && entry.lastOffset < endOffset &&
                             entry.lastStableOffset <= entry.lastOffset + 1;
    if (!isPlausible || !add(entry)) break;
  }
  saved_ = entries_.size();
  isDirty_ = bytes.empty() || saved_ * kEntryBytes != bytes.size();
  return !isDirty_;
}

bool TransactionIndex::add(const AbortedTransaction& aborted) {
  if (!entries_.empty() && aborted.lastOffset <= entries_.back().lastOffset) return false;
  entries_.push_back(aborted);
  isDirty_ = true;
  return true;
}

void TransactionIndex::truncateTo(std::int64_t offset) {
  while (!entries_.empty() && entries_.back().lastOffset >= offset) {
    entries_.pop_back();
    isDirty_ = true;
  }
  saved_ = std::min(saved_, entries_.size());
}

Status TransactionIndex::save() {
  if (!isDirty_) return {};
  KLAMM_CHECK(saved_ <= entries_.size());
  if (entries_.empty()) {  // an empty file counts as damaged
    KLAMM_TRY(disk_.remove(path_));
    isDirty_ = false;
    return {};
  }
  std::vector<std::byte> bytes;
  ByteWriter out(bytes);
  for (const AbortedTransaction& entry : std::span(entries_).subspan(saved_)) {
    out.write(kVersion);
    for (const std::int64_t field : {entry.producerId, entry.firstOffset, entry.lastOffset, entry.lastStableOffset})
      out.write(field);
  }
  KLAMM_TRY_ASSIGN(const auto file, disk_.open(path_, OpenMode::Create));
  hasFile_ = true;
  const BytesView pieces[] = {bytes};
  if (!bytes.empty()) KLAMM_TRY(file->writeAt(saved_ * kEntryBytes, pieces));
  KLAMM_TRY(file->truncate(entries_.size() * kEntryBytes));
  saved_ = entries_.size();
  isDirty_ = false;
  return {};
}

bool TransactionIndex::collect(std::int64_t from, std::int64_t upTo, std::vector<AbortedTransaction>& out) const {
  auto entry = std::partition_point(entries_.begin(), entries_.end(),
                                    [from](const AbortedTransaction& aborted) { return aborted.lastOffset < from; });
  for (; entry != entries_.end(); ++entry) {
    if (entry->firstOffset < upTo) out.push_back(*entry);
    if (entry->lastStableOffset >= upTo) return true;
  }
  return false;
}

}  // namespace klamm::broker::log
