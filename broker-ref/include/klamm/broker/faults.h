#pragma once
// Fault injection for an embedded cluster or one started by `klamm cluster start`.

#include <klamm/detail/cxx23.h>

#include <klamm/detail/export.h>
#include <klamm/error.h>
#include <klamm/result.h>
#include <klamm/timeout.h>

#include <chrono>
#include <concepts>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace klamm::broker {

/// Pass this instead of a node id to select all clients: `cluster.cut(kClients, 2)`.
inline constexpr int kClients = -1;
/// Set RequestFilter::count to this to select every matching request.
inline constexpr int kAllRequests = -1;

/// Selects the requests that a fault applies to.
struct RequestFilter {
  /// Number of requests, counted across the whole cluster.
  int count = 1;
  /// Number of matching requests to let through first.
  int skip = 0;
  /// Selects only the requests that this node receives.
  std::optional<int> node = {};
  /// Selects only the requests with this `client.id`, which must not contain spaces. Node 2 uses the id "node-2".
  /// If empty, requests between nodes are skipped, unless only controllers serve the API.
  std::string clientId = {};
  /// Selects only the requests for this topic. The fault applies to the whole request, including its other topics.
  std::string topic = {};
  /// Selects only the requests that name this group. Produce and Fetch requests name none.
  std::string group = {};
};

/// Selects the connections that Faults::dropConnections() closes.
struct ConnectionFilter {
  /// Selects only the connections to this node, which must be serving clients.
  std::optional<int> node = {};
  /// Selects only the connections with this `client.id`. If empty, connections between nodes are skipped.
  std::string clientId = {};
};

/// A request that a client has sent. A text is empty if it does not apply.
struct RecordedRequest {
  std::int64_t number = 0;  ///< from 1, in the order in which the nodes have read the requests
  std::int64_t time = 0;    ///< milliseconds since 1970
  int node = 0;
  std::string api = {};
  std::string clientId = {};
  std::string group = {};  ///< the first one that it names
  /// "offset 5/7" (two partitions), "acknowledge 0-9", "commit", "abort", "transactional", "acks=0", "acks=1", "join"
  /// or "leave".
  std::string detail = {};
  std::string fault = {};                ///< such as "fail-request" or "hold-response"
  std::string error = {};                ///< an error in the response, such as "UNKNOWN_MEMBER_ID"
  std::vector<std::string> topics = {};  ///< sorted; only the first ones if the texts exceed about 1,000 bytes
};

/// Injects faults into a cluster. Each call returns when its fault is in effect.
///
/// Link, disk and request faults last until they are healed, even if the node restarts. APIs have Kafka's names, such
/// as "Produce" and "OffsetCommit". If several faults match a request, the oldest one applies. Up to 64 request
/// faults can be active, and each node holds up to 1,024 requests. A fault for "ShareAcknowledge" also matches a
/// ShareFetch that carries acknowledgements.
///
/// A call throws IllegalArgumentException for a bad argument, TimeoutException if a wait expires, and another
/// KafkaException if the state of the cluster does not allow it.
///
/// Threading: any thread.
class KLAMM_EXPORT Faults {
 public:
  /// Default limit for the calls that wait.
  static constexpr std::chrono::seconds kTimeout{30};

  virtual ~Faults();

  /// Kills a node, simulating a crash. Does nothing if the node is not running.
  void kill(int node);
  /// Moves a node's leaderships away, then shuts it down cleanly. Does nothing if the node is not running.
  void stop(int node);
  /// Starts a stopped node without waiting for it. Use it when there is no quorum yet.
  template <std::same_as<int> Id>  // so that Embedded::start({}) means the default options
  void start(Id node) {
    runScenario("start " + std::to_string(node));
  }
  /// Starts a node on its old ports and directory, stopping it first if it is running, and waits until it serves
  /// clients. Throws TimeoutException after `timeout`, for example without a quorum; the node then keeps trying.
  void restart(int node, Timeout timeout = kTimeout);
  /// Freezes a node, as SIGSTOP does. Its connections stay open. Does nothing if the node is not running.
  void pause(int node);
  /// Lets a paused node continue.
  void resume(int node);

  /// Stops all messages between two nodes, or between a node and kClients. Connections stay open but silent. After
  /// healing, the messages of connections that are still open arrive late.
  void cut(int node, int other);
  /// Stops requests and responses in one direction.
  void cutOneWay(int from, int to);
  /// Delays every message by `time` in each direction.
  void delay(int node, int other, std::chrono::milliseconds time);
  /// Delays requests and responses in one direction.
  void delayOneWay(int from, int to, std::chrono::milliseconds time);
  /// Ends the cuts and delays of one link, in both directions.
  void healLink(int node, int other);
  /// Closes the connections on which clients have sent a request, except to paused nodes. Clients can reconnect at
  /// once.
  void dropConnections(const ConnectionFilter& filter = {});

  /// Makes every write and sync of a node take `time` longer. The whole node stalls while it appends.
  void slowDisk(int node, std::chrono::milliseconds time);
  /// Fails every write of a node with "No space left on device". Reads still work. In a cluster of several nodes,
  /// the node shuts down at the next metadata change. A failed write to a replicated partition can trigger such a
  /// change.
  void fillDisk(int node);
  /// Fails every disk access of a node with an I/O error. The node shuts down at the first such error.
  void failDisk(int node);
  /// Ends the disk faults of a node. Does not restart a node that has shut down.
  void healDisk(int node);

  /// Returns the leader of a partition, waiting until it has one that is running. With a zero timeout, makes a single
  /// attempt.
  [[nodiscard]] int leader(std::string_view topic, int partition = 0, Timeout timeout = kTimeout);
  /// Returns the coordinator of a group, waiting until it has one that is running. The group need not exist.
  [[nodiscard]] int coordinator(std::string_view group, Timeout timeout = kTimeout);
  /// Returns the active controller, waiting until there is one that responds.
  [[nodiscard]] int controller(Timeout timeout = kTimeout);
  /// Makes a replica the leader and the preferred leader of a partition, waiting until it is in sync. This call and
  /// the three above connect to the first listener of each broker, with that broker's own credentials.
  void moveLeader(std::string_view topic, int partition, int node, Timeout timeout = kTimeout);

  /// Removes the members of a group as if their sessions had timed out, or only those with this `client.id`. The others
  /// rebalance, and a removed member that is still running joins again. Waits for the group's coordinator. The group
  /// need not exist.
  void expireMembers(std::string_view group, std::string_view clientId = {}, Timeout timeout = kTimeout);
  /// Makes the records, producer ids, committed offsets and transactions that exist now older by `time`. Blocks until
  /// the running nodes have expired, aborted and compacted what is due. Clocks and sessions do not move. With a zero
  /// `time`, only waits for the markers of the transactions that are ending. A cluster allows 4,096 jumps. See
  /// docs/guide/time.md.
  void advance(std::chrono::milliseconds time, Timeout timeout = kTimeout);

  /// Responds to the next requests of an API with `error`, without applying them. If the response has no place for an
  /// error, as with acks=0, closes the connection.
  void failRequests(std::string_view api, ErrorCode error, const RequestFilter& filter = {});
  /// Applies the next requests of an API, then responds with `error`.
  void failResponses(std::string_view api, ErrorCode error, const RequestFilter& filter = {});
  /// Closes the connections of the next requests of an API, without applying them. Other connections stay open.
  void dropRequests(std::string_view api, const RequestFilter& filter = {});
  /// Applies the next requests of an API, then closes their connections instead of responding.
  void dropResponses(std::string_view api, const RequestFilter& filter = {});
  /// Holds the next requests of an API until release(). Later requests on the same connection wait too.
  void holdRequests(std::string_view api, const RequestFilter& filter = {});
  /// Applies the next requests of an API, then holds their responses until release().
  void holdResponses(std::string_view api, const RequestFilter& filter = {});
  /// Waits until `count` requests or responses of an API are being held. Returns a node that holds one.
  int awaitHeld(std::string_view api, int count = 1, Timeout timeout = kTimeout);
  /// Ends all request faults of an API. Its held requests and responses are lost, and their connections close.
  void dropHeld(std::string_view api);
  /// Returns the requests of an API, or all if `api` is empty, whose number is above `after`. Leaves out those of the
  /// nodes and the test kit. Throws IllegalStateException if the cluster has no fault port, or if more than 16,384
  /// requests of any API have followed `after`.
  [[nodiscard]] std::vector<RecordedRequest> requests(std::string_view api = {}, std::int64_t after = 0);
  /// Ends all request faults of an API and lets its held requests and responses continue.
  void release(std::string_view api);

  /// Ends all pauses and all link, disk and request faults. Does not restart nodes or move leaders back.
  void heal();

  /// Runs fault commands, one per line, and returns their output. Runs none of them if any line is invalid.
  /// docs/guide/testing.md lists the commands.
  std::string runScenario(std::string_view commands);
  /// Runs the commands in a file, as runScenario() does.
  std::string runScenarioFile(const std::string& path);

 protected:
  Faults() = default;
  Faults(const Faults&) = default;
  Faults& operator=(const Faults&) = default;

 private:
  virtual Result<std::string> execute(std::string_view commands) = 0;
};

/// Injects faults into a cluster in another process, such as `klamm cluster start --fault-port 0`.
class KLAMM_EXPORT RemoteFaults final : public Faults {
 public:
  /// Takes the whole URL that the cluster has printed, or that KLAMM_FAULTS holds. Does not connect yet.
  explicit RemoteFaults(std::string url);
  ~RemoteFaults() override;

 private:
  Result<std::string> execute(std::string_view commands) override;
  std::string url_;
};

}  // namespace klamm::broker
