#pragma once
// Sends a commit of very many offsets as several requests.

#include <algorithm>
#include <cstddef>
#include <iterator>
#include <memory>
#include <utility>
#include <vector>

#include "base/result.h"
#include "client/network/network_client.h"

namespace klamm::client {

/// The coordinator writes a request's offsets as one batch, and refuses it above message.max.bytes, by default 1 MB.
inline constexpr std::size_t kMaxCommitBytes = 1'000'000;

/// Divides an OffsetCommit or TxnOffsetCommit request into parts whose records take at most kMaxCommitBytes each.
template <class Request>
[[nodiscard]] std::vector<Request> splitCommit(Request request) {
  // Besides these bytes, each record repeats the group and the topic, and has the offset's metadata.
  constexpr std::size_t kRecordBytes = 80;
  auto topics = std::exchange(request.topics, {});
  std::vector<Request> parts = {request};
  std::size_t used = 0;
  for (auto& topic : topics) {
    auto partitions = std::exchange(topic.partitions, {});
    bool isListed = false;
    for (auto& partition : partitions) {
      const std::size_t metadata = partition.committedMetadata ? partition.committedMetadata->size() : 0;
      const std::size_t bytes = kRecordBytes + request.groupId.size() + topic.name.size() + metadata;
      if (used > 0 && used + bytes > kMaxCommitBytes) {
        parts.push_back(request);
        used = 0;
        isListed = false;
      }
      if (!std::exchange(isListed, true)) parts.back().topics.push_back(topic);
      parts.back().topics.back().partitions.push_back(std::move(partition));
      used += bytes;
    }
  }
  return parts;
}

/// Like NetworkClient::send(), but sends the parts of a commit one after the other, without waiting. So no later commit
/// comes between them. Calls `callback` once: with the first failure of a request, or with the results of all parts.
template <class Request, class Callback>
void sendInParts(NetworkClient& network, NodeId node, Channel channel, Request request, const CallOptions& options,
                 Callback callback) {
  using Response = Request::Response;
  std::vector<Request> parts = splitCommit(std::move(request));

  struct Merger {  // Threading: the I/O thread.
    Callback callback;
    std::size_t left = 0;
    Result<Response> merged = {};
  };
  const auto merger = std::make_shared<Merger>(std::move(callback), parts.size());
  for (Request& part : parts) {
    network.send<Request>(node, channel, std::move(part), options, [merger](Result<Response> response) {
      Result<Response>& merged = merger->merged;
      if (merged && response)
        std::ranges::move(response->topics, std::back_inserter(merged->topics));
      else if (merged)
        merged = std::move(response);
      --merger->left;
      if (merger->left == 0) merger->callback(std::move(merged));
    });
  }
}

}  // namespace klamm::client
