#include "inspect/topic_reader.h"

#include <algorithm>
#include <future>
#include <stdexcept>

#include "base/format.h"
#include "common/lists.h"

namespace klamm::tools::inspect {
namespace {

using ReadClock = std::chrono::steady_clock;
constexpr Millis kCheckInterval{200};

/// Returns how long to wait for a cluster that has not responded at all.
Millis timeLeft(const ReadTimeouts& timeouts) {
  if (timeouts.deadline == ReadClock::time_point::max()) return timeouts.idleTime;
  return std::max(Millis(1), std::chrono::ceil<Millis>(timeouts.deadline - ReadClock::now()));
}

std::string partitionNames(std::vector<std::int32_t> partitions) {
  const std::size_t count = partitions.size();
  partitions.resize(std::min<std::size_t>(count, 8));
  return formatted("partition{} {}{}", pluralSuffix(partitions), joinList(partitions, ", "),
                   count > partitions.size() ? formatted(" and {} more", count - partitions.size()) : "");
}

/// Returns each partition's leader, or -1. Starts with a short timeout, because the request may go to a silent node.
std::vector<std::int32_t> leadersOf(ViewConsumer& consumer, const std::string& topic, Millis timeout) {
  std::vector<std::int32_t> leaders;
  for (Millis attempt = std::max(timeout / 4, Millis(1));; attempt = timeout) {
    try {
      for (const PartitionInfo& info : consumer.partitionsFor(topic, attempt))
        leaders.push_back(info.leader ? info.leader->id : -1);
      break;
    } catch (const TimeoutException&) {
      timeout -= attempt;
      if (timeout <= Millis(0)) throw;
    }
  }
  if (leaders.empty()) throwError({ErrorCode::UnknownTopicOrPartition, "topic '" + topic + "' does not exist"});
  return leaders;
}

/// One offset lookup, whose response may arrive after the search has ended. Threading: one thread.
class OffsetLookup {
 public:
  [[nodiscard]] auto callback(std::size_t partitions) {
    const auto promise = std::make_shared<std::promise<Response>>();
    response_ = promise->get_future();
    return [promise, partitions](const auto& found, const Error& error) {
      Response response{{}, error};
      if (!error && found.size() != partitions) response.error = ErrorCode::OffsetNotAvailable;
      for (const auto& [partition, offset] : found) response.offsets.push_back(numberOf(offset));
      promise->set_value(std::move(response));
    };
  }
  [[nodiscard]] bool isStarted() const { return response_.valid(); }
  /// Returns false if the lookup is still running after `timeout`.
  [[nodiscard]] bool wait(Millis timeout) const {
    return !isStarted() || response_.wait_for(timeout) == std::future_status::ready;
  }
  [[nodiscard]] Error error() const { return isStarted() ? response_.get().error : Error(); }
  [[nodiscard]] std::int64_t offsetOr(std::size_t index, std::int64_t fallback) const {
    return isStarted() ? response_.get().offsets.at(index) : fallback;
  }

 private:
  struct Response {
    std::vector<std::int64_t> offsets;
    Error error;
  };
  static std::int64_t numberOf(std::int64_t offset) { return offset; }
  static std::int64_t numberOf(const std::optional<OffsetAndTimestamp>& found) {
    return found ? found->offset : std::numeric_limits<std::int64_t>::max();
  }

  std::shared_future<Response> response_;
};

/// The lookups for the partitions of one leader.
struct LeaderLookups {
  TopicPartitions partitions;
  OffsetLookup begin, highWatermark, lastStable, since;

  void reset() {
    for (OffsetLookup* lookup : {&begin, &highWatermark, &lastStable, &since}) *lookup = {};
  }

  /// Starts the next lookups, waits briefly, and returns true when all have succeeded. The order matters while
  /// producers write: a later high watermark would suggest an open transaction, and a later end would skip records
  /// that the lookup by time has not seen.
  bool advance(TopicReader& reader, const Search& search, Millis timeout) {
    ViewConsumer& consumer = reader.consumer(search.isReadCommitted);
    if (!begin.isStarted()) {
      consumer.beginningOffsetsAsync(partitions, begin.callback(partitions.size()), timeout);
      reader.consumer(/*isReadCommitted=*/false)
          .endOffsetsAsync(partitions, highWatermark.callback(partitions.size()), timeout);
      return false;
    }
    for (const OffsetLookup* lookup : {&begin, &highWatermark, &lastStable, &since}) {
      if (!lookup->wait(Millis(5))) return false;
      if (!lookup->error()) continue;
      if (!lookup->error().retriable()) throwError(lookup->error());
      reset();
      return false;
    }
    if (search.isReadCommitted && !lastStable.isStarted()) {
      consumer.endOffsetsAsync(partitions, lastStable.callback(partitions.size()), timeout);
      return false;
    }
    const auto hasCursor = [&](const TopicPartition& name) { return search.from.contains(name.partition); };
    if (search.since && !since.isStarted() && !std::all_of(partitions.begin(), partitions.end(), hasCursor)) {
      ViewConsumer::Offsets times;
      for (const TopicPartition& name : partitions) times[name] = std::max<std::int64_t>(*search.since, 0);
      consumer.offsetsForTimesAsync(times, since.callback(partitions.size()), timeout);
      return false;
    }
    return true;
  }

  void addTo(ReadPlan& plan, const Search& search) const {
    for (std::size_t i = 0; i < partitions.size(); ++i) {
      const std::int32_t partition = partitions[i].partition;
      const std::int64_t first = std::max<std::int64_t>(begin.offsetOr(i, 0), 0);
      const std::int64_t watermark = highWatermark.offsetOr(i, 0);
      const std::int64_t end = std::max(first, lastStable.offsetOr(i, watermark));
      const auto cursor = search.from.find(partition);
      const std::int64_t defaultStart = search.isBackward ? end : first;
      const std::int64_t wantedStart = cursor != search.from.end() ? cursor->second : since.offsetOr(i, defaultStart);
      const std::int64_t start = std::clamp(wantedStart, first, end);
      plan.ranges[partition] = search.isBackward ? OffsetRange{first, start} : OffsetRange{start, end};
      if (end < watermark) plan.unstable[partition] = {end, watermark};
    }
  }
};

std::map<std::int32_t, LeaderLookups> lookupsByLeader(const Search& search, const std::vector<std::int32_t>& leaders,
                                                      const ReadPlan& known) {
  const auto count = static_cast<std::int32_t>(leaders.size());
  if (search.partition && (*search.partition < 0 || *search.partition >= count))
    throw std::invalid_argument(formatted("topic '{}' has no partition {}: its last partition is {}", search.topic,
                                          *search.partition, count - 1));
  std::map<std::int32_t, LeaderLookups> lookups;
  for (std::int32_t partition = 0; partition < count; ++partition) {
    if (search.partition.value_or(partition) == partition && !known.ranges.contains(partition))
      lookups[leaders[static_cast<std::size_t>(partition)]].partitions.push_back({search.topic, partition});
  }
  return lookups;
}

/// Reads ranges of one topic, and stops fetching when it is destroyed. Threading: one thread.
class RangeReader {
 public:
  using OnEnd = std::function<void(std::int32_t partition)>;

  RangeReader(ViewConsumer& consumer, const std::string& topic, ReadPlan& plan, TopicReader::OnRecord onRecord,
              OnEnd onEnd)
      : consumer_(consumer), topic_(topic), plan_(plan), onRecord_(std::move(onRecord)), onEnd_(std::move(onEnd)) {}
  RangeReader(const RangeReader&) = delete;
  RangeReader& operator=(const RangeReader&) = delete;
  ~RangeReader() {
    try {
      consumer_.unsubscribe();
    } catch (const KafkaException&) {  // a consumer that has failed fetches nothing
    }
  }

  /// Returns false if the deadline or the callback has stopped it.
  bool read(OffsetRanges ranges, const ReadTimeouts& timeouts) {
    open_ = std::move(ranges);
    std::erase_if(open_, [](const auto& entry) { return entry.second.begin >= entry.second.end; });
    TopicPartitions partitions;
    for (const auto& [partition, range] : open_) partitions.push_back({topic_, partition});
    consumer_.assign(partitions);
    for (const auto& [partition, range] : open_) consumer_.seek({topic_, partition}, range.begin);
    consumer_.resume(partitions);
    // Only time in poll() counts as idle. The callback may block on a pipe, and the process may be suspended.
    for (Millis idleTime{0}; !open_.empty() && idleTime < timeouts.idleTime;) {
      if (ReadClock::now() >= timeouts.deadline) return false;
      const Millis wait = std::min(kCheckInterval, timeLeft(timeouts));
      const auto records = consumer_.poll(wait);
      if (!deliver(records)) return false;
      const OffsetMap positions = records.nextOffsets();
      idleTime = positions.empty() ? idleTime + wait : Millis(0);
      advance(positions.empty() ? idlePositions() : positions);
    }
    for (const auto& [partition, range] : open_) plan_.failures[partition] = "the leader sent no records in time";
    return true;
  }

 private:
  bool deliver(const ConsumerRecords<std::string_view, std::string_view>& records) {
    auto range = open_.end();
    for (const auto& record : records) {
      if (range == open_.end() || range->first != record.partition) range = open_.find(record.partition);
      if (range == open_.end() || record.offset >= range->second.end) continue;
      if (record.offset < range->second.begin)
        range->second.begin = std::numeric_limits<std::int64_t>::max();  // advance() reports it
      else if (!onRecord_(record))
        return false;
    }
    return true;
  }

  /// If retention empties a partition, its position moves although poll() returns nothing.
  OffsetMap idlePositions() {
    OffsetMap positions;
    try {
      for (const auto& [partition, range] : open_) {
        const TopicPartition name{topic_, partition};
        positions.emplace(name, OffsetAndMetadata{consumer_.position(name, Millis(0))});
      }
    } catch (const TimeoutException&) {  // the consumer is still looking up that position
    }
    return positions;
  }

  /// Ends ranges by position, because their last offset need not be a record.
  void advance(const OffsetMap& positions) {
    TopicPartitions finished;
    for (const auto& [name, position] : positions) {
      const auto range = open_.find(name.partition);
      if (range == open_.end()) continue;
      const std::int64_t previous = std::exchange(range->second.begin, position.offset);
      if (position.offset < previous)
        plan_.failures[name.partition] = "the log was truncated or the topic was recreated";
      else if (position.offset >= range->second.end)
        onEnd_(name.partition);
      else
        continue;
      open_.erase(range);
      finished.push_back(name);
    }
    if (!finished.empty()) consumer_.pause(finished);
    // This frees the records that were fetched ahead.
    for (const TopicPartition& name : finished) consumer_.seek(name, positions.at(name).offset);
  }

  ViewConsumer& consumer_;
  const std::string& topic_;
  ReadPlan& plan_;
  TopicReader::OnRecord onRecord_;
  OnEnd onEnd_;
  OffsetRanges open_;
};

}  // namespace

Config readerConfig(const Config& config, bool isReadCommitted) {
  // The setup timeout doubles with each attempt: an unreachable host is skipped soon, and a slow one is still reached.
  Config result{{"socket.connection.setup.timeout.ms", 1000}, {"max.poll.records", 2000}};
  for (const auto& [key, value] : config.properties())
    if (!key.starts_with("group.")) result.set(key, value);
  if (config.hasLogger()) result.setLogger(config.logSink(), config.logThreshold());
  result.setOAuthBearerTokenCallback(config.oauthBearerTokenCallback());
  return result.merge({{"enable.auto.commit", false},
                       {"allow.auto.create.topics", false},
                       {"auto.offset.reset", "earliest"},
                       {"isolation.level", isReadCommitted ? "read_committed" : "read_uncommitted"}});
}

Config pagingConfig(const Config& config) {
  return Config{{"max.partition.fetch.bytes", 256 << 10}, {"fetch.max.bytes", 2 << 20}}.merge(config).merge(
      {{"fetch.max.wait.ms", 1}, {"fetch.min.bytes", 1}});
}

std::vector<std::string> ReadPlan::failureNotes() const {
  std::map<std::string_view, std::vector<std::int32_t>> byReason;
  for (const auto& [partition, reason] : failures) byReason[reason].push_back(partition);
  std::vector<std::string> notes;
  for (const auto& [reason, partitions] : byReason)
    notes.push_back(formatted("Cannot read {}: {}.", partitionNames(partitions), reason));
  return notes;
}

std::vector<std::string> ReadPlan::transactionNotes() const {
  if (unstable.size() > 3)
    return {formatted("An open transaction hides the newest records of {}.", partitionNames(keyList(unstable)))};
  std::vector<std::string> notes;
  for (const auto& [partition, range] : unstable)
    notes.push_back(formatted("An open transaction holds partition {} at offset {}; its high watermark is {}.",
                              partition, range.begin, range.end));
  return notes;
}

ViewConsumer& TopicReader::consumer(bool isReadCommitted) {
  auto& slot = consumers_[isReadCommitted ? 1 : 0];
  if (slot) return *slot;
  Config config = readerConfig(config_, isReadCommitted);
  if (deleted_ == DeletedRecords::Throw) config.set("auto.offset.reset", "none");
  return slot.emplace(config);
}

ReadPlan TopicReader::plan(const Search& search, const ReadTimeouts& timeouts) {
  ViewConsumer& source = consumer(search.isReadCommitted);
  ReadPlan result;
  auto leaders = leadersOf(source, search.topic, timeLeft(timeouts));
  auto open = lookupsByLeader(search, leaders, result);
  auto giveUpAt = ReadClock::now() + timeLeft(timeouts);
  for (auto checkAt = ReadClock::now() + kCheckInterval; !open.empty() && ReadClock::now() < giveUpAt;) {
    for (auto at = open.begin(); at != open.end();) {
      if (!at->second.advance(*this, search, timeLeft(timeouts))) {
        ++at;
        continue;
      }
      at->second.addTo(result, search);
      at = open.erase(at);
      giveUpAt = std::min(timeouts.deadline, ReadClock::now() + timeouts.idleTime);
    }
    if (!open.empty() && ReadClock::now() < checkAt) continue;
    // The leaders came from the consumer's cache, which the lookups have refreshed since.
    auto current = leadersOf(source, search.topic, std::max(timeLeft(timeouts), kCheckInterval));
    checkAt = ReadClock::now() + kCheckInterval;
    if (current == leaders) continue;
    if (current.size() < leaders.size()) result = {};
    leaders = std::move(current);
    open = lookupsByLeader(search, leaders, result);
  }
  for (const auto& [leader, lookups] : open) {
    for (const TopicPartition& name : lookups.partitions)
      result.failures[name.partition] =
          leader < 0 ? "there is no leader" : formatted("node {} does not respond", leader);
  }
  return result;
}

Page TopicReader::readPage(const Search& search, const RecordFilter& filter, ReadPlan& plan,
                           const ReadTimeouts& timeouts) {
  PageBuilder builder(search, filter, plan.ranges);
  RangeReader reader(
      consumer(search.isReadCommitted), search.topic, plan,
      [&](const RecordView& record) {
        if (filter.isExpensive() && ReadClock::now() >= timeouts.deadline) return false;
        return builder.add(record);
      },
      [&](std::int32_t partition) { builder.finishWindow(partition); });
  for (OffsetRanges windows = builder.nextWindows(); !windows.empty(); windows = builder.nextWindows())
    if (!reader.read(std::move(windows), timeouts)) break;
  std::vector<std::int32_t> unvisited = builder.unvisited();
  std::erase_if(unvisited, [&](std::int32_t partition) { return plan.failures.contains(partition); });
  Page page = builder.takePage();
  if (!unvisited.empty())
    page.notes.push_back(formatted("The search reached its limit before it read {}.", partitionNames(unvisited)));
  for (auto& [partition, range] : plan.ranges) {
    if (search.isBackward)
      range.end = page.next.at(partition);
    else
      range.begin = page.next.at(partition);
  }
  for (const auto& [partition, reason] : plan.failures) plan.ranges.erase(partition);
  return page;
}

void TopicReader::readAll(const Search& search, ReadPlan& plan, const ReadTimeouts& timeouts,
                          const OnRecord& onRecord) {
  RangeReader reader(consumer(search.isReadCommitted), search.topic, plan, onRecord, [](std::int32_t) {});
  reader.read(plan.ranges, timeouts);
}

}  // namespace klamm::tools::inspect
