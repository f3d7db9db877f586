#pragma once
// The result of poll().

#include <klamm/detail/cxx23.h>

#include <klamm/consumer_record.h>
#include <klamm/detail/poll_result.h>
#include <klamm/detail/record_decoding.h>
#include <klamm/detail/record_iterators.h>
#include <klamm/record.h>

#include <cstddef>
#include <span>
#include <string>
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
/// A record is *finished* when an iterator has moved past it. Automatic commits cover only finished records, so a
/// `break` or an exception leaves the record in hand unfinished. The next poll finishes that record, and returns those
/// that no iterator has reached. It finishes all of them instead if an iterator still exists, as on another thread, or
/// if none has reached a record and no exception has destroyed the result. If you go through the records by jumps, as
/// with `begin()[i]` or in reverse, all are finished. With enable.auto.commit=false, iterating has no effect.
///
/// If you use only `records[i]`, an automatic commit covers a record once the next poll finds that it and all before it
/// in its partition were shown. That poll returns the others again. close() finishes none, so call commitSync() first.
///
/// An iterator returns references that live as long as this object. You may move out a key or value, unless both are
/// text or bytes. If both are views, it builds each record on access and returns it by value, and
/// `auto record = *iterator` only borrows from this object. To keep such a record, declare it as a ConsumerRecord.
///
/// Iterators and ranges are valid only while this object exists, so you cannot take them from a temporary.
/// Threading: value type. It may outlive the consumer.
template <class K, class V>
class ConsumerRecords {
  static constexpr bool kIsPlain = detail::PlainBytes<K> && detail::PlainBytes<V>;
  static constexpr bool kIsLazy = detail::LazilyDecodable<K> && detail::LazilyDecodable<V>;

 public:
  using Record = ConsumerRecord<K, V>;
  using Iterator = std::conditional_t<kIsLazy, detail::LazyIterator<K, V>, detail::ArrayIterator<const Record>>;
  using MutableIterator = std::conditional_t<kIsPlain, Iterator, detail::ArrayIterator<Record>>;

  /// The records of one partition. Threading: as ConsumerRecords, which must outlive it.
  class Range {
   public:
    [[nodiscard]] Iterator begin() const noexcept { return iteratorAt<Iterator>(firstPartition_, first_, !empty()); }
    [[nodiscard]] Iterator end() const noexcept { return iteratorAt<Iterator>(endPartition_, end_, false); }
    [[nodiscard]] std::size_t size() const noexcept { return end_ - first_; }
    [[nodiscard]] bool empty() const noexcept { return size() == 0; }
    [[nodiscard]] typename Iterator::reference operator[](std::size_t index) const;

   private:
    friend class ConsumerRecords;

    /// Returns an iterator to the record number `index`, with which `partition` starts.
    template <class Result>
    [[nodiscard]] Result iteratorAt(std::size_t partition, std::size_t index, bool leavesMarks) const noexcept;

    detail::PollResult* result_ = nullptr;
    Record* records_ = nullptr;  ///< all of the result; null if they are built on access
    std::size_t firstPartition_ = 0;
    std::size_t endPartition_ = 0;
    std::size_t first_ = 0;
    std::size_t end_ = 0;
  };

  ConsumerRecords() = default;
  /// Takes the records that a deserializer has made. Must not throw: poll() has already advanced the positions.
  ConsumerRecords(detail::SharedResult result, std::vector<Record> decoded) noexcept
      : result_(std::move(result)), decoded_(std::move(decoded)) {}
  /// Takes records of text or bytes. If it throws, the next poll returns them.
  explicit ConsumerRecords(detail::SharedResult result) : result_(std::move(result)) {
    if constexpr (!kIsLazy) {
      if (result_) detail::buildRecords<K, V>(*result_.get());
    }
  }
  ConsumerRecords(const ConsumerRecords&) = default;
  ConsumerRecords(ConsumerRecords&&) noexcept = default;
  ConsumerRecords& operator=(const ConsumerRecords&) = default;
  ConsumerRecords& operator=(ConsumerRecords&&) noexcept = default;
  ~ConsumerRecords() {
    if (result_) result_->noteDestroyed();
  }

  [[nodiscard]] Iterator begin() const& noexcept { return all().begin(); }
  [[nodiscard]] Iterator end() const& noexcept { return all().end(); }
  [[nodiscard]] MutableIterator begin() & noexcept {
    const Range range = all();
    return range.template iteratorAt<MutableIterator>(0, 0, /*leavesMarks=*/!range.empty());
  }
  [[nodiscard]] MutableIterator end() & noexcept {
    const Range range = all();
    return range.template iteratorAt<MutableIterator>(range.endPartition_, range.end_, /*leavesMarks=*/false);
  }
  void begin() const&& = delete;
  void end() const&& = delete;

  /// Returns a record as an iterator does. Throws IllegalArgumentException unless `index` is below size().
  [[nodiscard]] typename Iterator::reference operator[](std::size_t index) const& { return all()[index]; }
  [[nodiscard]] Record& operator[](std::size_t index) &
    requires(!kIsPlain)
  {
    return const_cast<Record&>(all()[index]);
  }
  void operator[](std::size_t index) const&& = delete;

  [[nodiscard]] std::size_t count() const noexcept { return runs().empty() ? 0 : result_->fetched.count; }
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

  /// Also notes that the application has seen this result, so that asyncPoll() does not return its records again.
  [[nodiscard]] std::span<const detail::PartitionRun> runs() const noexcept {
    if (!result_) return {};
    result_->noteSeen();
    return result_->fetched.partitions;
  }
  [[nodiscard]] Range all() const noexcept;

  detail::SharedResult result_;
  std::vector<Record> decoded_;
};

// Implementation details follow.

template <class K, class V>
template <class Result>
inline Result ConsumerRecords<K, V>::Range::iteratorAt(std::size_t partition, std::size_t index,
                                                       bool leavesMarks) const noexcept {
  if (result_ == nullptr) return {};
  detail::LoopCursor loop = leavesMarks ? detail::LoopCursor(*result_, partition) : detail::LoopCursor();
  if constexpr (!kIsLazy)
    return {records_ + index, result_, std::move(loop)};
  else if (records_ == nullptr)
    return {result_->fetched, partition, index, std::move(loop)};
  else
    return {records_, index, std::move(loop)};
}

template <class K, class V>
auto ConsumerRecords<K, V>::Range::operator[](std::size_t index) const -> typename Iterator::reference {
  if (index >= size()) throwError({ErrorCode::IllegalArgument, "there is no record at index " + std::to_string(index)});
  index += first_;
  detail::showRecord(*result_, index);
  if constexpr (!kIsLazy) {
    return records_[index];
  } else {
    if (records_ != nullptr) return {records_[index]};
    const auto [partition, run, at] = detail::addressOf(*result_, index);
    return detail::plainRecord<K, V>(*partition, *run, detail::decodeRecord(*run, at),
                                     result_->fetched.owners[run->owner]);
  }
}

template <class K, class V>
inline auto ConsumerRecords<K, V>::all() const noexcept -> Range {
  Range range;
  range.result_ = result_.get();
  range.endPartition_ = runs().size();
  range.end_ = count();
  if (!decoded_.empty())
    range.records_ = const_cast<Record*>(decoded_.data());
  else if (!kIsLazy && !range.empty())
    range.records_ = static_cast<std::vector<Record>*>(result_->built.get())->data();
  return range;
}

template <class K, class V>
TopicPartitions ConsumerRecords<K, V>::partitions() const {
  TopicPartitions result;
  for (const auto& partition : runs()) {
    if (partition.count > 0) result.push_back(*partition.partition);
  }
  return result;
}

template <class K, class V>
typename ConsumerRecords<K, V>::Range ConsumerRecords<K, V>::records(const TopicPartition& wanted) const& {
  Range range = all();
  for (const auto& partition : runs()) {
    if (*partition.partition == wanted) {
      range.endPartition_ = range.firstPartition_ + 1;
      range.end_ = range.first_ + partition.count;
      break;
    }
    ++range.firstPartition_;
    range.first_ += partition.count;
  }
  return range;
}

template <class K, class V>
OffsetMap ConsumerRecords<K, V>::nextOffsets() const {
  OffsetMap result;
  for (const auto& partition : runs()) {
    if (partition.next.offset > partition.from) result.emplace(*partition.partition, partition.next);
  }
  return result;
}

}  // namespace klamm
