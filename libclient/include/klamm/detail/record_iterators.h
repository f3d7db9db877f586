#pragma once
// The iterators of ConsumerRecords. They mark the records that they reach and pass.

#include <klamm/consumer_record.h>
#include <klamm/detail/poll_result.h>
#include <klamm/detail/record_decoding.h>

#include <atomic>
#include <compare>
#include <concepts>
#include <cstddef>
#include <cstdint>
#include <iterator>
#include <type_traits>
#include <utility>

namespace klamm::detail {

/// An iterator over records that are in memory. A jump ends its marks, because the records that it has skipped may be
/// handled earlier, later or never. It then only counts the records that it shows. Threading: one thread.
template <class Record>
class ArrayIterator {
 public:
  using iterator_category = std::random_access_iterator_tag;
  using value_type = std::remove_const_t<Record>;
  using difference_type = std::ptrdiff_t;
  using reference = Record&;
  using pointer = Record*;

  ArrayIterator() noexcept = default;
  ArrayIterator(Record* at, PollResult* result, LoopCursor loop) noexcept
      : at_(at), result_(result), loop_(std::move(loop)) {}
  template <std::same_as<value_type> Mutable>
    requires std::is_const_v<Record>
  ArrayIterator(const ArrayIterator<Mutable>& other) noexcept
      : at_(other.at_), result_(other.result_), loop_(other.loop_) {}

  reference operator*() const noexcept {
    loop_.reach();
    if (loop_.leavesMarks()) [[likely]]
      result_->indexed.store(0, std::memory_order_relaxed);
    else
      result_->indexed.fetch_add(1, std::memory_order_relaxed);
    return *at_;
  }
  pointer operator->() const noexcept { return &**this; }
  reference operator[](difference_type distance) const noexcept { return *(*this + distance); }

  ArrayIterator& operator++() noexcept {
    ++at_;
    loop_.pass();
    return *this;
  }
  ArrayIterator operator++(int) noexcept {
    ArrayIterator before = *this;
    ++*this;
    return before;
  }
  ArrayIterator& operator--() noexcept { return *this -= 1; }
  ArrayIterator operator--(int) noexcept { return std::exchange(*this, *this - 1); }
  /// Without optimization, std::next() comes here, and its step would count as a jump.
  ArrayIterator& operator+=(difference_type distance) noexcept {
    return distance == 1 ? ++*this : *this = *this + distance;
  }
  ArrayIterator& operator-=(difference_type distance) noexcept { return *this = *this - distance; }

  friend ArrayIterator operator+(const ArrayIterator& from, difference_type distance) noexcept {
    return {from.at_ + distance, from.result_, {}};
  }
  friend ArrayIterator operator+(difference_type distance, const ArrayIterator& from) noexcept {
    return from + distance;
  }
  friend ArrayIterator operator-(const ArrayIterator& from, difference_type distance) noexcept {
    return from + -distance;
  }
  friend difference_type operator-(const ArrayIterator& a, const ArrayIterator& b) noexcept { return a.at_ - b.at_; }
  friend bool operator==(const ArrayIterator& a, const ArrayIterator& b) noexcept { return a.at_ == b.at_; }
  friend auto operator<=>(const ArrayIterator& a, const ArrayIterator& b) noexcept { return a.at_ <=> b.at_; }

 private:
  template <class>
  friend class ArrayIterator;

  Record* at_ = nullptr;
  PollResult* result_ = nullptr;
  LoopCursor loop_;
};

/// A forward iterator over records of views, which it returns by value. It decodes each from the fetched data,
/// or copies it if a deserializer or an interceptor has already run. Threading: one thread.
template <class K, class V>
class LazyIterator {
 public:
  using iterator_concept = std::forward_iterator_tag;
  using iterator_category = std::input_iterator_tag;
  using value_type = ConsumerRecord<K, V>;
  using difference_type = std::ptrdiff_t;
  using reference = const BorrowedRecord<K, V>;  ///< const, so that `auto&` binds to it
  /// Holds a record for the expression that uses operator->. Threading: one thread.
  struct pointer {
    reference record;
    const value_type* operator->() const noexcept { return &record; }
  };

  LazyIterator() noexcept = default;
  /// Starts at the first record at or after a partition of `data`, which is the record number `index` in the poll.
  LazyIterator(const FetchedRecords& data, std::size_t partition, std::size_t index, LoopCursor loop) noexcept;
  /// Starts at the record number `index` of `decoded`.
  LazyIterator(const value_type* decoded, std::size_t index, LoopCursor loop) noexcept
      : decoded_(decoded), index_(index), loop_(std::move(loop)) {}

  [[nodiscard]] [[gnu::always_inline]] inline reference operator*() const;
  [[nodiscard]] pointer operator->() const { return {**this}; }
  LazyIterator& operator++() noexcept;
  LazyIterator operator++(int) noexcept;
  bool operator==(const LazyIterator& other) const noexcept { return index_ == other.index_; }

 private:
  [[nodiscard]] [[gnu::noinline]] static value_type copyOf(const value_type& record) { return record; }
  void enterRun() noexcept;

  const value_type* decoded_ = nullptr;
  std::size_t index_ = 0;
  LoopCursor loop_;
  const PartitionRun* partition_ = nullptr;
  const RecordRun* runs_ = nullptr;
  const RecordMemory::Owner* owners_ = nullptr;
  std::size_t run_ = 0;
  std::size_t runCount_ = 0;
  const std::byte* at_ = nullptr;
  std::int32_t leftInRun_ = 0;
};

// Implementation details follow.

template <class K, class V>
inline LazyIterator<K, V>::LazyIterator(const FetchedRecords& data, std::size_t partition, std::size_t index,
                                        LoopCursor loop) noexcept
    : index_(index),
      loop_(std::move(loop)),
      runs_(data.runs.data()),
      owners_(data.owners.data()),
      runCount_(data.runs.size()) {
  if (partition == data.partitions.size()) return;
  partition_ = &data.partitions[partition];
  run_ = partition_->firstRun;
  enterRun();
}

template <class K, class V>
inline auto LazyIterator<K, V>::operator*() const -> reference {
  loop_.reach();
  if (decoded_ != nullptr) [[unlikely]] {
    // Returning the call's result directly would force every record into memory, with all its unused fields.
    value_type copy = copyOf(decoded_[index_]);
    return {std::move(copy)};
  }
  const RecordRun& run = runs_[run_];
  return plainRecord<K, V>(*partition_->partition, run, decodeRecord(run, at_), owners_[run.owner]);
}

template <class K, class V>
inline auto LazyIterator<K, V>::operator++() noexcept -> LazyIterator& {
  ++index_;
  loop_.pass();
  if (leftInRun_ > 1) [[likely]] {
    --leftInRun_;
    at_ = recordEnd(at_);
  } else {
    ++run_;
    enterRun();
  }
  return *this;
}

template <class K, class V>
inline auto LazyIterator<K, V>::operator++(int) noexcept -> LazyIterator {
  LazyIterator before = *this;
  ++*this;
  return before;
}

template <class K, class V>
inline void LazyIterator<K, V>::enterRun() noexcept {
  if (run_ >= runCount_) return;
  while (run_ >= partition_->firstRun + partition_->runCount) ++partition_;
  at_ = runs_[run_].first;
  leftInRun_ = runs_[run_].count;
}

}  // namespace klamm::detail
