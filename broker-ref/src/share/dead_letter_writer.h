#pragma once
// Writes a share partition's rejected and exhausted records to the group's dead-letter topic (KIP-1191).

#include "record/batch.h"
#include "share/environment.h"
#include "share/share_partition.h"

namespace klamm::broker::share {

/// Returns the partition of the dead-letter topic that gets a share partition's letters, or -1 without that topic.
[[nodiscard]] std::int32_t deadLetterPartitionOf(const ShareKey& key, const image::TopicImage* topic);

/// Reads single records from a log. It keeps the last batch, so that it decompresses each only once.
/// Threading: the loop.
class OriginalReader {
 public:
  /// `totalBytes` counts the batches of all readers.
  explicit OriginalReader(std::shared_ptr<std::size_t> totalBytes) : totalBytes_(std::move(totalBytes)) {}
  OriginalReader(const OriginalReader&) = delete;
  OriginalReader& operator=(const OriginalReader&) = delete;
  ~OriginalReader() { dropBatch(); }

  /// Returns no key and no value if the record is gone or damaged. They are valid until the next call. Fails if
  /// the disk does.
  [[nodiscard]] Result<record::RecordView> read(log::PartitionLog& log, std::int64_t offset);
  /// Returns true if the other readers leave room for the largest batch.
  [[nodiscard]] bool hasRoom() const noexcept;
  /// Drops the batch unless hasRoom(). Call it before other readers may run.
  void limitMemory();

 private:
  [[nodiscard]] Status openBatch(log::PartitionLog& log, std::int64_t offset);
  void dropBatch();
  void rewind();

  std::shared_ptr<std::size_t> totalBytes_;
  OffsetRange offsets_;           ///< those that batch_ answers for
  record::RecordReader batch_;    ///< stays at its first record
  record::RecordReader records_;  ///< after current_
  record::RecordView current_;
  std::int64_t lastRead_ = -1;
};

/// Writes one batch at a time. It stops retrying after 30 seconds of failures, because the records hold back
/// their share partition. Destroying it abandons the work. Threading: the loop.
class DeadLetterWriter {
 public:
  /// Calls `done`, which may destroy the writer, once all letters are written or given up.
  DeadLetterWriter(const Environment& environment, const ShareKey& key, const ShareSettings& settings,
                   std::vector<DeadLetters> letters, std::function<void()> done)
      : environment_(environment),
        key_(key),
        settings_(settings),
        letters_(std::move(letters)),
        done_(std::move(done)) {
    attempts_.post();
  }

 private:
  static constexpr Millis kRetryTimeout{30'000};
  /// How long it waits for room to keep a batch. After that, it reads the batch again for each attempt.
  static constexpr Millis kRoomTimeout{10'000};

  void attempt();
  /// Sends the next batch. finish() follows, unless it returns an error.
  [[nodiscard]] Status send();
  [[nodiscard]] Result<const image::TopicImage*> findTopic();
  void createTopic();
  /// Lowers batchEnd_ to the first letter that it leaves out.
  [[nodiscard]] Result<Buffer> buildBatch(Partition& source, std::size_t maxBytes);
  void produce(const image::TopicImage& topic, std::int32_t partition, std::int32_t leader, const Buffer& batch);
  /// Retries the batch, or goes on with the letters after it.
  void finish(const Error& error);

  const Environment& environment_;
  const ShareKey& key_;
  const ShareSettings& settings_;
  std::vector<DeadLetters> letters_;  ///< those that remain, ascending
  std::int64_t batchEnd_ = 0;         ///< the offset after the last letter of the current batch
  OriginalReader originals_{environment_.keptBatchBytes};
  std::function<void()> done_;
  TimePoint progressAt_ = environment_.loop.now();  ///< the start, or the last success
  TimePoint retryUntil_ = TimePoint::max();         ///< counts from the first failure, which may itself take that long
  TimePoint nextCreation_ = {};
  Deferred attempts_{environment_.loop, [this] { attempt(); }};
  Lifetime lifetime_;
};

}  // namespace klamm::broker::share
