#pragma once
// Raw requests against one broker: an embedded one, or Apache Kafka (see support/fixtures/test_cluster.h). Every
// expectation in this directory was observed on Apache Kafka 4.4.0, and is checked again whenever the tests run.

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <cstdint>
#include <functional>
#include <memory>
#include <string>

#include "base/uuid.h"
#include "protocol/codec.h"
#include "protocol/frame.h"
#include "support/net/socket.h"

namespace klamm::conformance {

using ::testing::AnyOf;
using ::testing::Contains;
using ::testing::ElementsAre;
using ::testing::IsEmpty;

/// Returns the "host:port" of the broker under test.
[[nodiscard]] std::string bootstrap();
/// Returns true if the broker under test is not Klamm.
[[nodiscard]] bool isKafka();
/// Returns a name that no earlier run has used.
[[nodiscard]] std::string uniqueName(const std::string& prefix);
/// Returns the milliseconds since the Unix epoch.
[[nodiscard]] std::int64_t nowMillis();
/// Polls the condition until it holds. Returns false after 30 seconds.
[[nodiscard]] bool eventually(const std::function<bool()>& condition);

/// A connection that sends a request and waits for the response. Fails the test after ten seconds, or if the broker
/// closes the connection. Threading: one thread.
class RawClient {
 public:
  RawClient() : RawClient(bootstrap()) {}
  explicit RawClient(const std::string& address);

  template <class Request>
  typename Request::Response call(const Request& request, std::int16_t version) {
    send(request, version);
    return receive<Request>(version);
  }
  template <class Request>
  void send(const Request& request, std::int16_t version) {
    ++correlationId_;
    auto frame = protocol::encodeRequest(request, version, correlationId_, clientId);
    ASSERT_TRUE(frame) << frame.error().message();
    ASSERT_TRUE(socket_.sendChain(*frame)) << "the broker closed the connection";
  }
  /// Returns the response to the oldest outstanding request.
  template <class Request>
  typename Request::Response receive(std::int16_t version) {
    const Buffer frame = receiveFrame();
    const auto response = protocol::parseResponse(frame, Request::kApiKey, version);
    EXPECT_TRUE(response) << (response ? "" : response.error().message());
    if (!response) return {};
    auto decoded = protocol::decode<typename Request::Response>(response->body, version);
    EXPECT_TRUE(decoded) << (decoded ? "" : decoded.error().message());
    return decoded ? std::move(*decoded) : typename Request::Response();
  }
  /// Returns true if nothing arrives within `millis`.
  [[nodiscard]] bool isSilentFor(int millis) const { return socket_.isSilentFor(Millis(millis)); }

  std::string clientId = "conformance";

 private:
  Buffer receiveFrame();

  klamm::test::Socket socket_;
  std::int32_t correlationId_ = 0;
};

/// Creates a topic, waits until it exists, and returns its id.
Uuid createTopic(RawClient& client, const std::string& name, std::int32_t partitions = 2);
/// Deletes a topic.
void deleteTopic(RawClient& client, const std::string& name);

}  // namespace klamm::conformance
