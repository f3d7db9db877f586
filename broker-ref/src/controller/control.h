#pragma once
// Types shared by all controller operations. An operation reads the image and returns records and a response. It has no
// side effects.

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/buffer.h"
#include "base/clock.h"
#include "base/logging.h"
#include "base/random.h"
#include "base/result.h"
#include "config/broker_config.h"
#include "image/cluster_image.h"
#include "protocol/stored_record.h"

namespace klamm::broker::raft {
class QuorumCore;
}

namespace klamm::broker::controller {

class BrokerSessions;

/// Charges a client for the partitions that it creates or deletes (KIP-599). Returns false if its quota is used up.
using MutationQuota = std::function<bool(std::size_t partitions)>;

/// The inputs of an operation. The image includes uncommitted records. Threading: one thread.
struct ControlContext {
  const image::ClusterImage& image;
  const config::BrokerConfig& config;
  Random& random;
  const Log& log;
  std::int32_t brokerId = 0;
  std::vector<Uuid> offlineDirectories = {};  ///< log directories that have failed since their broker registered
  std::int64_t nextOffset = 0;                ///< offset of the change's first record
  const raft::QuorumCore* quorum = nullptr;
  TimePoint now = {};
  const BrokerSessions* sessions = nullptr;
  std::int64_t committedEnd = 0;     ///< records from this offset on are not committed yet
  bool isTemporary = false;          ///< the metadata is removed at exit
  MutationQuota mutationQuota = {};  ///< empty if there is no limit
};

/// Metadata records in their stored form. Threading: value type.
class RecordList {
 public:
  /// Fails with InvalidRequest if a value cannot be encoded.
  template <class R>
  [[nodiscard]] Status add(const R& record, std::int16_t version) {
    auto encoded = protocol::encodeMetadata(record, version);
    if (!encoded) return fail(ErrorCode::InvalidRequest, encoded.error().context());
    values_.push_back(*std::move(encoded));
    return {};
  }
  void add(RecordList&& more) {
    for (Buffer& value : more.values_) values_.push_back(std::move(value));
  }
  void clear() { values_.clear(); }
  [[nodiscard]] const std::vector<Buffer>& values() const noexcept { return values_; }
  [[nodiscard]] bool empty() const noexcept { return values_.empty(); }

 private:
  std::vector<Buffer> values_;
};

template <class Response>
struct ControllerResult {
  RecordList records = {};
  Response response = {};
};

/// The response to a change that the controller starts itself.
struct InternalResponse {
  ErrorCode errorCode = ErrorCode::None;
};

/// A change is built one entry at a time, because a request may contain a hundred thousand entries:
///
///     class TopicCreation {
///       TopicCreation(const ControlContext&, const protocol::CreateTopicsRequest&);    // both outlive it
///       bool step();                                                                    // false when done
///       ControllerResult<protocol::CreateTopicsResponse> outcome;
///     };
///
/// A change that only reads, or that nodes retry by themselves, also declares kSkipsLeadershipProof; see ChangeQueue.
///
/// This function runs all steps at once.
template <class Change, class Request>
[[nodiscard]] auto changeAtOnce(const ControlContext& context, const Request& request) {
  Change change(context, request);
  while (change.step()) {
  }
  return std::move(change.outcome);
}

/// Sets the error code and message of a response entry.
template <class Entry>
void setError(Entry& entry, const Error& error) {
  entry.errorCode = error.code();
  if (error.code() == ErrorCode::None)
    entry.errorMessage = std::nullopt;
  else
    entry.errorMessage = error.context().empty() ? std::string(errorSentence(error.code())) : error.context();
}

inline constexpr std::size_t kMaxTopicName = 249;

/// Fails with InvalidTopicException and Kafka's message if `name` is not a valid topic name.
[[nodiscard]] Status checkTopicName(std::string_view name);

}  // namespace klamm::broker::controller
