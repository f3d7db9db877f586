#pragma once
// One of the two brokers during a run: its connections, its responses, and the placeholders for its ids.

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <nlohmann/json.hpp>
#include <optional>
#include <set>
#include <stdexcept>
#include <string>
#include <utility>
#include <vector>

#include "base/uuid.h"
#include "protocol/codec.h"
#include "protocol/frame.h"
#include "support/net/socket.h"

namespace klamm::differential {

using Json = nlohmann::ordered_json;

/// A broker that is shared by all runs.
struct Broker {
  std::string name = {};
  std::uint16_t port = 0;
  std::string directory = {};        ///< where its logs are
  std::function<void()> kill = {};   ///< kills the broker, like kill -9
  std::function<void()> start = {};  ///< restarts the broker with the same directory and port
};

/// Steps send requests through send(), and the responses are compared with the other broker's. Steps store values that
/// the broker chooses (member ids, topic ids, sessions) in `words` and `numbers`, under the same key on both peers.
/// Threading: one thread.
class Peer {
 public:
  Peer(const Broker& broker, std::string prefix) : broker_(broker), prefix_(std::move(prefix)) {}

  [[nodiscard]] const std::string& broker() const noexcept { return broker_.name; }
  [[nodiscard]] const std::string& directory() const noexcept { return broker_.directory; }
  /// Turns a word such as "t1" into a topic or group name that is unique to this run.
  [[nodiscard]] std::string name(const std::string& word) const { return prefix_ + word; }
  [[nodiscard]] const std::string& prefix() const noexcept { return prefix_; }

  std::map<std::string, std::string> words = {};
  std::map<std::string, std::int64_t> numbers = {};
  using Partitions = std::set<std::pair<Uuid, std::int32_t>>;
  std::map<std::string, Partitions> partitions = {};
  std::map<std::string, std::set<std::int64_t>> offsets = {};
  [[nodiscard]] std::string word(const std::string& key) const;
  [[nodiscard]] std::int64_t number(const std::string& key, std::int64_t otherwise) const;

  template <class Request>
  using ResponseHook = std::function<void(const typename Request::Response&, Json&)>;

  /// Sends a request whose response is compared. The response may arrive during a later step. `hook` receives the
  /// response and its JSON form, and may modify the JSON. The connection's name is the client id.
  template <class Request>
  void send(const std::string& connection, const Request& request, std::int16_t version,
            ResponseHook<Request> hook = {}) {
    auto frame = protocol::encodeRequest(request, version, 0, connection);
    if (!frame) throw std::runtime_error("cannot encode: " + frame.error().message());
    sendFrame(connection, *frame, [version, hook = std::move(hook)](const Buffer& bytes) {
      const auto response = decode<Request>(bytes, version);
      Json printed = Json::parse(protocol::toJson(response, version));
      if (hook) hook(response, printed);
      return printed;
    });
  }
  /// Sends a helper request and waits for the response, which is not compared.
  template <class Request>
  typename Request::Response call(const Request& request, std::int16_t version,
                                  const std::string& connection = "harness") {
    auto frame = protocol::encodeRequest(request, version, 0, connection);
    if (!frame) throw std::runtime_error("cannot encode: " + frame.error().message());
    return decode<Request>(exchange(connection, *frame), version);
  }
  /// Closes a connection. The next request on it opens a new one.
  void disconnect(const std::string& connection) { lines_.erase(connection); }
  /// Polls for up to 20 seconds, then throws.
  void pollUntil(const std::string& what, const std::function<bool()>& holds) const;
  /// Adds another value to compare.
  void note(Json what) { responses_[nextLabel()] = std::move(what); }

  /// Returns true if a request on this connection is still pending.
  [[nodiscard]] bool isBusy(const std::string& connection) const;
  /// Kills the broker and starts it again. `meanwhile` may change its files.
  void restart(const std::function<void()>& meanwhile = [] {});

  // --- for the runner ------------------------------------------------------------------------------------------------
  /// Attributes the responses to all subsequent requests to this step.
  void beginStep(std::size_t step);
  /// Waits up to a few seconds for all pending responses on `connection`, or on all connections if it is empty.
  void awaitResponses(const std::string& connection = "");
  /// Reads the available responses, waiting up to `millis` for the first.
  void receive(int millis);
  /// Identifies a request by its step and its index within that step.
  using RequestId = std::pair<std::size_t, std::size_t>;
  [[nodiscard]] std::set<RequestId> waiting() const;
  /// Returns the responses since the last call, with placeholders for this broker's ids.
  [[nodiscard]] std::map<RequestId, Json> takeResponses();
  /// In responses, replaces every string that equals `actual` with `symbol`.
  void alias(const std::string& actual, const std::string& symbol) { aliases_[actual] = symbol; }
  /// Replaces this broker's ids with placeholders.
  void symbolise(Json& value);
  /// Sorts a list whose order is unspecified. Sorts by placeholder, because the ids are random.
  void sort(Json& list);

 private:
  struct Pending {
    RequestId label;
    std::function<Json(const Buffer&)> read;
  };
  struct ClientConnection {
    std::optional<test::Socket> connection;
    std::deque<Pending> pending;
  };

  template <class Request>
  static typename Request::Response decode(const Buffer& frame, std::int16_t version) {
    const auto response = protocol::parseResponse(frame, Request::kApiKey, version);
    if (!response) throw std::runtime_error("bad response: " + response.error().message());
    auto decoded = protocol::decode<typename Request::Response>(response->body, version);
    if (!decoded) throw std::runtime_error("bad response: " + decoded.error().message());
    return std::move(*decoded);
  }
  [[nodiscard]] RequestId nextLabel() { return {step_, count_++}; }
  void sendFrame(const std::string& connection, const BufferChain& frame, std::function<Json(const Buffer&)> read);
  /// Connects and waits until the broker reads from the connection, so that other connections cannot overtake it.
  [[nodiscard]] test::Socket connect() const;
  [[nodiscard]] Buffer exchange(const std::string& connection, const BufferChain& frame);
  void receiveOn(ClientConnection& line);
  [[nodiscard]] std::string symbolised(std::string text);

  const Broker& broker_;
  const std::string prefix_;
  std::map<std::string, ClientConnection> lines_;
  std::size_t step_ = 0;
  std::size_t count_ = 0;
  std::map<RequestId, Json> responses_;
  std::map<std::string, std::string> aliases_;
  std::map<std::string, std::size_t> memberIds_;  ///< in the order in which they were seen
};

}  // namespace klamm::differential
