#include "explore/abandoned_transactions.h"

#include <algorithm>

namespace klamm::explore {
namespace {

/// With read_committed, these stop at an open transaction.
constexpr std::string_view kReadingApis[] = {"Fetch", "ShareFetch", "ListOffsets"};
constexpr std::string_view kFencingErrors[] = {"PRODUCER_FENCED", "INVALID_PRODUCER_EPOCH", "INVALID_TXN_STATE"};

}  // namespace

void AbandonedTransactions::add(const RecordedRequest& request, bool isHit) {
  if (request.detail == "transactional" || request.api.find("Txn") != std::string::npos) {
    first_ = first_.value_or(request.time);
    if (request.api == "Produce") written_.insert(request.topics.begin(), request.topics.end());
  }
  if (isHit) hit_ = std::max(hit_, request.time);
  // A program can also replace a producer that has met the fault, without exiting.
  if (request.api == "InitProducerId" && hit_ > left_ && request.time >= hit_) leaveAt(request.time);
  const bool readsOutput = isListed(kReadingApis, request.api) && namesAnyOf(request, written_);
  if (readsOutput || request.error == "UNSTABLE_OFFSET_COMMIT") awaited_ = std::max(awaited_, request.time);
  wasFenced_ |= aborted_ && request.time >= *aborted_ && isListed(kFencingErrors, request.error);
}

void AbandonedTransactions::leaveAt(std::int64_t time) {
  if (usesTransactions()) left_ = std::max(left_, time);
}

void AbandonedTransactions::endAt(std::int64_t time, bool hasAborted) {
  ended_ = left_;
  if (hasAborted && !aborted_) aborted_ = time;
}

bool AbandonedTransactions::isAbortDue(std::int64_t now, Millis limit, bool needsBoth) const {
  const bool isAwaited = awaited_ > left_;
  const bool isOld = Millis(now - left_) >= limit;
  return mayBeOpen() && (needsBoth ? isAwaited && isOld : isAwaited || isOld);
}

}  // namespace klamm::explore
