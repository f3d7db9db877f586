#pragma once
// Writes a share partition's rejected and exhausted records to the group's dead-letter topic (KIP-1191).

#include "share/environment.h"
#include "share/share_partition.h"

namespace klamm::broker::share {

/// Writes one batch, and retries it for up to 30 seconds. Destroying it abandons the work. Threading: the loop.
class DeadLetterWriter {
 public:
  /// `done` gets the leading letters that were written or given up, and may destroy the writer.
  DeadLetterWriter(const Environment& environment, const ShareKey& key, const ShareSettings& settings,
                   DeadLetters letters, std::function<void(DeadLetters)> done)
      : environment_(environment), key_(key), settings_(settings), letters_(letters), done_(std::move(done)) {
    attempts_.post();
  }

 private:
  [[nodiscard]] Status send();
  [[nodiscard]] Result<const image::TopicImage*> findTopic();
  /// Shortens letters_ to those that fit.
  [[nodiscard]] Result<Buffer> buildBatch(Partition& source, std::size_t maxBytes);
  void finish(const Error& error);

  const Environment& environment_;
  const ShareKey& key_;
  const ShareSettings& settings_;
  DeadLetters letters_;
  std::function<void(DeadLetters)> done_;
  TimePoint deadline_ = environment_.loop.now() + Millis(30'000);
  TimePoint nextCreation_ = {};
  Deferred attempts_{environment_.loop, [this] {
                       if (const Status sent = send(); !sent) finish(sent.error());
                     }};
  Lifetime lifetime_;
};

}  // namespace klamm::broker::share
