#pragma once
// A Kafka-compatible broker or cluster inside this process.

#include <klamm/detail/cxx23.h>

#include <klamm/broker/faults.h>
#include <klamm/config.h>
#include <klamm/detail/export.h>
#include <klamm/logging.h>
#include <klamm/optional_text.h>
#include <klamm/result.h>
#include <klamm/timeout.h>

#include <cstdint>
#include <initializer_list>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace klamm::broker {

/// Options for Embedded::start(). All fields have defaults.
struct EmbeddedOptions {
  /// Number of nodes, 1 to 9. Each node is both a broker and a controller. Topics get up to three replicas by default.
  int nodes = 1;
  /// Kafka broker settings, such as {"num.partitions", "3"}. `listeners`, `log.dirs` and `node.id` are set for you.
  /// start() rejects a security setting that does not work yet, such as `principal.builder.class`. Other settings
  /// without effect are named in the log.
  std::map<std::string, std::string> config = {};
  /// Directory for the data. A cluster uses the subdirectories "node-1", "node-2" and so on. If empty, a temporary
  /// directory is created, and removed by the destructor.
  std::string dataDirectory = {};
  /// Port to listen on, on 127.0.0.1 and ::1. 0 picks a free port. Must be 0 for more than one node.
  std::uint16_t port = 0;
  /// Receives log lines, one at a time, on a separate thread. A slow sink never delays the broker: the oldest lines
  /// are dropped and counted. stop(), kill() and the destructor wait up to a second for the remaining lines.
  LogSink log = {};
  /// Logs one line per request.
  bool logRequests = false;
  /// If set, accepts fault commands over HTTP on this port of 127.0.0.1, from any local user. 0 picks a free port.
  /// Also turns on the journal that requests() reads.
  std::optional<std::uint16_t> faultPort = {};
  /// Passwords by user name. If there are any, clients must log in with PLAIN, SCRAM-SHA-256 or SCRAM-SHA-512. A data
  /// directory that has been used before keeps its SCRAM credentials.
  std::map<std::string, std::string> users = {};
  /// Turns on ACLs. The user "admin", who must exist, may do everything. Others may do only what an ACL allows.
  bool acls = false;
  /// Turns on TLS, with a generated certificate for localhost.
  bool tls = false;
  /// The shortcuts save a test time, but hide errors and delays that a program meets on Apache Kafka. Without them, the
  /// first request for a new topic or coordinator fails, a new group waits 3 s, and a killed leader is replaced only
  /// after 9 s. The testing guide lists them all.
  bool shortcuts = true;
};

/// The values of records. std::nullopt is a null value.
using Values = std::vector<std::optional<std::string>>;
/// The names and values of a record's headers.
using StoredHeaders = std::vector<std::pair<std::string, std::optional<std::string>>>;

/// A record that Embedded::records() has read. It owns its data.
struct StoredRecord {
  int partition = 0;
  std::int64_t offset = 0;
  std::int64_t timestamp = -1;  ///< milliseconds since 1970
  std::optional<std::string> key = {};
  std::optional<std::string> value = {};
  StoredHeaders headers = {};
};

/// Options for Embedded::createTopic().
struct TopicOptions {
  int partitions = -1;                  ///< -1 uses `num.partitions`
  std::int16_t replicationFactor = -1;  ///< -1 uses `default.replication.factor`
  std::map<std::string, std::string> configs = {};
  Timeout timeout = Faults::kTimeout;
};

/// Options for Embedded::produce(). They apply to every record.
struct ProduceOptions {
  OptionalText<std::string> key = {};
  std::optional<int> partition = {};
  StoredHeaders headers = {};
  Timeout timeout = Faults::kTimeout;
};

/// Options for Embedded::records() and Embedded::values().
struct ReadOptions {
  /// Waits until there are at least this many records.
  std::size_t atLeast = 0;
  /// Includes the records of open and aborted transactions.
  bool uncommitted = false;
  Timeout timeout = Faults::kTimeout;
};

/// Runs brokers on background threads until they are stopped or destroyed.
///
///     auto cluster = klamm::broker::Embedded::start({.nodes = 3});
///     klamm::Producer<std::string, std::string> producer({{"bootstrap.servers", cluster.bootstrapServers()}});
///     cluster.kill(2);
///
/// Nodes are numbered from 1. Faults lists the faults that you can inject. A process may run any number of clusters:
/// they share no state and leave the signal handlers as they were.
///
/// The calls on topics and groups, from createTopic() to awaitAcknowledged(), use clients that bypass request faults
/// and the faults of client links. They log in as clientConfig() does. They throw TimeoutException if a wait expires.
///
/// Threading: thread-safe. No call may be in progress when the object is moved or destroyed.
class KLAMM_EXPORT Embedded final : public Faults {
 public:
  /// Starts the nodes and waits until they serve clients. Throws InvalidConfigurationException for a bad setting and
  /// KafkaException for other failures.
  [[nodiscard]] static Embedded start(EmbeddedOptions options = {});
  /// Stops all nodes.
  ~Embedded() override;
  Embedded(Embedded&&) noexcept;
  Embedded& operator=(Embedded&&) noexcept;

  /// Returns the addresses of all nodes, as a value for `bootstrap.servers`.
  [[nodiscard]] std::string bootstrapServers() const;
  /// Returns what a client needs to connect: the addresses, the certificate, and the PLAIN login of `user`. The
  /// default user is "admin", or else the first by name. Throws IllegalArgumentException for an unknown user.
  [[nodiscard]] Config clientConfig(const std::string& user = {}) const { return clientProperties(user); }
  /// Returns the same as clientConfig(), for programs that use another client library.
  [[nodiscard]] std::map<std::string, std::string> clientProperties(const std::string& user = {}) const;
  /// Returns the port of the first node.
  [[nodiscard]] std::uint16_t port() const noexcept;
  /// Returns the directory that holds the data.
  [[nodiscard]] const std::string& dataDirectory() const noexcept;
  /// Returns the URL of the fault endpoint, or an empty string if EmbeddedOptions::faultPort is not set.
  [[nodiscard]] std::string faultUrl() const;
  /// Returns false if any node was stopped or killed, or has shut down because its disk failed.
  [[nodiscard]] bool isRunning() const noexcept;

  /// Creates a topic and waits until its partitions have leaders. Throws TopicExistsException if it exists.
  void createTopic(const std::string& topic, const TopicOptions& options = {}) const;
  /// Makes a share group start at the first record of these topics, instead of at their end. Waits until the topics
  /// exist. Throws GroupNotEmptyException if the group has members.
  void createShareGroup(const std::string& group, const std::vector<std::string>& topics,
                        Timeout timeout = kTimeout) const;
  /// Sends one record for each value, and waits until all are stored.
  void produce(const std::string& topic, const Values& values, const ProduceOptions& options = {}) const;
  /// In braces, nullptr is a null value too.
  void produce(const std::string& topic, std::initializer_list<OptionalText<std::string>> values,
               const ProduceOptions& options = {}) const {
    produce(topic, Values(values.begin(), values.end()), options);
  }
  /// Returns all records of a topic, ordered by partition and offset. Waits until the topic exists and its open
  /// transactions have ended, and leaves out aborted records.
  [[nodiscard]] std::vector<StoredRecord> records(const std::string& topic, const ReadOptions& options = {}) const;
  /// Returns the values of records().
  [[nodiscard]] Values values(const std::string& topic, const ReadOptions& options = {}) const;
  /// Waits until a group has committed `offset` or a later one for a partition. Returns the committed offset.
  std::int64_t awaitCommitted(const std::string& group, const std::string& topic, int partition, std::int64_t offset,
                              Timeout timeout = kTimeout) const;
  /// Waits until a share group has accepted, archived or skipped every record of a topic. Unlike the group's lag, it
  /// ignores transaction markers and skipped aborted records at the end of a partition.
  void awaitAcknowledged(const std::string& group, const std::string& topic, Timeout timeout = kTimeout) const;

  /// Shuts all nodes down cleanly, which writes all acknowledged records to disk.
  void stop();
  /// Kills all nodes without flushing or closing their logs, simulating a crash.
  void kill();
  /// Heals all faults, stops the running nodes, and starts all nodes on their old ports and directories. Throws as
  /// start() does. Without shortcuts, the nodes of a cluster first wait for their old sessions to expire, about 9 s.
  void restart();
  using Faults::kill;
  using Faults::restart;
  using Faults::start;
  using Faults::stop;

 private:
  struct State;
  explicit Embedded(std::unique_ptr<State> state) noexcept;
  Result<std::string> execute(std::string_view commands) override;
  std::unique_ptr<State> state_;
};

}  // namespace klamm::broker
