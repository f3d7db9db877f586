// klamm doctor: finds the step at which a connection to each broker fails, and lists what the login may do.

#include <klamm/admin_security.h>

#include <algorithm>
#include <future>
#include <iterator>
#include <limits>

#include "base/format.h"
#include "base/time_text.h"
#include "client/config/routing.h"
#include "client/errors/cause.h"
#include "client/network/advertised_address.h"
#include "client/network/direct_node.h"
#include "common/client_config.h"
#include "common/duration_option.h"
#include "common/terminal.h"
#include "protocol/12_heartbeat.h"
#include "protocol/15_describe_groups.h"
#include "protocol/field_versions.h"
#include "quick/broker_probe.h"
#include "quick/full_screen.h"

namespace klamm::tools {
namespace quick {
namespace {

constexpr Option kDoctorOptions[] = {
    kQuickBootstrap,
    kQuickConfig,
    kQuickProperty,
    {"topic", Takes::Value, "TOPIC", "Also check that this topic exists and may be used.", 't'},
    {"group", Takes::Value, "GROUP", "Also check that a consumer may join this group.", 'g'},
    {"timeout", Takes::Value, "DURATION", "How long each step may take, such as 500ms (default 5s)."},
};

constexpr const char* kStepNames[] = {"DNS", "TCP", "PROXY", "TLS", "KAFKA", "LOGIN", "NODE"};
constexpr std::size_t kParallelProbes = 64;
constexpr std::size_t kMaxBrokers = 1000;
constexpr std::int64_t kMillisPerDay = kSecondsPerDay * 1000;
constexpr std::int64_t kDaysToRenew = 14;
/// Stands for the authorized operations if a broker does not list them.
constexpr std::int32_t kUnlisted = std::numeric_limits<std::int32_t>::min();

bool permits(std::int32_t operations, AclOperation operation) {
  return ((static_cast<std::uint32_t>(operations) >> static_cast<unsigned>(operation)) & 1U) != 0;
}

std::string operationsText(std::int32_t operations) {
  if (operations == kUnlisted) return "unknown (needs Kafka 2.3)";
  std::string text;
  for (int bit = static_cast<int>(AclOperation::Read); bit <= static_cast<int>(AclOperation::TwoPhaseCommit); ++bit) {
    const auto operation = static_cast<AclOperation>(bit);
    if (permits(operations, operation)) text.append(text.empty() ? "" : ", ").append(toString(operation));
  }
  return text.empty() ? "none" : text;
}

std::string expiryDate(std::int64_t expiry) { return dateText(expiry / kMillisPerDay).value_or("?"); }

std::string roleOf(const Probe& probe) {
  return probe.advertisedFor ? formatted("node {}", *probe.advertisedFor) : "bootstrap";
}

/// Threading: one thread.
class Doctor {
 public:
  Doctor(const Config& config, Millis timeout) : prober_(config, timeout) {}

  /// Returns false if no broker can be used.
  bool checkBrokers() {
    for (const net::Endpoint& address : prober_.settings().bootstrap) add({.address = address});
    runFrom(0);
    const auto working = std::find_if(probes_.begin(), probes_.end(), [](const Probe& probe) { return !probe.error; });
    const bool hasSource = working != probes_.end();
    if (hasSource) {
      source_ = *working;
      probeAdvertised();
    }
    for (Probe& probe : probes_) reportProbe(probe);
    return hasSource;
  }

  void checkClusterAndTopic(const std::optional<std::string>& topic, bool needsRead) {
    using protocol::versions::metadata_request::kIncludeClusterAuthorizedOperations;
    const auto build = [topic](std::int16_t version) {
      protocol::MetadataRequest request;
      auto& topics = request.topics.emplace();
      if (topic) topics.emplace_back().name = *topic;
      request.allowAutoTopicCreation = false;  // a version without this field cannot be encoded
      const bool canListOperations = kIncludeClusterAuthorizedOperations.contains(version);
      request.includeClusterAuthorizedOperations = canListOperations;
      request.includeTopicAuthorizedOperations = canListOperations;
      return request;
    };
    const auto response =
        prober_.call<protocol::MetadataRequest>(source_, build, kIncludeClusterAuthorizedOperations.last);
    if (!response) {
      addError("cannot list the permissions: " + client::causeOf(response.error()));
      return;
    }
    addPermissions("cluster", operationsText(response->clusterAuthorizedOperations));
    if (topic && !response->topics.empty()) reportTopic(*topic, response->topics.front(), needsRead);
  }

  /// Asks every broker, because FindCoordinator would create __consumer_offsets.
  void checkGroup(const std::string& group) {
    const std::string resource = formatted("group '{}'", group);
    // Any broker checks the permission first. The coordinator then finds no such member.
    const auto heartbeat = prober_.call<protocol::HeartbeatRequest>(source_, [group](std::int16_t) {
      protocol::HeartbeatRequest request;
      request.groupId = group;
      request.generationId = -1;
      request.memberId = "klamm-doctor";
      return request;
    });
    if (!heartbeat) {
      addError(formatted("cannot check {}: {}", resource, client::causeOf(heartbeat.error())));
      return;
    }
    const bool mayRead = heartbeat->errorCode != ErrorCode::GroupAuthorizationFailed;
    if (!mayRead) addError(formatted("this login may not join {}: add an ACL that allows Read on it", resource));
    const std::int32_t operations = groupOperations(group);
    if (operations != kUnlisted) {
      addPermissions(resource, operationsText(operations));
      return;
    }
    addPermissions(resource, formatted("{}READ (no coordinator lists the others)", mayRead ? "" : "not "));
  }

  /// Returns the exit code.
  int printReport(bool hasResource) {
    const char* hint = hasResource ? "" : " Add --topic and --group to check their permissions.";
    if (!hasFailed_) findings_.rows.push_back({{formatted("All checks passed.{}", hint), Style::Green}});
    Canvas canvas = outputCanvas();
    canvas.height = Canvas::kUnlimited;
    // The tables are never cut, because every cell matters.
    for (const std::string& line : layOut({addressTable(), permissions_}, {.hasColor = canvas.hasColor}))
      print(line + "\n");
    print("\n");
    for (const std::string& line : layOut({findings_}, canvas)) print(line + "\n");
    return hasFailed_ ? 1 : 0;
  }

 private:
  void add(Probe probe) {
    probe.connectionId = client::kFirstDirectNode - static_cast<client::NodeId>(probes_.size());
    probes_.push_back(std::move(probe));
  }

  void runFrom(std::size_t next) {
    while (next < probes_.size()) {
      std::vector<std::future<void>> running;
      for (; next < probes_.size() && running.size() < kParallelProbes; ++next)
        running.push_back(std::async(std::launch::async, [this, next] { prober_.run(probes_[next]); }));
      for (auto& probe : running) probe.get();
    }
  }

  void probeAdvertised() {
    std::vector<Node>& brokers = source_.brokers;
    std::sort(brokers.begin(), brokers.end(), [](const Node& a, const Node& b) { return a.id < b.id; });
    if (brokers.size() > kMaxBrokers) {
      addWarning(formatted("only {} of the {} brokers were checked", kMaxBrokers, brokers.size()));
      brokers.resize(kMaxBrokers);
    }
    const std::size_t first = probes_.size();
    for (const Node& broker : brokers)
      add({.address = {broker.host, static_cast<std::uint16_t>(broker.port)}, .advertisedFor = broker.id});
    runFrom(first);
    if (brokers.empty()) addError(source_.address.toString() + " lists no broker: check the cluster's controllers");
    if (const std::string warning = client::sharedAddressWarning(prober_.settings(), brokers); !warning.empty())
      addError(warning);
  }

  void reportProbe(Probe& probe) {
    const std::string address = probe.address.toString();
    if (const std::string reason = probe.error ? explain(probe) : wrongBroker(probe); !reason.empty()) {
      if (!probe.error) probe.reached = ProbeStep::Node;
      const char* step = kStepNames[static_cast<std::size_t>(probe.reached)];
      addError(formatted("{} step of {} ({}): {}", step, address, roleOf(probe), reason));
    } else if (probe.expiry && *probe.expiry < systemClock().wallMillis() + kDaysToRenew * kMillisPerDay) {
      addWarning(
          formatted("the certificate of {} ({}) expires on {}", address, roleOf(probe), expiryDate(*probe.expiry)));
    }
  }

  /// Returns an empty string if the expected broker responds.
  [[nodiscard]] std::string wrongBroker(const Probe& probe) const {
    const char* remedy =
        probe.advertisedFor ? "fix advertised.listeners or klamm.address.map" : "fix bootstrap.servers";
    if (probe.clusterId != source_.clusterId) {
      return formatted("it belongs to cluster {}, but {} belongs to {}: {}", probe.clusterId,
                       source_.address.toString(), source_.clusterId, remedy);
    }
    if (!probe.advertisedFor || !probe.node || probe.node == probe.advertisedFor) return {};
    return formatted("node {} responds there: {}", *probe.node, remedy);
  }

  /// Returns the cause of a failed step, and what to change.
  [[nodiscard]] std::string explain(const Probe& probe) const {
    const std::string address = probe.address.toString();
    std::string cause = client::causeWithoutAddress(address, probe.error);
    if (const std::size_t at = cause.find(address + ": "); at != std::string::npos && probe.reached >= ProbeStep::Tls)
      cause.erase(0, at + address.size() + 2);
    const auto& route = prober_.settings().route;
    if (route && route->proxy() != nullptr && probe.reached <= ProbeStep::Tcp)
      return formatted("cannot reach the proxy ({}): check klamm.proxy, and that the proxy is running", cause);
    if (probe.reached == ProbeStep::Tls || probe.reached == ProbeStep::Login) return cause;
    if (probe.advertisedFor && client::suggestsWrongAddress(probe.error))
      return client::explainAdvertised(source_.address.toString(), address, probe.error);
    if (probe.reached == ProbeStep::Proxy) return cause;
    if (probe.reached == ProbeStep::Dns) return cause + ": check the host name and this machine's DNS settings";
    if (probe.reached == ProbeStep::Tcp)
      return cause + ": check the port, that the broker is running, and that no firewall blocks it";
    if (probe.error.code() == ErrorCode::UnsupportedVersion)
      return "it does not serve clients, so it is probably a controller's listener: use a broker's port";
    return formatted("no Kafka broker responds ({}): check the port and security.protocol", cause);
  }

  template <class Topic>
  void reportTopic(const std::string& name, const Topic& topic, bool needsRead) {
    const std::string resource = formatted("topic '{}'", name);
    if (topic.errorCode == ErrorCode::UnknownTopicOrPartition) {
      addError(resource + " does not exist: check its name, or create it with klamm topics --create");
      return;
    }
    const bool isDenied = topic.errorCode == ErrorCode::TopicAuthorizationFailed;
    if (!isDenied && topic.errorCode != ErrorCode::None) {
      addError(client::causeOf(client::errorAbout(topic.errorCode, resource)));
      return;
    }
    const std::int32_t operations = isDenied ? 0 : topic.topicAuthorizedOperations;
    addPermissions(resource, operationsText(operations));
    const bool mayUse =
        permits(operations, AclOperation::Read) || (!needsRead && permits(operations, AclOperation::Write));
    if (operations != kUnlisted && !mayUse) {
      addError(formatted("this login may not {} {}: add an ACL that allows {} on it", needsRead ? "read" : "use",
                         resource, needsRead ? "Read" : "Read or Write"));
    }
    const auto offline = std::count_if(topic.partitions.begin(), topic.partitions.end(),
                                       [](const auto& partition) { return partition.leaderId < 0; });
    if (offline > 0) {
      addError(formatted("{} has no leader for {} of its {} partitions: klamm status shows their replicas", resource,
                         offline, topic.partitions.size()));
    }
  }

  std::int32_t groupOperations(const std::string& group) {
    constexpr std::int16_t kLastWithDeadGroups = 5;  // later versions return an error for a group that does not exist
    const auto build = [group](std::int16_t version) {
      protocol::DescribeGroupsRequest request;
      request.groups.push_back(group);
      request.includeAuthorizedOperations =
          protocol::versions::describe_groups_request::kIncludeAuthorizedOperations.contains(version);
      return request;
    };
    for (const Probe& probe : probes_) {
      if (probe.reached != ProbeStep::Done) continue;
      const auto response = prober_.call<protocol::DescribeGroupsRequest>(probe, build, kLastWithDeadGroups);
      if (!response || response->groups.empty()) break;
      const auto& described = response->groups.front();
      if (described.errorCode == ErrorCode::GroupAuthorizationFailed) return 0;
      if (described.errorCode == ErrorCode::None) return described.authorizedOperations;
    }
    return kUnlisted;
  }

  [[nodiscard]] Cell stepCell(const Probe& probe, ProbeStep step) const {
    if (probe.reached == step) return {"FAILED", Style::Red};
    if (probe.reached < step) return {"-", Style::Dim};
    if (step == ProbeStep::Node) return {probe.node ? std::to_string(*probe.node) : "unknown"};
    if (step == ProbeStep::Tls && probe.expiry) return {"until " + expiryDate(*probe.expiry), Style::Green};
    const bool isOff =
        (step == ProbeStep::Tls && !prober_.settings().tls) || (step == ProbeStep::Login && !prober_.settings().sasl);
    return isOff ? Cell{"off", Style::Dim} : Cell{"ok", Style::Green};
  }

  [[nodiscard]] Block addressTable() const {
    const auto& route = prober_.settings().route;
    Block table{route && route->proxy() != nullptr ? "lllllllll" : "llll-llll", {{{"ADDRESS"}, {"ROLE"}}}};
    for (const char* step : kStepNames) table.rows.front().push_back({step});
    for (const Probe& probe : probes_) {
      std::string address = probe.address.toString();
      if (route && route->destination(probe.address) != probe.address)
        address += " -> " + route->destination(probe.address).toString();
      Row& row = table.rows.emplace_back(Row{{std::move(address)}, {roleOf(probe)}});
      for (std::size_t step = 0; step < std::size(kStepNames); ++step)
        row.push_back(stepCell(probe, static_cast<ProbeStep>(step)));
    }
    return table;
  }

  void addPermissions(std::string resource, std::string operations) {
    permissions_.rows.push_back({{std::move(resource)}, {std::move(operations)}});
  }

  void addWarning(std::string text) { findings_.rows.push_back({{"warning:", Style::Yellow}, {std::move(text)}}); }

  void addError(std::string text) {
    hasFailed_ = true;
    findings_.rows.push_back({{"error:", Style::Red}, {std::move(text)}});
  }

  BrokerProber prober_;
  std::vector<Probe> probes_;
  Probe source_;  ///< the first bootstrap address that works
  Block permissions_{"ll", {{{"RESOURCE"}, {"PERMITTED OPERATIONS"}}}};
  Block findings_;
  bool hasFailed_ = false;
};

int runDoctor(const Arguments& arguments) {
  Doctor doctor(unresolvedConfig(quickProperties(arguments, "klamm-doctor"), ClientKind::Admin),
                durationOption(arguments, "timeout", std::chrono::seconds(5)));
  if (doctor.checkBrokers()) {
    const auto group = arguments.text("group");
    doctor.checkClusterAndTopic(arguments.text("topic"), group.has_value());
    if (group) doctor.checkGroup(*group);
  }
  return doctor.printReport(arguments.has("topic") || arguments.has("group"));
}

}  // namespace
}  // namespace quick

extern const Command kDoctorCommand = {
    .summary = "Connects to each broker step by step, and says which step fails and what to change.",
    .usage = "[-b HOST:PORT] [--topic TOPIC] [--group GROUP]",
    .examples =
        "  klamm doctor\n"
        "  klamm doctor -b kafka.test:9093 -F login.properties --topic orders --group billing\n",
    .options = quick::kDoctorOptions,
    .run = quick::runDoctor};

}  // namespace klamm::tools
