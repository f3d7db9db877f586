#include "copy/topic_target.h"

#include <thread>

#include "base/check.h"
#include "base/format.h"
#include "copy/chunk.h"
#include "copy/journal_file.h"
#include "copy/ordered_writer.h"

namespace klamm::tools::copy {
namespace {

/// How long the last requests of a killed copy may take to reach the log.
constexpr Millis kQuietTime{1000};

/// Threading: one thread.
class TopicTarget : public Target {
 public:
  TopicTarget(Cluster& cluster, const Contents& source, TargetOptions options)
      : cluster_(cluster),
        source_(source),
        options_(std::move(options)),
        writer_(cluster, options_.permissions.append) {}

  Position open() override {
    JournalFile::createRoot();  // if that fails, there should be no new topic
    const PreparedTopic topic = prepareTopic(cluster_, source_, options_);
    rules_ = topic.rules;
    file_.emplace(topic.id);
    std::optional<Journal> saved = topic.isNew ? std::nullopt : file_->load();
    const Permissions& may = options_.permissions;
    if (saved && may.resume && (saved->sourceId == source_.id || !may.append)) {
      resume(*std::move(saved));
    } else {
      journal_ = Journal::start(source_, topic.isNew ? Offsets(source_.begin.size()) : endsForNewCopy(saved));
      if (may.append) file_->save(journal_);  // without it, --resume would refuse after an early failure
    }
    journal_.isFinished = false;
    for (const PartitionJournal& partition : journal_.partitions) bytes_.push_back(partition.bytes);
    return journal_.position();
  }

  void write(const Record& record) override {
    bytes_[record.index()] += record.size();
    RecordFacts facts;
    facts.add(record, bytes_[record.index()]);
    if (const auto hazard = rules_.hazardFor(facts))
      throw std::runtime_error(hazard->message(cluster_.topic(), /*topicExists=*/true));
    chunk_.add(record);
    if (chunk_.isFull()) sendChunk();
  }

  void flush() override {
    if (!chunk_.isEmpty()) sendChunk();
    awaitSent();
  }

  void finish() override {
    flush();
    journal_.skipTo(source_.end);
    journal_.time = source_.time;
    journal_.isFinished = true;
    file_->save(journal_);
  }

 private:
  /// Returns the end offsets of a topic that existed before. Throws unless the copy may add records to it.
  Offsets endsForNewCopy(const std::optional<Journal>& saved) {
    const bool isSameSource = saved && saved->sourceId == source_.id;
    const Offsets begins = cluster_.offsets(source_.partitions(), OffsetSpec::earliest());
    Offsets ends = cluster_.offsets(source_.partitions(), OffsetSpec::latest());
    const auto refuse = [&](std::string_view reason) {
      throw std::runtime_error(formatted("topic '{}' {}", cluster_.topic(), reason));
    };
    if (isSameSource && !saved->isFinished)
      refuse(formatted("has an unfinished copy of this source. Add --resume, or delete {} to forget that copy",
                       file_->folder()));
    if (begins == ends) return ends;
    if (options_.permissions.resume)
      refuse(
          "has records, but this user on this machine has no progress of a copy from this source, so --resume could "
          "repeat some. Resume where the copy ran, or name a new topic. To add all records, use --append without "
          "--resume");
    if (options_.permissions.append) return ends;
    if (isSameSource) refuse("has a copy of this source. Add --resume to copy only the records that have come since");
    refuse("has records. Name a new topic, or add --append");
    return ends;
  }

  void resume(Journal saved) {
    journal_ = std::move(saved);
    if (journal_.sourceId == source_.id && std::ssize(journal_.partitions) == source_.partitions()) settle();
    journal_.skipTo(resumeOffsets(journal_.sourceId, journal_.position(), source_, options_.permissions.gaps));
  }

  /// Finds out which of the pending records the target has, and checks that it has no others.
  void settle() {
    const Offsets ends =
        journal_.isFinished ? cluster_.offsets(source_.partitions(), OffsetSpec::latest()) : awaitQuietEnds();
    if (journal_.isFinished && options_.permissions.append) {  // nothing is pending, so others' records do no harm
      for (std::size_t partition = 0; partition < ends.size(); ++partition)
        journal_.partitions[partition].targetOffset = ends[partition];
    }
    const auto refuse = [&](std::size_t partition) {
      throw std::runtime_error(
          formatted("cannot resume, because partition {} of topic '{}' has lost records, or got some from another "
                    "producer. Copy to a new topic",
                    partition, cluster_.topic()));
    };
    Offsets from = cluster_.offsets(source_.partitions(), OffsetSpec::earliest());
    for (std::size_t partition = 0; partition < from.size(); ++partition)
      from[partition] = std::max(from[partition], journal_.partitions[partition].targetOffset);

    inspect::TopicReader reader(cluster_.config(ClientKind::Consumer));
    const auto plan = cluster_.read(reader, /*isReadCommitted=*/false, from, ends, [&](const Record& stored) {
      PartitionJournal& partition = journal_.partitions[stored.index()];
      if (!partition.expects(stored)) refuse(stored.index());
      partition.bytes += stored.size();
    });
    if (!plan.failures.empty()) throw std::runtime_error(plan.failureNotes().front());
    for (std::size_t partition = 0; partition < from.size(); ++partition)
      if (!journal_.partitions[partition].settle(ends[partition])) refuse(partition);
  }

  /// The last records of a killed copy may still be on their way, or wait for a follower. They would be sent twice.
  Offsets awaitQuietEnds() {
    const auto deadline = std::chrono::steady_clock::now() + cluster_.timeout();
    for (Offsets before = cluster_.logEndOffsets();;) {
      std::this_thread::sleep_for(kQuietTime);
      Offsets stored = cluster_.offsets(source_.partitions(), OffsetSpec::latest());
      Offsets after = cluster_.logEndOffsets();
      if (stored == before && stored == after) return stored;
      if (std::chrono::steady_clock::now() > deadline)
        throw std::runtime_error(formatted(
            "cannot resume yet, because topic '{}' still gets records, or a follower lags", cluster_.topic()));
      before = std::move(after);
    }
  }

  /// The records are on their way while the next chunk is read.
  void sendChunk() {
    awaitSent();
    Offsets next;
    for (const PartitionJournal& partition : journal_.partitions) next.push_back(partition.targetOffset);
    chunk_.forEach([&](const Record& record) { journal_.partitions[record.index()].addPending(record); });
    file_->save(journal_);
    chunk_.forEach([&](const Record& record) { writer_.send(record, next[record.index()]++); });
    chunk_.clear();
    sentBytes_ = bytes_;
  }

  void awaitSent() {
    writer_.flush();
    for (std::size_t index = 0; index < sentBytes_.size(); ++index) {
      PartitionJournal& partition = journal_.partitions[index];
      partition.bytes = sentBytes_[index];
      const bool isSettled = partition.settle(partition.pendingEnd());
      KLAMM_CHECK(isSettled);
    }
  }

  Cluster& cluster_;
  const Contents& source_;
  const TargetOptions options_;
  TargetRules rules_;
  std::optional<JournalFile> file_;
  Journal journal_;
  Chunk chunk_;
  std::vector<std::int64_t> bytes_;      ///< of each partition, up to the last record in the chunk
  std::vector<std::int64_t> sentBytes_;  ///< the same, up to the last record that was sent
  OrderedWriter writer_;
};

}  // namespace

std::unique_ptr<Target> topicTarget(Cluster& cluster, const Contents& source, TargetOptions options) {
  return std::make_unique<TopicTarget>(cluster, source, std::move(options));
}

}  // namespace klamm::tools::copy
