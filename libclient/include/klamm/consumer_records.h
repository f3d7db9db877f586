#pragma once
// The result of poll().

#include <klamm/detail/cxx20.h>

#include <klamm/consumer_record.h>
#include <klamm/detail/fetched_records.h>
#include <klamm/detail/record_decoding.h>
#include <klamm/record.h>

#include <cstddef>
#include <type_traits>
#include <utility>
#include <vector>

namespace klamm {

namespace detail {
class TransformLoop;
struct LoopAccess;
}  // namespace detail

/// The records from one poll, grouped by partition and ordered within each.
///
///     for (const auto& record : consumer.poll(100ms)) use(record.key, record.value);
///
/// Iterating never changes the consumer's position. If K and V are both text or bytes, an iterator builds each record
/// when you dereference it, and returns it by value. Otherwise it returns a reference to the record that poll() has
/// deserialized, and you may move the key and value out of it.
///
/// Iterators, ranges and `auto record = *iterator` are valid only while this object exists, so you cannot take them
/// from a temporary. To keep a record for longer, copy it or declare it as a ConsumerRecord. Threading: value type. It
/// may outlive the consumer.
template <class K, class V>
class ConsumerRecords {
  static constexpr bool kIsLazy = detail::LazilyDecodable<K> && detail::LazilyDecodable<V>;

 public:
  using Record = ConsumerRecord<K, V>;
  using Iterator = std::conditional_t<kIsLazy, detail::LazyIterator<K, V>, const Record*>;
  using MutableIterator = std::conditional_t<kIsLazy, Iterator, Record*>;

  /// The records of one partition. Threading: as ConsumerRecords, which must outlive it.
  class Range {
   public:
    Range(Iterator begin, Iterator end, std::size_t count) noexcept : begin_(begin), end_(end), count_(count) {}
    [[nodiscard]] Iterator begin() const noexcept { return begin_; }
    [[nodiscard]] Iterator end() const noexcept { return end_; }
    [[nodiscard]] std::size_t size() const noexcept { return count_; }
    [[nodiscard]] bool empty() const noexcept { return count_ == 0; }

   private:
    Iterator begin_;
    Iterator end_;
    std::size_t count_;
  };

  ConsumerRecords() = default;
  /// `decoded` holds the records of `data`, or is empty if they are decoded on access. Must not throw: poll() has
  /// already advanced the positions, so the records would be lost.
  ConsumerRecords(detail::FetchedRecords data, std::vector<Record> decoded) noexcept
      : data_(std::move(data)), decoded_(std::move(decoded)) {}

  [[nodiscard]] Iterator begin() const& noexcept { return read().iteratorAt(0, 0); }
  [[nodiscard]] Iterator end() const& noexcept { return iteratorAt(data_.partitions.size(), total()); }
  [[nodiscard]] MutableIterator begin() & noexcept { return asMutable(std::as_const(*this).begin()); }
  [[nodiscard]] MutableIterator end() & noexcept { return asMutable(std::as_const(*this).end()); }
  void begin() const&& = delete;
  void end() const&& = delete;

  [[nodiscard]] std::size_t count() const noexcept { return read().total(); }
  [[nodiscard]] std::size_t size() const noexcept { return count(); }
  [[nodiscard]] bool isEmpty() const noexcept { return count() == 0; }
  [[nodiscard]] bool empty() const noexcept { return count() == 0; }

  /// Returns the partitions that have records in this result.
  [[nodiscard]] TopicPartitions partitions() const;
  /// Returns the records of one partition, or an empty range if it has none.
  [[nodiscard]] Range records(const TopicPartition& wanted) const&;
  void records(const TopicPartition& wanted) const&& = delete;
  /// Returns the new position of each partition that advanced in this poll. Commit it once the records are processed.
  /// A partition also advances past transaction markers and aborted records, so an empty result may have offsets.
  [[nodiscard]] OffsetMap nextOffsets() const;

 private:
  friend class detail::TransformLoop;
  friend struct detail::LoopAccess;

  /// Notes that the application has seen this result, so that asyncPoll() does not return its records again.
  const ConsumerRecords& read() const noexcept {
    if (data_.readState) data_.readState->store(detail::ReadState::Read, std::memory_order_relaxed);
    return *this;
  }
  /// Like size(), but does not count as reading the result.
  [[nodiscard]] std::size_t total() const noexcept { return data_.partitions.empty() ? 0 : data_.count; }
  /// Returns an iterator to the record number `index`, with which `partition` starts.
  [[nodiscard]] Iterator iteratorAt(std::size_t partition, std::size_t index) const noexcept;
  [[nodiscard]] static MutableIterator asMutable(Iterator at) noexcept;

  detail::FetchedRecords data_;
  std::vector<Record> decoded_;
};

// Implementation details follow.

template <class K, class V>
inline auto ConsumerRecords<K, V>::iteratorAt(std::size_t partition, std::size_t index) const noexcept -> Iterator {
  if constexpr (kIsLazy)
    return decoded_.empty() ? Iterator(data_, partition, index) : Iterator(decoded_.data(), index);
  else
    return decoded_.data() + index;
}

template <class K, class V>
inline auto ConsumerRecords<K, V>::asMutable(Iterator at) noexcept -> MutableIterator {
  if constexpr (kIsLazy)
    return at;
  else
    return const_cast<Record*>(at);
}

template <class K, class V>
TopicPartitions ConsumerRecords<K, V>::partitions() const {
  TopicPartitions result;
  for (const auto& partition : read().data_.partitions) {
    if (partition.count > 0) result.push_back(*partition.partition);
  }
  return result;
}

template <class K, class V>
typename ConsumerRecords<K, V>::Range ConsumerRecords<K, V>::records(const TopicPartition& wanted) const& {
  read();
  std::size_t index = 0;
  for (std::size_t i = 0; i < data_.partitions.size(); ++i) {
    const std::size_t size = data_.partitions[i].count;
    if (*data_.partitions[i].partition == wanted) return {iteratorAt(i, index), iteratorAt(i + 1, index + size), size};
    index += size;
  }
  return {end(), end(), 0};
}

template <class K, class V>
OffsetMap ConsumerRecords<K, V>::nextOffsets() const {
  OffsetMap result;
  for (const auto& partition : read().data_.partitions) {
    if (partition.next.offset > partition.from) result.emplace(*partition.partition, partition.next);
  }
  return result;
}

}  // namespace klamm
