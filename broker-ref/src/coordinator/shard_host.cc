#include "coordinator/shard_host.h"

#include "coordinator/group/group_shard.h"
#include "coordinator/share/share_shard.h"
#include "coordinator/transaction/transaction_shard.h"

namespace klamm::broker::coordinator {
namespace {

/// How long to wait before a partition whose log failed is loaded again.
constexpr Millis kReloadDelay{1'000};

}  // namespace

template <class Shard>
ShardHost<Shard>::ShardHost(std::int32_t brokerId, const typename Shard::Config& config,
                            std::unique_ptr<PartitionWriter> writer, net::Loop& loop, Random& random, Log log,
                            std::function<void(Runtime&)> prepare)
    : brokerId_(brokerId),
      config_(config),
      writer_(std::move(writer)),
      loop_(loop),
      random_(random),
      log_(std::move(log)),
      prepare_(std::move(prepare)) {}

template <class Shard>
ShardHost<Shard>::~ShardHost() = default;

template <class Shard>
void ShardHost<Shard>::close() {
  for (HostedShard& hosted : shards_) {
    hosted.isLeader = false;
    hosted.runtime->resign();
  }
  timers_.cancelTimer();
}

template <class Shard>
bool ShardHost<Shard>::isObsoleteIn(const image::ClusterImage& image) const {
  return !shards_.empty() && image.topic(topicId_) == nullptr;
}

template <class Shard>
void ShardHost<Shard>::onImage(const image::ClusterImage& image) {
  if (isObsoleteIn(image)) {
    for (HostedShard& hosted : shards_) hosted.runtime->resign();
    shards_.clear();
  }
  if (const image::TopicImage* topic = image.topic(Shard::kTopic)) {
    topicId_ = topic->id;
    // A snapshot replaces the whole image, so it may have fewer partitions. Their shards then stay, and resign.
    for (std::size_t i = shards_.size(); i < topic->partitions.size(); ++i) {
      shards_.push_back({.runtime = std::make_unique<Runtime>(static_cast<std::int32_t>(i), *writer_, config_,
                                                              loop_.clock(), random_, log_)});
      prepare_(*shards_.back().runtime);
    }
    for (std::size_t i = 0; i < shards_.size(); ++i) {
      HostedShard& hosted = shards_[i];
      hosted.isLeader = i < topic->partitions.size() && topic->partitions[i].leader == brokerId_;
      if (!hosted.isLeader)
        hosted.runtime->resign();
      else
        hosted.runtime->elect();
    }
  }
  loadNext();
}

template <class Shard>
void ShardHost<Shard>::loadNext() {
  // Empty partitions load immediately. Long ones load in steps, yielding to the loop in between.
  const TimePoint end = loop_.now() + kYieldInterval;
  for (const HostedShard& hosted : shards_) {
    if (hosted.runtime->state() != Runtime::State::Loading) continue;
    const bool isLong = hosted.runtime->load();
    if (!isLong && loop_.now() < end) continue;
    loader_.post();
    break;
  }
  updateTimer();  // loaded shards need their timers while others are still loading
}

// --- time ------------------------------------------------------------------------------------------------------------

template <class Shard>
void ShardHost<Shard>::runTimerBy(std::optional<TimePoint> due) {
  if (due) timers_.runBy(*due);
}

template <class Shard>
void ShardHost<Shard>::updateTimer() {
  std::optional<TimePoint> next;
  for (const HostedShard& hosted : shards_) {
    std::optional<TimePoint> due = hosted.runtime->nextDeadline();
    if (hosted.isLeader && hosted.runtime->state() == Runtime::State::Inactive) due = loop_.now() + kReloadDelay;
    if (due && (!next || *due < *next)) next = due;
  }
  runTimerBy(next);
}

template <class Shard>
void ShardHost<Shard>::onTimer() {
  const TimePoint now = loop_.now();
  const std::size_t first = firstServed_;
  for (std::size_t i = 0; i < shards_.size() && loop_.now() < now + kYieldInterval; ++i) {
    const std::size_t index = (first + i) % shards_.size();
    HostedShard& hosted = shards_[index];
    if (hosted.isLeader && hosted.runtime->state() == Runtime::State::Inactive) hosted.runtime->elect();
    if (const auto due = hosted.runtime->nextDeadline(); due && *due <= now) hosted.runtime->runTimers();
    firstServed_ = index + 1;
  }
  loadNext();
}

template <class Shard>
void ShardHost<Shard>::run(Runtime& shard, const typename Runtime::Event& event) {
  shard.run(event);
  runTimerBy(shard.nextDeadline());
}

// --- requests --------------------------------------------------------------------------------------------------------

template <class Shard>
ErrorCode ShardHost<Shard>::find(std::string_view key, Runtime*& shard) {
  if (shards_.empty()) return ErrorCode::NotCoordinator;
  const std::int32_t partition = shardOf(key, static_cast<std::int32_t>(shards_.size()));
  const HostedShard& hosted = shards_[static_cast<std::size_t>(partition)];
  shard = hosted.runtime.get();
  // Make sure that the timer will reload a shard whose log failed.
  if (hosted.isLeader && shard->state() == Runtime::State::Inactive) runTimerBy(loop_.now() + kReloadDelay);
  return shard->availability();
}

template class ShardHost<GroupShard>;
template class ShardHost<ShareShard>;
template class ShardHost<TransactionShard>;

}  // namespace klamm::broker::coordinator
