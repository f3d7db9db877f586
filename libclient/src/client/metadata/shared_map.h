#pragma once
// A hash map that is cheap to copy, because copies share the parts that neither has changed.

#include <algorithm>
#include <array>
#include <cstddef>
#include <functional>
#include <iterator>
#include <memory>
#include <utility>
#include <vector>

namespace klamm::client {

/// Has 4,096 buckets, in 64 pages. A change copies one page and one bucket, if another map shares them.
///
/// `KeyView` is the type for lookups. The order of the entries is unspecified.
/// Threading: value type. While a copy is changed, keep its original alive. Other threads may read that original.
template <class Key, class Value, class KeyView = Key>
class SharedMap {
 public:
  using Entry = std::pair<Key, Value>;

  class Iterator {
   public:
    explicit Iterator(const SharedMap& map) noexcept : map_(&map) { skipEmptyBuckets(); }
    const Entry& operator*() const noexcept { return map_->bucket(slot_)[index_]; }
    Iterator& operator++() noexcept {
      ++index_;
      skipEmptyBuckets();
      return *this;
    }
    bool operator==(std::default_sentinel_t) const noexcept { return slot_ == kSlots; }

   private:
    void skipEmptyBuckets() noexcept {
      while (slot_ < kSlots && index_ == map_->bucket(slot_).size()) {
        slot_ += map_->pages_[slot_ / kWidth] ? 1 : kWidth;
        index_ = 0;
      }
    }

    const SharedMap* map_;
    std::size_t slot_ = 0;
    std::size_t index_ = 0;
  };

  [[nodiscard]] Iterator begin() const noexcept { return Iterator(*this); }
  [[nodiscard]] std::default_sentinel_t end() const noexcept { return {}; }

  /// Returns null if the key is missing.
  [[nodiscard]] const Value* get(KeyView key) const noexcept { return valueIn(bucket(slotOf(key)), key); }
  /// Adds the key if it is missing. The reference is valid until the map is changed or copied.
  Value& operator[](KeyView key) {
    Bucket& entries = ownBucket(slotOf(key));
    const auto at = std::ranges::find(entries, key, &Entry::first);
    return at != entries.end() ? at->second : entries.emplace_back(Key(key), Value()).second;
  }
  void erase(KeyView key) {
    std::erase_if(ownBucket(slotOf(key)), [key](const Entry& entry) { return entry.first == key; });
  }
  void clear() noexcept { pages_ = {}; }

  /// Returns the keys that only one of the maps has, or whose values differ. Skips what the maps share.
  [[nodiscard]] std::vector<Key> differences(const SharedMap& other) const {
    std::vector<Key> keys;
    for (std::size_t page = 0; page < kWidth; ++page) {
      if (pages_[page] == other.pages_[page]) continue;
      for (std::size_t slot = page * kWidth; slot < (page + 1) * kWidth; ++slot)
        addDifferences(bucket(slot), other.bucket(slot), keys);
    }
    return keys;
  }

 private:
  static constexpr std::size_t kWidth = 64;
  static constexpr std::size_t kSlots = kWidth * kWidth;
  using Bucket = std::vector<Entry>;
  using Page = std::array<std::shared_ptr<Bucket>, kWidth>;
  static constexpr Bucket kEmpty = {};

  static std::size_t slotOf(KeyView key) noexcept { return std::hash<KeyView>()(key) % kSlots; }
  static const Value* valueIn(const Bucket& entries, KeyView key) noexcept {
    const auto at = std::ranges::find(entries, key, &Entry::first);
    return at != entries.end() ? &at->second : nullptr;
  }
  static void addDifferences(const Bucket& ours, const Bucket& theirs, std::vector<Key>& keys) {
    if (&ours == &theirs) return;
    for (const auto& [key, value] : ours) {
      if (const Value* other = valueIn(theirs, key); other == nullptr || *other != value) keys.push_back(key);
    }
    for (const auto& [key, value] : theirs) {
      if (valueIn(ours, key) == nullptr) keys.push_back(key);
    }
  }
  /// Creates or copies a page or a bucket, unless this map is its only owner.
  template <class Part>
  static Part& own(std::shared_ptr<Part>& part) {
    if (part.use_count() != 1) part = part ? std::make_shared<Part>(*part) : std::make_shared<Part>();
    return *part;
  }

  [[nodiscard]] const Bucket& bucket(std::size_t slot) const noexcept {
    const Page* page = pages_[slot / kWidth].get();
    return page != nullptr && (*page)[slot % kWidth] ? *(*page)[slot % kWidth] : kEmpty;
  }
  Bucket& ownBucket(std::size_t slot) { return own(own(pages_[slot / kWidth])[slot % kWidth]); }

  std::array<std::shared_ptr<Page>, kWidth> pages_ = {};
};

}  // namespace klamm::client
