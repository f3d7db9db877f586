#pragma once
// What the applications did and saw.

#include <klamm/error.h>
#include <klamm/record.h>

#include <charconv>
#include <cstdint>
#include <deque>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "base/buffer.h"
#include "base/clock.h"
#include "sim/clients/workload/plan.h"

namespace klamm::sim {

/// A record that an application sent, and its result.
struct SentRecord {
  const App* app = nullptr;
  std::string writer = {};  ///< the application's name, or that of its second thread
  int number = 0;
  std::int32_t partition = -1;  ///< requested or reported; -1 if unknown
  TimePoint at = {};
  int results = 0;
  TimePoint resultAt = {};
  Error error = {};
  std::int64_t offset = -1;
  bool isRejected = false;  ///< send() rejected it, so it must not be written
  bool isHeld = false;      ///< send() returned before the result
  std::string value = {};
  // Determined at the end of the run.
  bool isInLog = false;
  bool isLostWithLeader = false;
  bool hasLeftClient = false;

  [[nodiscard]] std::string name() const { return writer + ":" + std::to_string(number); }
};

/// A record that a consumer has returned.
struct ReturnedRecord {
  const App* app = nullptr;
  std::int32_t partition = -1;
  std::int64_t offset = -1;
  const SentRecord* sent = nullptr;  ///< null if it was never sent
};

/// Threading: only the simulation's thread.
struct ClientHistory {
  std::deque<SentRecord> sent = {};
  std::vector<ReturnedRecord> returned = {};
  std::vector<Buffer> frames = {};  ///< everything that the clients' kernels accepted; only with acks=0 or floods
  /// The offset after the furthest record returned, keyed by reader and partition.
  std::map<std::string, std::map<std::int32_t, std::int64_t>> furthest = {};
  /// The most bytes that can have left each reader's buffer.
  std::map<std::string, std::size_t> takenBytes = {};

  /// Returns the record that has exactly this value, or null. A value begins with the index of its record.
  [[nodiscard]] SentRecord* find(std::string_view value) {
    std::size_t index = sent.size();
    std::from_chars(value.data(), value.data() + value.size(), index);
    return index < sent.size() && sent[index].value == value ? &sent[index] : nullptr;
  }
};

}  // namespace klamm::sim
