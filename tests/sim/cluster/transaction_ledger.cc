#include "sim/cluster/transaction_ledger.h"

namespace klamm::cluster_sim {

std::int64_t TransactionLedger::begin(std::int32_t writer) {
  entries_.push_back({writer});
  return std::ssize(entries_) - 1;
}

std::string TransactionLedger::addRecord(std::int64_t number) {
  const auto index = at(number).records++;
  return formatted("{}/{}", number, index);
}

void TransactionLedger::onRead(std::int64_t offset, const std::string& value) {
  Entry& entry = at(std::stoll(value));
  entry.isVisible = true;
  if (entry.outcome == Outcome::Uncommitted)
    cluster_.reportViolation("an uncommitted transaction is visible", "record {} at offset {}", value, offset);
  entry.read.try_emplace(value, offset);
  if (entry.read.at(value) != offset)
    cluster_.reportViolation("a transactional record is visible twice", "record {} at offset {}", value, offset);
}

std::int64_t TransactionLedger::committedOffset(std::int32_t writer) const {
  const auto latest = std::find_if(entries_.rbegin(), entries_.rend(), [writer](const Entry& entry) {
    return entry.writer == writer && entry.hasOffset && (entry.isVisible || entry.outcome == Outcome::Committed);
  });
  return entries_.rend() - latest - 1;
}

void TransactionLedger::onOffsetFetched(std::int64_t offset, std::int64_t least) {
  if (offset < least)
    cluster_.reportViolation("an offset lags behind its transaction", "{} instead of {}", offset, least);
  if (offset < 0) return;
  at(offset).isVisible = true;
  if (at(offset).outcome == Outcome::Uncommitted)
    cluster_.reportViolation("an offset moves without its transaction", "offset {}", offset);
}

void TransactionLedger::checkComplete() {
  for (std::int64_t number = 0; number < std::ssize(entries_); ++number) {
    const Entry& entry = at(number);
    if (entry.isVisible && entry.outcome == Outcome::Uncommitted)
      cluster_.reportViolation("an uncommitted transaction is visible", "transaction {}", number);
    if (entry.read.size() == entry.records || !(entry.isVisible || entry.outcome == Outcome::Committed)) continue;
    cluster_.reportViolation(
        entry.isVisible ? "only a part of a transaction is visible" : "a committed transaction is lost",
        "transaction {}: {} of {} records", number, entry.read.size(), entry.records);
  }
}

}  // namespace klamm::cluster_sim
