#pragma once
// Bounded caches with byte strings as keys.

#include <array>
#include <atomic>
#include <cstddef>
#include <list>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "base/check.h"
#include "base/mutex.h"

namespace klamm::serdes {

/// The value has no type, so that the containers are compiled once for all caches. Threading: value type.
struct LruEntry {
  std::string key;
  std::shared_ptr<const void> value;
};

/// Drops the least recently used entry when it is full. Threading: one thread at a time.
template <class T>
class LruCache {
 public:
  explicit LruCache(std::size_t capacity) : capacity_(capacity) {}

  [[nodiscard]] std::shared_ptr<const T> find(std::string_view key) {
    const auto found = index_.find(key);
    if (found == index_.end()) return nullptr;
    entries_.splice(entries_.begin(), entries_, found->second);
    return std::static_pointer_cast<const T>(found->second->value);
  }

  void put(std::string_view key, std::shared_ptr<const T> value) {
    if (!find(key)) {
      Entries added{{std::string(key), nullptr}};
      index_.emplace(added.front().key, added.begin());
      entries_.splice(entries_.begin(), added);
    }
    entries_.front().value = std::move(value);
    KLAMM_CHECK(index_.size() == entries_.size() && entries_.front().key == key);
    if (entries_.size() <= capacity_) return;
    index_.erase(entries_.back().key);
    entries_.pop_back();
  }

 private:
  using Entries = std::list<LruEntry>;

  const std::size_t capacity_;
  Entries entries_;
  std::map<std::string_view, Entries::iterator> index_;
};

/// A cache that is read for each record. Up to 64 entries are pinned: they are never replaced, so finding one takes no
/// lock and counts no reference. The others go to an LruCache. Threading: thread-safe.
template <class T>
class PinningCache {
 public:
  explicit PinningCache(std::size_t capacity) : others_(capacity) {}

  [[nodiscard]] const T* findPinned(std::string_view key) noexcept {
    for (std::size_t probe = 0; probe < kProbes; ++probe) {
      const Slot& slot = slotOf(key, probe);
      if (!slot.isUsed.load(std::memory_order_acquire)) break;
      if (slot.key == key) return slot.value.get();
    }
    return nullptr;
  }

  /// The result must not outlive the cache.
  [[nodiscard]] std::shared_ptr<const T> find(std::string_view key) {
    if (const T* pinned = findPinned(key)) return {std::shared_ptr<const T>(), pinned};
    const MutexLock lock(mutex_);
    return others_.find(key);
  }

  void put(std::string_view key, std::shared_ptr<const T> value, bool mayPin) {
    const MutexLock lock(mutex_);
    for (std::size_t probe = 0; mayPin && probe < kProbes; ++probe) {
      Slot& slot = slotOf(key, probe);
      if (!slot.isUsed) {
        slot.key = key;
        slot.value = value;
        slot.isUsed = true;
      }
      if (slot.key == key) return;
    }
    others_.put(key, std::move(value));
  }

 private:
  static constexpr std::size_t kProbes = 8;
  struct Slot {
    std::atomic<bool> isUsed = false;
    std::string key = {};
    std::shared_ptr<const T> value = {};
  };

  Slot& slotOf(std::string_view key, std::size_t probe) noexcept {
    const auto byte = [&](std::size_t at) { return static_cast<std::size_t>(static_cast<unsigned char>(key[at])); };
    const std::size_t hash = key.empty() ? 0 : key.size() * 7 + byte(key.size() / 2) * 31 + byte(key.size() - 1);
    return slots_[(hash + probe) % slots_.size()];
  }

  std::array<Slot, 64> slots_;
  Mutex mutex_;
  LruCache<T> others_ KLAMM_GUARDED_BY(mutex_);
};

}  // namespace klamm::serdes
