#include "replica/log_cleaner_manager.h"

#include <algorithm>
#include <utility>

#include "base/check.h"

namespace klamm::broker {

LogCleanerManager::LogCleanerManager(Options options, const CleanerConfig& config)
    : options_(std::move(options)), config_(config) {
  timer_.setAfter(config_.backoff);
}

void LogCleanerManager::configure(const CleanerConfig& config) {
  if (config_ == config) return;
  config_ = config;
  throttledUntil_ = {};
  for (const auto& [thread, pass] : passes_) pass->wake();
  timer_.setAfter({});
}

bool LogCleanerManager::skipBackoffIfDue(Partition& partition) {
  if (config_.threads == 0 || !dueSection(partition)) return hasPass(partition);
  timer_.setAfter({});
  return true;
}

bool LogCleanerManager::hasPass(const Partition& partition) const {
  return std::ranges::any_of(passes_,
                             [&](auto& entry) { return entry.second->partition() == partition.topicPartition(); });
}

void LogCleanerManager::search() {
  if (passes_.size() >= config_.threads || isSearching_) return;
  isSearching_ = true;
  options_.slicer.run(lifetime_.guard([this, cursor = TopicPartition(), dirtiest = LogToClean()]() mutable {
    Partition* partition = options_.replicas.after(cursor);
    if (partition == nullptr) {
      finishSearch(dirtiest);
      return false;
    }
    cursor = partition->topicPartition();
    if (const auto section = dueSection(*partition); section && section->ratio > dirtiest.ratio)
      dirtiest = {cursor, section->ratio};
    return true;
  }));
}

std::optional<log::DirtySection> LogCleanerManager::dueSection(Partition& partition) const {
  if (!partition.log().config().compact || partition.compaction().notBefore > options_.loop.now()) return std::nullopt;
  if (hasPass(partition)) return std::nullopt;
  const log::DirtySection section = partition.log().dirtySection(options_.loop.clock().wallMillis());
  return section.isDue ? std::optional(section) : std::nullopt;
}

void LogCleanerManager::finishSearch(const LogToClean& dirtiest) {
  isSearching_ = false;
  if (dirtiest.ratio < 0) {
    if (std::exchange(hasCleaned_, false)) options_.logs.housekeep();
    timer_.setAfter(config_.backoff);
    return;
  }
  // The search ran in slices, so anything may have changed.
  Partition* partition = options_.replicas.find(dirtiest.partition);
  const auto section = partition != nullptr ? dueSection(*partition) : std::nullopt;
  if (section && passes_.size() < config_.threads) startPass(*partition, section->endOffset);
  timer_.setAfter({});
}

void LogCleanerManager::startPass(Partition& partition, std::int64_t endOffset) {
  KLAMM_CHECK(!hasPass(partition));  // two passes would replace the same segments
  std::size_t thread = 0;
  while (passes_.contains(thread)) ++thread;
  const auto done = [this, thread] {
    passes_.erase(thread);
    hasCleaned_ = true;
    timer_.setAfter({});
  };
  // A replica that is not in sync may still need the tombstones and markers for the records that it has.
  const bool isFullyReplicated = partition.assignment().isr.size() >= partition.assignment().replicas.size();
  std::size_t stepBytes = config_.ioBufferBytes / config_.threads;
  if (config_.maxBytesPerSecond > 0 && config_.maxBytesPerSecond < static_cast<double>(stepBytes))
    stepBytes = static_cast<std::size_t>(config_.maxBytesPerSecond);
  passes_[thread] = std::make_unique<CleaningPass>(
      CleaningPass::Options{.replicas = options_.replicas,
                            .logs = options_.logs,
                            .worker = options_.cleanerAt(thread),
                            .loop = options_.loop,
                            .log = options_.log,
                            .throttle = [this](std::uint64_t bytes) { return throttle(bytes); },
                            .done = done},
      partition.topicPartition(),
      partition.log().planCleaning(endOffset, isFullyReplicated, options_.loop.clock().wallMillis()),
      log::Cleaner::Options{.mapBytes = std::min<std::size_t>(config_.dedupeBufferBytes / config_.threads, INT32_MAX),
                            .loadFactor = config_.loadFactor,
                            .stepBytes = stepBytes,
                            .seed = options_.random.next()});
  passes_[thread]->start();
}

TimePoint LogCleanerManager::throttle(std::uint64_t bytes) {
  constexpr double kMaxSeconds = 86'400;  // keeps an absurd rate from overflowing the clock
  const double rate = config_.maxBytesPerSecond;
  const std::chrono::duration<double> cost(rate > 0 ? std::min(static_cast<double>(bytes) / rate, kMaxSeconds) : 0);
  throttledUntil_ = std::max(throttledUntil_, options_.loop.now()) + std::chrono::duration_cast<Duration>(cost);
  return throttledUntil_;
}

}  // namespace klamm::broker
