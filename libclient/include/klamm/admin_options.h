#pragma once
// The options of the admin client's calls. Each call takes a struct with only the options that apply to it.
//
//     admin.createTopics({{.name = "orders"}}, {.timeout = 5s, .validateOnly = true});
//
// `timeout` limits the whole call, and defaults to default.api.timeout.ms. As in Java, a negative one has expired.
// `address` is "HOST:PORT", and asks only that broker, once; see Admin. Threading: all are value types.

#include <klamm/detail/cxx23.h>

#include <klamm/config.h>
#include <klamm/timeout.h>

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

namespace klamm {

/// For the calls that have no other option.
struct AdminOptions {
  std::optional<Timeout> timeout = {};
};

/// For the calls that can ask one broker and have no other option.
struct DescribeOptions {
  std::optional<Timeout> timeout = {};
  std::string address = {};
};

/// For incrementalAlterConfigs, alterClientQuotas and updateFeatures.
struct AlterOptions {
  std::optional<Timeout> timeout = {};
  bool validateOnly = false;  ///< checks the request and changes nothing
};

/// For createTopics and createPartitions.
struct CreateOptions {
  std::optional<Timeout> timeout = {};
  bool validateOnly = false;          ///< checks the request and changes nothing
  bool retryOnQuotaViolation = true;  ///< if false, a throttled topic fails with ThrottlingQuotaExceededException
};

struct DeleteTopicsOptions {
  std::optional<Timeout> timeout = {};
  bool retryOnQuotaViolation = true;  ///< if false, a throttled topic fails with ThrottlingQuotaExceededException
};

struct ListTopicsOptions {
  std::optional<Timeout> timeout = {};
  bool listInternal = false;  ///< includes internal topics
  std::string address = {};
};

struct ListOffsetsOptions {
  std::optional<Timeout> timeout = {};
  bool readCommitted = false;               ///< "latest" means the last stable offset; only the leader knows it
  std::optional<std::int32_t> nodeId = {};  ///< asks this replica; cannot be combined with `readCommitted`
  std::string address = {};
};

/// For describeFeatures and describeProducers.
struct DescribeNodeOptions {
  std::optional<Timeout> timeout = {};
  std::optional<std::int32_t> nodeId = {};  ///< asks this node; cannot be combined with `address`
  std::string address = {};
};

/// For alterPartitionReassignments.
struct ReassignmentOptions {
  std::optional<Timeout> timeout = {};
  bool allowReplicationFactorChange = true;  ///< false needs Kafka 4.1
};

struct DescribeConfigsOptions {
  std::optional<Timeout> timeout = {};
  bool includeSynonyms = false;  ///< includes each value's other sources
  bool includeDocumentation = false;
  std::string address = {};
};

struct DescribeClusterOptions {
  std::optional<Timeout> timeout = {};
  bool includeFencedBrokers = false;
  std::string address = {};
};

struct RaftVoterOptions {
  std::optional<Timeout> timeout = {};
  std::optional<std::string> clusterId = {};  ///< the call fails if the cluster's id differs
};

struct ListGroupsOptions {
  std::optional<Timeout> timeout = {};
  std::vector<std::string> groupStates = {};  ///< "Stable", "Empty", ...; empty: all
  std::vector<std::string> groupTypes = {};   ///< "Classic", "Consumer", "Share", ...; empty: all
  std::string address = {};
};

struct RemoveMembersOptions {
  std::optional<Timeout> timeout = {};
  std::string reason = {};  ///< for the coordinator's log
};

struct ListGroupOffsetsOptions {
  std::optional<Timeout> timeout = {};
  bool requireStable = false;  ///< waits for offsets in open transactions
  std::string address = {};
};

}  // namespace klamm
