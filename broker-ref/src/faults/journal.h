#pragma once
// The latest requests that clients have sent to a cluster.

#include <array>
#include <atomic>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "faults/fault_table.h"

namespace klamm::broker::faults {

/// A ring that all nodes write. Like the FaultTable, it has no pointers or locks, so it survives the kill of a node.
/// It lives in zeroed memory without being constructed, so that unused entries occupy no pages.
///
/// Threading: any thread of any process.
class Journal {
 public:
  static constexpr std::uint64_t kCapacity = 16384;

  /// See RecordedRequest.
  struct Request {
    protocol::ApiKey api = {};
    std::int32_t node = 0;
    std::string clientId = {};
    std::string group = {};
    std::string detail = {};
    std::string fault = {};
    std::vector<std::string> topics = {};
  };

  /// Returns the request's number, from 1.
  std::uint64_t add(const Request& request);
  void setError(std::uint64_t number, ErrorCode error);
  /// Returns a line of JSON for each request after the number `after`, or for those of one API. If some have been
  /// overwritten, the first line is {"lost":N}, with the number of the last one.
  [[nodiscard]] std::string print(std::uint64_t after, std::optional<protocol::ApiKey> api) const;

 private:
  struct Entry {
    std::atomic<std::uint64_t> number;  ///< 0 while the other fields are being written
    std::atomic<std::int64_t> time;
    std::atomic<std::int32_t> node;
    std::atomic<protocol::ApiKey> api;
    std::atomic<ErrorCode> error;
    std::atomic<std::size_t> size;
    /// The texts of a Request, in its order. Each ends with a zero. Topics that do not fit are left out.
    std::array<std::atomic<char>, 984> texts;

    [[nodiscard]] std::string json() const;
  };

  std::atomic<std::uint64_t> last_;
  std::array<Entry, kCapacity> entries_;
};

}  // namespace klamm::broker::faults
