#pragma once
// The codec contexts that each thread keeps for reuse.

#include <klamm/detail/thread_spare.h>

#include <array>
#include <atomic>
#include <climits>
#include <cstddef>
#include <cstdint>
#include <cstdlib>
#include <memory>
#include <new>

namespace klamm {

enum class ContextKind : std::uint8_t { GzipEncoder, GzipDecoder, ZstdEncoder, ZstdDecoder, Lz4Decoder, Count };

/// A table with a row of contexts for each thread. A context can take megabytes, and its thread may never call the
/// library again. So another thread must be able to free it, which a ThreadSpare does not allow.
/// Threading: any thread. It takes no lock, so a forked child can use it.
class SpareContexts {
  struct Context {
    virtual ~Context() = default;
    /// Uses malloc, like the codecs. A simulation counts calls of new, and must not depend on what earlier runs left.
    static void* operator new(std::size_t size) {
      if (void* memory = std::malloc(size)) return memory;
      throw std::bad_alloc();
    }
    static void operator delete(void* memory) noexcept { std::free(memory); }
  };
  struct alignas(64) Row {
    std::array<std::atomic<Context*>, static_cast<std::size_t>(ContextKind::Count)> slots;
    std::atomic<int> threads;
  };
  struct LeaveRow {
    void operator()(Row* row) const noexcept {
      clear(*row);
      --row->threads;
    }
  };

 public:
  /// Takes the thread's context out of the table for a scope, or creates one. Each kind must always have the same T.
  /// Threading: one thread.
  template <class T>
  class Lease {
   public:
    explicit Lease(ContextKind kind) {
      if (*row_ == nullptr) row_->reset(joinRow());
      slot_ = &(*row_)->slots[static_cast<std::size_t>(kind)];
      context_ = static_cast<TypedContext*>(slot_->exchange(nullptr));
      if (context_ == nullptr) context_ = new TypedContext();
    }
    ~Lease() { delete slot_->exchange(context_); }

    T& operator*() noexcept { return context_->value; }
    T* operator->() noexcept { return &context_->value; }

   private:
    struct TypedContext final : Context {
      T value = {};
    };

    detail::ThreadSpare<std::unique_ptr<Row, LeaveRow>> row_;
    std::atomic<Context*>* slot_;
    TypedContext* context_;
  };

  /// Frees the contexts of all threads, except those in use.
  static void freeAll() noexcept {
    for (Row& row : rows()) clear(row);
  }

 private:
  using Rows = std::array<Row, 256>;

  static Rows& rows() noexcept {
    static constinit Rows table = {};
    return table;
  }
  /// Threads share a row if all are taken. That only makes them create more contexts.
  static Row* joinRow() noexcept {
    for (;;) {
      Row* best = rows().data();
      int fewest = INT_MAX;
      for (Row& row : rows()) {
        if (const int threads = row.threads; threads < fewest) {
          best = &row;
          fewest = threads;
        }
      }
      if (best->threads.compare_exchange_strong(fewest, fewest + 1)) return best;
    }
  }
  static void clear(Row& row) noexcept {
    for (auto& slot : row.slots) delete slot.exchange(nullptr);
  }
};

}  // namespace klamm
