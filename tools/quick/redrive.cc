// klamm redrive: sends dead letters back to the topics that they came from.

#include <klamm/consumer.h>
#include <klamm/producer.h>

#include <algorithm>
#include <future>
#include <memory>
#include <utility>

#include "base/clock.h"
#include "base/format.h"
#include "common/java_text.h"
#include "common/terminal.h"
#include "inspect/record_filter.h"
#include "processing/error_headers.h"
#include "quick/lasting_commit.h"
#include "quick/redrive_progress.h"
#include "quick/redrive_settings.h"
#include "schemas/decoder.h"

namespace klamm::tools {
namespace {

constexpr Option kRedriveOptions[] = {
    kBootstrapServer,
    {"command-config", Takes::Value, "FILE", "A .properties file with consumer and producer settings."},
    {"topic", Takes::Value, "NAME", "The dead-letter topic. Required."},
    {"origin", Takes::Value, "NAME", "Return the records that came from this topic to it. May be repeated."},
    {"to", Takes::Value, "NAME",
     "Send the records to this topic instead, such as one group's retry topic. Without --origin, send those of any "
     "origin."},
    {"from-beginning", Takes::Nothing, "",
     "Start at the first unsent record. Without stored progress, records older than 7 days need this, --since or "
     "--offset, "
     "because they may have been sent before."},
    {"since", Takes::Value, "TIME", "Only records of this age (10m, 7d) or time (2026-03-01T12:00:00Z), or newer."},
    {"until", Takes::Value, "TIME", "Only records before this time. Takes the same forms as --since."},
    {"offset", Takes::Value, "OFFSET", "Start at this offset of each partition.", 'o'},
    {"partition", Takes::Value, "NUMBER", "Only this partition of the dead-letter topic.", 'p'},
    {"key", Takes::Value, "KEY", "Only records with exactly this key.", 'k'},
    {"grep", Takes::Value, "PATTERN",
     "Only records whose key, value or headers contain this RE2 pattern. The headers say why a record failed."},
    schemas::kRegistryOption,
    {"skip", Takes::Value, "PARTITION:OFFSET", "Give up on this record, also in later runs. May be repeated."},
    {"group", Takes::Value, "NAME", "The group that stores the progress; not a filter. Default: klamm-redrive."},
    {"max-messages", Takes::Value, "N", "Stop after this many records. Default: all that exist at the start."},
    {"dry-run", Takes::Nothing, "", "Only list the records, each with its origin, its group and why it failed."},
};

/// Brokers accept 4,096 bytes by default. The rest is for the gaps that failed sends leave.
constexpr std::size_t kMaxProgressBytes = 3500;

/// The default of offsets.retention.minutes.
constexpr Millis kOffsetRetention = std::chrono::days(7);

using DeadLetter = inspect::RecordView;

std::string recordCount(std::int64_t count) { return formatted("{} record{}", count, count == 1 ? "" : "s"); }

/// Returns null unless there is a registry, and a filter that needs it.
std::unique_ptr<schemas::Decoder> filterDecoder(const RedriveSettings& settings) {
  if (!settings.filters.key && settings.filters.text.empty()) return nullptr;
  const schemas::Registry registry = schemas::openRegistry(settings.properties);
  return registry ? std::make_unique<schemas::Decoder>(registry, formats::AvroStyle::Readable) : nullptr;
}

inspect::RecordFilter contentFilter(inspect::Search search, schemas::Decoder* decoder) {
  search.decoder = decoder;
  return inspect::RecordFilter(search);
}

/// Returns a line of --dry-run. Any producer can write these headers, so they must not control the terminal.
std::string describeDeadLetter(const DeadLetter& record) {
  const processing::ErrorHeaders origin = processing::readDeadLetterHeaders(record.headers);
  const auto text = [](std::optional<std::string_view> field) { return escapedBytes(field.value_or("?")); };
  const auto number = [](auto field) { return field ? std::to_string(*field) : "?"; };
  return formatted("{}-{}@{}\t{}-{}@{}\t{}\t{}\n", std::string_view(record.topic), record.partition, record.offset,
                   text(origin.topic), number(origin.partition), number(origin.offset), text(origin.group),
                   text(origin.message));
}

/// Sends the records of one poll, waits for their acknowledgements, commits them, and repeats.
/// Threading: one thread, except for interrupt().
class Redriver {
 public:
  explicit Redriver(const RedriveSettings& settings)
      : settings_(settings),
        decoder_(filterDecoder(settings)),
        filter_(contentFilter(settings.filters, decoder_.get())),
        consumer_(clientConfig(settings.properties, ClientKind::Consumer)),
        producer_(clientConfig(settings.properties, ClientKind::Producer)) {}

  void run(const StopSignal& stop) {
    Progress progress(settings_.isDryRun ? "listed" : "sent", /*usesOutput=*/settings_.isDryRun);
    attempt(stop, [&] { open(); });
    while (!unread_.empty() && wantsMore() && stop.stopped() == 0) {
      attempt(stop, [&] { takeRecords(progress); });
      commitAcknowledged(stop);
    }
    keepProgress(stop.stopped() != 0 ? kTimeoutAfterSignal : std::chrono::seconds(10));
  }

  void interrupt() {
    consumer_.wakeup();
    if (decoder_) decoder_->cancel();
    producer_.close(kTimeoutAfterSignal);
  }

  /// Prints what the run did, and returns true if nothing failed.
  bool report() {
    if (count_ > 0 || failures_.empty())
      say(formatted("{} {}.", settings_.isDryRun ? "Listed" : "Sent", recordCount(count_)));
    if (unselected_ > 0) say(formatted("Left {} that the filters do not select.", recordCount(unselected_)));
    if (uncertain_ > 0)
      say(formatted(
          "Left {} from before group '{}' had progress. Such records may have been sent already, so they need "
          "--from-beginning, --since or --offset.",
          recordCount(uncertain_), settings_.group));
    if (const std::string problem = decoder_ ? decoder_->takeProblem() : ""; !problem.empty())
      say("warning: some of the searched records were not decoded: " + problem);
    for (const std::string& failure : failures_) reportError(failure);
    return failures_.empty();
  }

 private:
  using Record = ProducerRecord<std::string_view, std::string_view>;

  /// A record's offset and the unused ones before it, which transactions and compaction leave.
  struct Span {
    std::int32_t partition;
    std::int64_t begin;
    std::int64_t offset;
  };
  struct Selected {
    DeadLetter record;
    Span span;
  };
  /// The offsets that this run has yet to read. A record that fails again arrives after these.
  struct Unread {
    std::int64_t begin;
    std::int64_t end;
  };
  struct Delivery {
    Span span;
    SendFuture result;
    std::exception_ptr failure = {};

    /// Blocks until the record is acknowledged, or throws its error. May be called again.
    void await() {
      try {
        if (result.valid()) result.get();
      } catch (const KafkaException&) {
        failure = std::current_exception();
      }
      if (failure) std::rethrow_exception(failure);
    }
  };

  /// Notes a failure instead of throwing it, so that earlier records are still committed.
  void attempt(const StopSignal& stop, const std::function<void()>& step) {
    try {
      step();
    } catch (const std::exception& error) {
      if (stop.stopped() == 0) failures_.emplace_back(error.what());  // interrupt() makes the clients throw
    }
  }

  [[nodiscard]] bool wantsMore() const {
    return failures_.empty() && !output_.failed() && count_ < settings_.maxRecords;
  }

  /// Asks the consumer, because the producer would create a missing topic. Returns 0 if there is no such topic.
  std::int32_t partitionCount(const std::string& topic) {
    if (const auto known = partitionCounts_.find(topic); known != partitionCounts_.end()) return known->second;
    try {
      const auto partitions = static_cast<std::int32_t>(consumer_.partitionsFor(topic).size());
      partitionCounts_[topic] = partitions;
      return partitions;
    } catch (const InvalidTopicException&) {
      return 0;
    }
  }

  void requireTopic(const std::string& topic) {
    if (partitionCount(topic) == 0) throw std::runtime_error(formatted("topic '{}' does not exist", topic));
  }

  void open() {
    requireTopic(settings_.topic);
    if (settings_.to) requireTopic(*settings_.to);
    if (!settings_.to)
      for (const std::string& origin : settings_.origins) requireTopic(origin);
    TopicPartitions partitions;
    for (std::int32_t n = 0; n < partitionCount(settings_.topic); ++n) partitions.push_back({settings_.topic, n});
    const auto only = settings_.filters.partition;
    if (only && (*only < 0 || *only >= std::ssize(partitions)))
      throw std::runtime_error(formatted("topic '{}' has no partition {}", settings_.topic, *only));
    consumer_.assign(partitions);
    const auto ends = consumer_.endOffsets(partitions);
    loadProgress(consumer_.beginningOffsets(partitions), ends);
    for (const auto& [partition, end] : ends) {
      const std::int64_t begin = only && partition.partition != only
                                     ? end
                                     : std::max(progress_.at(partition.partition).offset(), settings_.firstOffset);
      consumer_.seek(partition, std::min(begin, end));
      unread_[partition.partition] = {.begin = begin, .end = end};
    }
    // This renews the progress. If the group refuses commits, it also fails before anything is sent.
    if (!settings_.isDryRun) commit(changedProgress());
    dropFinishedPartitions();
  }

  /// An ordinary commit expires long before the dead letters, and the next run could not tell what was sent.
  void keepProgress(Millis timeout) {
    if (saved_.empty() || hasRival_) return;
    const Config config = unresolvedConfig(settings_.properties, ClientKind::Consumer);
    if (const Status kept = commitLastingly(config, settings_.group, saved_, timeout); !kept)
      say("Warning: the progress will expire like any group's offsets: " + kept.error().message());
  }

  /// Returns the end of the records that are old enough for their progress to have expired, as that of a crashed run
  /// or a reset does. It leaves no trace, so a first run looks the same.
  std::map<TopicPartition, std::int64_t> endsOfOldRecords(std::map<TopicPartition, std::int64_t> ends) {
    std::map<TopicPartition, std::int64_t> times;
    for (const auto& [partition, end] : ends) times[partition] = systemClock().wallMillis() - kOffsetRetention.count();
    for (const auto& [partition, recent] : consumer_.offsetsForTimes(times)) {
      if (recent) ends[partition] = std::min(ends[partition], recent->offset);
    }
    return ends;
  }

  void loadProgress(const std::map<TopicPartition, std::int64_t>& firsts,
                    const std::map<TopicPartition, std::int64_t>& ends) {
    const OffsetMap committed = consumer_.committed(consumer_.assignment());
    const auto old = committed.size() < firsts.size() ? endsOfOldRecords(ends) : ends;
    bool isMissing = false;
    for (const auto& [partition, first] : firsts) {
      const auto found = committed.find(partition);
      isMissing |= found == committed.end() && first < old.at(partition);
      RedriveProgress progress = found == committed.end() ? RedriveProgress(first, old.at(partition))
                                                          : RedriveProgress::fromCommit(found->second);
      if (progress.offset() < first && !progress.isUncertain(first - 1))
        say(formatted("Warning: offsets {} to {} of {} were deleted before they were sent back.", progress.offset(),
                      first - 1, partition.toString()));
      progress.finish(0, first);
      progress_.emplace(partition.partition, std::move(progress));
    }
    takesUncertain_ = settings_.hasStart || isMissing;
    if (!isMissing || settings_.hasStart) return;
    const std::string problem = formatted(
        "group '{}' has no progress for '{}', whose records are over 7 days old. Either this is the first run, or the "
        "broker has forgotten what was sent. Say where to start: --from-beginning, --since TIME or --offset OFFSET",
        settings_.group, settings_.topic);
    if (!settings_.isDryRun) throw std::runtime_error(problem);
    say("Note: " + problem);
  }

  void dropFinishedPartitions() {
    TopicPartitions finished;
    for (const auto& [partition, unread] : unread_)
      if (consumer_.position({settings_.topic, partition}) >= unread.end)
        finished.push_back({settings_.topic, partition});
    consumer_.pause(finished);
    for (const TopicPartition& partition : finished) unread_.erase(partition.partition);
  }

  /// Offsets after a partition's last record would otherwise count as unsent, and their deletion as a loss.
  void finishLastMarkers() {
    for (const auto& [partition, unread] : unread_) {
      if (unread.begin < unread.end && consumer_.position({settings_.topic, partition}) >= unread.end)
        progress_.at(partition).finish(unread.begin, unread.end);
    }
  }

  void takeRecords(Progress& progress) {
    const auto records = consumer_.poll(std::chrono::seconds(1));
    std::vector<Selected> selected;
    for (const DeadLetter& record : records) {
      if (count_ + std::ssize(selected) == settings_.maxRecords) break;
      const auto unread = unread_.find(record.partition);
      if (unread == unread_.end() || record.offset >= unread->second.end) continue;
      const Span span{record.partition, std::exchange(unread->second.begin, record.offset + 1), record.offset};
      if (selects(record, span)) selected.push_back({record, span});
    }
    if (!settings_.isDryRun && !selected.empty()) checkProgressCanBeSaved(selected);
    if (count_ + std::ssize(selected) < settings_.maxRecords) finishLastMarkers();
    for (const auto& [record, span] : selected) {
      if (settings_.isDryRun) {
        output_.write(describeDeadLetter(record));
        ++count_;
      } else {
        deliveries_.push_back({.span = span, .result = producer_.send(restore(record))});
        // If the producer has refused the record, throw now, so that later records do not overtake it.
        if (deliveries_.back().result.wait_for(Millis(0)) == std::future_status::ready) deliveries_.back().await();
      }
      progress.add(record.value ? record.value->size() : 0);
    }
    output_.flush();
    // Polling would wait forever for a lost broker or a deleted topic. This call times out.
    if (records.isEmpty()) static_cast<void>(consumer_.endOffsets(consumer_.assignment()));
    dropFinishedPartitions();
  }

  /// Returns true if this run should send the record. Otherwise notes why it does not.
  bool selects(const DeadLetter& record, const Span& span) {
    RedriveProgress& progress = progress_.at(record.partition);
    if (settings_.skipped.contains({record.partition, record.offset})) progress.finish(span.begin, span.offset + 1);
    if (progress.isFinished(record.offset)) return false;
    if (!passesFilters(record)) {
      ++unselected_;
      return false;
    }
    if (takesUncertain_ || !progress.isUncertain(record.offset)) return true;
    ++uncertain_;
    return false;
  }

  [[nodiscard]] bool passesFilters(const DeadLetter& record) const {
    const inspect::Search& filters = settings_.filters;
    const auto origin = processing::readDeadLetterHeaders(record.headers).topic;
    return (settings_.origins.empty() || (origin && settings_.origins.contains(*origin))) &&
           (!filters.since || record.timestamp >= *filters.since) &&
           (!filters.until || record.timestamp < *filters.until) && filter_.matches(record);
  }

  /// Throws before sending, because the next run would repeat a record whose progress is lost.
  void checkProgressCanBeSaved(const std::vector<Selected>& selected) {
    std::map<std::int32_t, RedriveProgress> planned;
    for (const auto& [record, span] : selected)
      planned.try_emplace(span.partition, progress_.at(span.partition))
          .first->second.finish(span.begin, span.offset + 1);
    const OffsetMap committed = consumer_.committed(consumer_.assignment());
    for (const auto& [number, progress] : planned) {
      const TopicPartition partition{settings_.topic, number};
      const auto found = committed.find(partition);
      hasRival_ = found == committed.end() || found->second != saved_[partition];
      if (hasRival_)
        throw std::runtime_error(formatted(
            "the progress of group '{}' has changed meanwhile; is another redrive running?", settings_.group));
      if (progress.toCommit().metadata.size() > std::max(kMaxProgressBytes, saved_[partition].metadata.size()))
        throw std::runtime_error(formatted(
            "the filters leave more gaps in {} than a commit can hold. Send the other records too, or give up on them "
            "with klamm consumer-groups --reset-offsets --to-latest --group {}",
            partition.toString(), settings_.group));
    }
  }

  /// Returns the record as it was before it failed. Throws if it cannot be sent back.
  Record restore(const DeadLetter& record) {
    const auto refusal = [&](std::string_view reason) {
      return std::runtime_error(cannotSend(record.partition, record.offset, reason) +
                                skipHint(record.partition, record.offset));
    };
    const processing::ErrorHeaders origin = processing::readDeadLetterHeaders(record.headers);
    // Without --to, the filters have let through only the origins that the operator has named.
    const std::string topic(settings_.to ? std::string_view(*settings_.to) : origin.topic.value());
    const std::int32_t partitions = partitionCount(topic);
    Record restored{.topic = topic,
                    .key = record.key,
                    .value = record.value,
                    .headers = processing::withoutErrorHeaders(record.headers)};
    // By default, the dead letters of Kafka's share groups only refer to their records.
    if (!restored.key && !restored.value && restored.headers.empty())
      throw refusal("it has no key, value or headers of the original record");
    if (origin.topic == topic && origin.partition >= 0 && origin.partition < partitions)
      restored.partition = origin.partition;
    if (origin.topic && origin.topic != topic && topic.find(".retry-") != std::string::npos) {
      if (!topic.starts_with(std::string(*origin.topic) + "."))
        throw refusal(
            formatted("it came from '{}', and --to names another topic's retry topic", escapedBytes(*origin.topic)));
      processing::addRetryOrigin(restored.headers, origin);
    }
    return restored;
  }

  /// Returns the progress that differs from the last commit.
  [[nodiscard]] OffsetMap changedProgress() const {
    OffsetMap offsets;
    for (const auto& [number, progress] : progress_) {
      const TopicPartition partition{settings_.topic, number};
      OffsetAndMetadata next = progress.toCommit();
      if (!saved_.contains(partition) || saved_.at(partition) != next) offsets[partition] = std::move(next);
    }
    return offsets;
  }

  /// Waits for the records in flight, and commits those that were stored, also after one that failed.
  void commitAcknowledged(const StopSignal& stop) {
    if (settings_.isDryRun) return;
    std::set<std::int32_t> failed;
    for (Delivery& delivery : std::exchange(deliveries_, {})) {
      const auto [partition, begin, offset] = delivery.span;
      try {
        delivery.await();
        ++count_;
        progress_.at(partition).finish(begin, offset + 1);
      } catch (const KafkaException& error) {
        if (failed.empty()) failures_.clear();  // those concern this record or a later one
        if (!failed.insert(partition).second) continue;
        const bool isPermanent =
            error.error().code() == ErrorCode::MessageTooLarge || error.error().code() == ErrorCode::InvalidRecord;
        failures_.push_back(cannotSend(partition, offset, error.what()) +
                            (isPermanent ? skipHint(partition, offset) : ""));
      }
    }
    const OffsetMap offsets = changedProgress();
    while (!offsets.empty()) {
      try {
        commit(offsets, stop.stopped() != 0);
        return;
      } catch (const WakeupException&) {  // interrupt() ends only one call
      }
    }
  }

  void commit(const OffsetMap& offsets, bool isStopping = false) {
    const auto fail = [&](std::string_view reason) {
      failures_.push_back(formatted("cannot save the progress in group '{}': {}", settings_.group, reason));
    };
    try {
      if (isStopping)
        consumer_.commitSync(offsets, kTimeoutAfterSignal);
      else
        consumer_.commitSync(offsets);
      for (const auto& [partition, offset] : offsets) saved_[partition] = offset;
    } catch (const WakeupException&) {
      throw;
    } catch (const CommitFailedException&) {
      fail("it has active members; choose another with --group");
    } catch (const KafkaException& error) {
      fail(error.what());
    }
  }

  [[nodiscard]] std::string cannotSend(std::int32_t partition, std::int64_t offset, std::string_view reason) const {
    return formatted("cannot send {}-{}@{}: {}", settings_.topic, partition, offset, reason);
  }

  [[nodiscard]] static std::string skipHint(std::int32_t partition, std::int64_t offset) {
    return formatted(". To give up on it, add --skip {}:{}", partition, offset);
  }

  const RedriveSettings& settings_;
  const std::unique_ptr<schemas::Decoder> decoder_;
  const inspect::RecordFilter filter_;
  Consumer<std::string_view, std::string_view> consumer_;
  Producer<std::string_view, std::string_view> producer_;
  Output output_;
  std::map<std::string, std::int32_t> partitionCounts_;
  std::map<std::int32_t, RedriveProgress> progress_;
  OffsetMap saved_;  ///< this run's last commits
  std::map<std::int32_t, Unread> unread_;
  bool takesUncertain_ = false;
  bool hasRival_ = false;  ///< someone else has changed the progress
  std::vector<Delivery> deliveries_;
  std::vector<std::string> failures_;
  std::int64_t count_ = 0;  ///< acknowledged, or listed in a dry run
  std::int64_t unselected_ = 0;
  std::int64_t uncertain_ = 0;
};

int runRedrive(const Arguments& arguments) {
  const RedriveSettings settings = redriveSettings(arguments);
  Redriver redriver(settings);
  const StopSignal stop;
  runUntilStopped(stop, [&] { redriver.run(stop); }, [&] { redriver.interrupt(); });
  const bool hasSucceeded = redriver.report();
  if (stop.stopped() != 0) return stop.exitCode();
  return hasSucceeded ? 0 : 1;
}

}  // namespace

extern const Command kRedriveCommand = {
    .summary = "Sends dead letters back to the topics that you name. Reads Kafka's and Spring's error headers.",
    .usage = "--bootstrap-server HOST:PORT --topic NAME (--origin NAME | --to NAME | --dry-run) [options]",
    .examples =
        "  klamm redrive -b localhost:9092 --topic orders.dlq --dry-run\n"
        "  klamm redrive -b localhost:9092 --topic orders.dlq --origin orders\n"
        "  klamm redrive -b localhost:9092 --topic orders.dlq --origin orders --since 2h --grep 'timed out'\n"
        "  klamm redrive -b localhost:9092 --topic orders.dlq --to orders.billing.retry-60000\n",
    .options = kRedriveOptions,
    .destructiveOptions = "topic",
    .run = runRedrive};

}  // namespace klamm::tools
