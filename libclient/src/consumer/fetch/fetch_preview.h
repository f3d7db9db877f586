#pragma once
// Inspects the start of a Fetch response while the rest is still arriving.

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "base/bytes.h"
#include "base/uuid.h"
#include "protocol/01_fetch.h"

namespace klamm::consumer {

/// Incrementally scans the headers of a partial response until it knows each partition's next fetch offset:
///
///     | throttle, error, session | topic | partition | batch header, records ... | batch header, records ......
///                                                                                 ^ enough: no whole batch will follow
///
/// Handles only simple responses: no errors, throttling, redirects or aborted transactions, and only v2 batches with
/// increasing offsets. It validates nothing else. After a large batch, it assumes that a small remainder is a truncated
/// batch. The predicted offset can therefore be too low, or too high if the response is damaged. The full response is
/// authoritative.
///
/// Threading: one thread.
class FetchPreview {
 public:
  enum class Progress : std::uint8_t {
    NotYet,   ///< needs more bytes
    Known,    ///< partitions() is complete
    Nothing,  ///< no preview; wait for the full response
  };
  struct Partition {
    std::string topic = {};  ///< in version 12
    Uuid topicId = {};       ///< in later versions
    std::int32_t index = -1;
    std::int64_t next = -1;  ///< offset after the last complete batch; -1 if there are no records
  };

  explicit FetchPreview(std::int16_t version) noexcept
      : version_(version), progress_(version < kFirstVersion ? Progress::Nothing : Progress::NotYet) {}

  /// Scans `front`, the frame received so far, without its length. Each call must pass a longer prefix.
  Progress scan(BytesView front);
  [[nodiscard]] std::int32_t sessionId() const noexcept { return sessionId_; }
  /// Returns the partitions in response order.
  [[nodiscard]] const std::vector<Partition>& partitions() const noexcept { return partitions_; }

 private:
  /// The first flexible version. Older ones encode lengths differently, and brokers from the last five years support
  /// it.
  static constexpr std::int16_t kFirstVersion = protocol::FetchResponse::kFlexible.first;
  /// If the last batch is this many times larger than the remaining data, the remainder is assumed to be a truncated
  /// batch.
  static constexpr std::size_t kCutOffShare = 8;

  enum class Step : std::uint8_t { Start, Topic, Partition, Batch, PartitionEnd };

  /// Each reads one element. It returns false without advancing if the element is incomplete or progress_ has changed.
  bool read(ByteReader& reader);
  bool readStart(ByteReader& reader);
  bool readTopic(ByteReader& reader);
  bool readPartition(ByteReader& reader);
  bool readBatch(ByteReader& reader);
  bool readPartitionEnd(ByteReader& reader);
  bool giveUp() noexcept;
  bool endRecords() noexcept;

  std::int16_t version_;
  Progress progress_;
  Step step_ = Step::Start;
  std::size_t at_ = 0;  ///< position in the frame
  std::int32_t sessionId_ = 0;
  std::uint32_t topicsLeft_ = 0;
  std::uint32_t partitionsLeft_ = 0;  ///< partitions left in the current topic
  std::size_t recordsLeft_ = 0;       ///< record bytes left in the current partition
  std::size_t lastBatch_ = 0;         ///< size of the last batch in bytes
  Partition topic_;                   ///< fields shared by the current topic's partitions
  std::vector<Partition> partitions_;
};

}  // namespace klamm::consumer
