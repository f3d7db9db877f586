#pragma once

#include <klamm/producer.h>

#include <atomic>
#include <exception>
#include <mutex>

#include "copy/cluster.h"

namespace klamm::tools::copy {

/// A producer that stores nothing after a record that has failed, so that no partition gets a hole. Threading: one
/// thread.
class OrderedWriter {
 public:
  /// Unless the topic `isShared`, a record that is stored at another offset than expected is a failure.
  OrderedWriter(const Cluster& cluster, bool isShared);
  ~OrderedWriter();

  /// Throws if an earlier record has failed.
  void send(const Record& record, std::int64_t expectedOffset);
  /// Blocks until all records are stored, and throws if one has failed.
  void flush();

 private:
  void fail(std::exception_ptr failure);
  void throwIfFailed();

  const std::string topic_;
  const bool isShared_;
  std::atomic<bool> hasFailed_ = false;
  std::mutex mutex_;
  std::exception_ptr failure_;
  Producer<std::string_view, std::string_view> producer_;  ///< last, because its callbacks use the other members
};

}  // namespace klamm::tools::copy
