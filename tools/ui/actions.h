#pragma once
// The console's requests that wait for the cluster: searches, writes and faults.

#include <atomic>
#include <optional>
#include <string>
#include <string_view>

#include "inspect/record_search.h"
#include "schemas/decoder.h"
#include "ui/collector.h"
#include "ui/console.h"

namespace klamm::tools::ui {

/// Threading: any thread.
class Actions {
 public:
  /// Limits the searches, and the writes. The server has more threads, so that pages and faults never wait for them.
  static constexpr int kMaxOfOneKind = 4;

  /// Throws if the registry's settings are invalid.
  Actions(const ConsoleOptions& options, Collector& collector);

  /// Takes and returns JSON. Returns nullopt for an unknown name. Throws std::invalid_argument for a bad request, and
  /// std::runtime_error if the cluster fails; see runWrite().
  [[nodiscard]] std::optional<std::string> run(std::string_view name, const std::string& body);
  /// Ends the writes that wait for the cluster.
  void stop() noexcept { isStopped_ = true; }

 private:
  [[nodiscard]] std::string search(inspect::Search search, bool isWhole);
  /// Returns null without a registry.
  [[nodiscard]] schemas::Decoder* decoder() KLAMM_REQUIRES(mutex_);

  const ConsoleOptions& options_;
  Collector& collector_;
  std::atomic<bool> isStopped_ = false;
  std::atomic<int> writes_ = 0;
  std::atomic<int> searches_ = 0;
  Mutex mutex_;  ///< one search at a time bounds the memory
  std::optional<inspect::RecordSearcher> searcher_ KLAMM_GUARDED_BY(mutex_);
  std::optional<schemas::Decoder> decoder_ KLAMM_GUARDED_BY(mutex_);
  TimePoint renewDecoderAt_ KLAMM_GUARDED_BY(mutex_);
};

}  // namespace klamm::tools::ui
