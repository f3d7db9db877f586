// klamm transactions: Kafka's TransactionsCommand.

#include <klamm/admin.h>

#include <algorithm>

#include "base/clock.h"
#include "base/format.h"
#include "common/client_config.h"
#include "common/lists.h"
#include "common/styled_text.h"
#include "common/table.h"
#include "common/terminal.h"
#include "common/tools.h"
#include "kafka/transactions/hanging.h"

namespace klamm::tools {
namespace {

constexpr Option kTransactionsOptions[] = {
    kBootstrapServer,
    kAdminConfigFile,
    {"duration-filter", Takes::Value, "MS", "list: only transactions that began longer ago than this."},
    {"transactional-id-pattern", Takes::Value, "REGEX", "list: only ids that match this pattern."},
    {"transactional-id", Takes::Value, "ID", "describe: the transactional id."},
    {"transactionalId", Takes::Value, "ID", "forceTerminateTransaction: the transactional id."},
    {"topic", Takes::Value, "TOPIC", "The topic."},
    {"partition", Takes::Value, "N", "The partition of the topic."},
    {"broker-id", Takes::Value, "ID", "Inspect the replicas on this broker instead of the leaders."},
    {"max-transaction-timeout", Takes::Value, "MINUTES",
     "find-hanging: skip producers that wrote within this time (default 15)."},
    {"start-offset", Takes::Value, "OFFSET", "abort: the first offset of the transaction."},
    {"producer-id", Takes::Value, "ID", "abort: the producer. Replaces --start-offset before Kafka 3.0."},
    {"producer-epoch", Takes::Value, "EPOCH", "abort: required with --producer-id."},
    {"coordinator-epoch", Takes::Value, "EPOCH", "abort: required with --producer-id."},
};

constexpr Verb kTransactionsVerbs[] = {
    {"list", "List the transactional ids.", "duration-filter transactional-id-pattern"},
    {"describe", "Show the state of a transactional id.", "transactional-id"},
    {"describe-producers", "Show the producers of a partition.", "topic partition broker-id"},
    {"abort", "Abort a hanging transaction on one partition.",
     "topic partition start-offset producer-id producer-epoch coordinator-epoch"},
    {"find-hanging", "Find open transactions that no coordinator will end.",
     "topic partition broker-id max-transaction-timeout"},
    {"forceTerminateTransaction", "Abort a transaction and fence its producer.", "transactionalId"},
};

constexpr std::int64_t kMillisPerMinute = 60'000;

/// Producers choose their timestamps, so any value is possible. -1 means that there is none.
std::int64_t millisSince(std::int64_t timestamp) {
  return systemClock().wallMillis() - std::max<std::int64_t>(timestamp, -1);
}

template <class... Cells>
TableRow rowOf(const Cells&... cells) {
  return {formatted("{}", cells)...};
}

std::string orNone(std::optional<std::int64_t> number) { return number ? std::to_string(*number) : "None"; }

/// Returns the result of `call`, or throws a ToolError that names the action.
template <class Function>
auto attempt(const std::string& action, Function call) {
  try {
    return call();
  } catch (const KafkaException& error) {
    throw ToolError(formatted("Failed to {}: {}", action, printable(error.what())));
  }
}

template <class Integer>
Integer requiredInteger(const Arguments& arguments, std::string_view option) {
  const std::string text = arguments.required(option);
  if (const auto number = parseDecimal<Integer>(text)) return *number;
  throw UsageError(formatted("--{} must be a {}-bit integer, not '{}'", option, 8 * sizeof(Integer), text));
}

TopicPartition requiredPartition(const Arguments& arguments) {
  return {arguments.required("topic"), requiredInteger<std::int32_t>(arguments, "partition")};
}

std::vector<ProducerState> producersOf(Admin& admin, const TopicPartition& partition,
                                       std::optional<std::int32_t> broker) {
  const std::string source = broker ? formatted("broker {}", *broker) : "leader";
  return attempt(formatted("describe producers for partition {} on {}", partition.toString(), source),
                 [&] { return admin.describeProducers({partition}, {.nodeId = broker}).values.at(partition).get(); });
}

void printTransactions(Admin& admin, const Arguments& arguments) {
  TransactionFilter filter{.transactionalIdPattern = arguments.textOr("transactional-id-pattern", "")};
  if (const auto duration = arguments.int64("duration-filter")) filter.longerThan = Millis(*duration);
  std::vector<TableRow> rows{{"TransactionalId", "Coordinator", "ProducerId", "TransactionState"}};
  for (const auto& listing : attempt("list transactions", [&] { return admin.listTransactions(filter).get(); }))
    rows.push_back(rowOf(listing.transactionalId, listing.coordinatorId, listing.producerId, listing.state));
  print(tabbedTable(rows));
}

void printTransaction(Admin& admin, const Arguments& arguments) {
  const std::string id = arguments.required("transactional-id");
  const auto found = attempt(formatted("describe transaction state of transactional-id `{}`", id),
                             [&] { return admin.describeTransactions({id}).values.at(id).get(); });
  const std::string duration = found.startTimestamp ? std::to_string(millisSince(*found.startTimestamp)) : "None";
  const TableRow header{"CoordinatorId",
                        "TransactionalId",
                        "ProducerId",
                        "ProducerEpoch",
                        "TransactionState",
                        "TransactionTimeoutMs",
                        "CurrentTransactionStartTimeMs",
                        "TransactionDurationMs",
                        "TopicPartitions"};
  print(tabbedTable(
      {header, rowOf(found.coordinatorId, id, found.producerId, found.producerEpoch, found.state, found.timeout.count(),
                     orNone(found.startTimestamp), duration, joinList(found.partitions))}));
}

void printProducers(Admin& admin, const Arguments& arguments) {
  std::vector<TableRow> rows{{"ProducerId", "ProducerEpoch", "LatestCoordinatorEpoch", "LastSequence", "LastTimestamp",
                              "CurrentTransactionStartOffset"}};
  for (const ProducerState& producer : producersOf(admin, requiredPartition(arguments), arguments.int32("broker-id"))) {
    rows.push_back(rowOf(producer.producerId, producer.producerEpoch, producer.coordinatorEpoch.value_or(-1),
                         producer.lastSequence, producer.lastTimestamp,
                         orNone(producer.currentTransactionStartOffset)));
  }
  print(tabbedTable(rows));
}

AbortTransactionSpec transactionToAbort(Admin& admin, const Arguments& arguments) {
  const TopicPartition partition = requiredPartition(arguments);
  arguments.rejectTogether("start-offset", {"producer-id", "producer-epoch", "coordinator-epoch"});
  if (const auto start = arguments.int64("start-offset")) {
    for (const ProducerState& producer : producersOf(admin, partition, std::nullopt)) {
      if (producer.currentTransactionStartOffset == start)
        return {.partition = partition,
                .producerId = producer.producerId,
                .producerEpoch = producer.producerEpoch,
                .coordinatorEpoch = producer.coordinatorEpoch.value_or(0)};
    }
    throw ToolError(formatted("Could not find any open transactions starting at offset {} on partition {}", *start,
                              partition.toString()));
  }
  const auto producerId = arguments.int64("producer-id");
  if (!producerId)
    throw UsageError("abort needs --start-offset, or --producer-id, --producer-epoch and --coordinator-epoch");
  // A producer without a marker is listed with coordinator epoch -1.
  return {.partition = partition,
          .producerId = *producerId,
          .producerEpoch = requiredInteger<std::int16_t>(arguments, "producer-epoch"),
          .coordinatorEpoch = std::max(requiredInteger<std::int32_t>(arguments, "coordinator-epoch"), 0)};
}

void abortOnPartition(Admin& admin, const Arguments& arguments) {
  const AbortTransactionSpec spec = transactionToAbort(admin, arguments);
  attempt(formatted("abort transaction of producer {} on {}", spec.producerId, spec.partition.toString()),
          [&] { admin.abortTransaction(spec).get(); });
}

void printHanging(Admin& admin, const Arguments& arguments) {
  const std::int64_t timeout = arguments.int32("max-transaction-timeout").value_or(15) * kMillisPerMinute;
  const HangingSearch search{.broker = arguments.int32("broker-id"),
                             .topic = arguments.text("topic"),
                             .partition = arguments.int32("partition"),
                             .idleSince = systemClock().wallMillis() - timeout};
  if (!search.topic && !search.broker) throw UsageError("find-hanging needs --topic or --broker-id");
  if (search.partition && !search.topic) throw UsageError("--partition needs --topic");
  const auto hanging = attempt("find hanging transactions", [&] { return findHanging(admin, search); });
  std::vector<TableRow> rows{{"Topic", "Partition", "ProducerId", "ProducerEpoch", "CoordinatorEpoch", "StartOffset",
                              "LastTimestamp", "Duration(min)"}};
  for (const auto& [partition, producer] : hanging) {
    rows.push_back(rowOf(partition.topic, partition.partition, producer.producerId, producer.producerEpoch,
                         producer.coordinatorEpoch.value_or(-1), orNone(producer.currentTransactionStartOffset),
                         producer.lastTimestamp, millisSince(producer.lastTimestamp) / kMillisPerMinute));
  }
  print(tabbedTable(rows));
}

void forceTerminate(Admin& admin, const Arguments& arguments) {
  const std::string id = arguments.required("transactionalId");
  attempt(formatted("force terminate transactionalId `{}`", id), [&] { admin.forceTerminateTransaction(id).get(); });
}

int runTransactions(const Arguments& arguments) {
  const std::string_view verb = arguments.verb();
  Admin admin(adminConfig(arguments, "klamm-transactions"));
  if (verb == "list") printTransactions(admin, arguments);
  if (verb == "describe") printTransaction(admin, arguments);
  if (verb == "describe-producers") printProducers(admin, arguments);
  if (verb == "abort") abortOnPartition(admin, arguments);
  if (verb == "find-hanging") printHanging(admin, arguments);
  if (verb == "forceTerminateTransaction") forceTerminate(admin, arguments);
  return 0;
}

}  // namespace

extern const Command kTransactionsCommand = {
    .summary = "Inspects and aborts transactions.",
    .usage = "--bootstrap-server HOST:PORT COMMAND [options]",
    .examples =
        "  klamm transactions --bootstrap-server localhost:9092 list\n"
        "  klamm transactions --bootstrap-server localhost:9092 describe --transactional-id payments\n"
        "  klamm transactions --bootstrap-server localhost:9092 find-hanging --broker-id 1\n",
    .options = kTransactionsOptions,
    .verbs = kTransactionsVerbs,
    .run = runTransactions};

}  // namespace klamm::tools
