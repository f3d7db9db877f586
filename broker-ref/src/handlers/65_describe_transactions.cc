// DescribeTransactions: v0
// * Returns the state of each transactional id, with the partitions of its current transaction

#include "protocol/65_describe_transactions.h"

#include "handlers/repeated_entries.h"
#include "handlers/transaction_request.h"

namespace klamm::broker::handlers {
namespace {

struct DescribeTransactions {
  using Request = protocol::DescribeTransactionsRequest;
  using Response = protocol::DescribeTransactionsResponse;

  static void prepare(Request& request) { dropRepeated(request.transactionalIds, std::identity()); }

  static void handle(Context& context, Request request, Reply<Response> reply) {
    const auto pending = PendingResponse<Response>::make(std::move(reply));
    pending->response.transactionStates.reserve(request.transactionalIds.size());
    context.broker.slicer.run([context, pending, ids = std::move(request.transactionalIds)] {
      const std::size_t next = pending->response.transactionStates.size();
      if (next < ids.size())
        describe(context, ids[next], pending);
      else
        pending->finishOne();
      return next < ids.size();
    });
  }

  static void describe(const Context& context, const std::string& id,
                       const std::shared_ptr<PendingResponse<Response>>& pending) {
    auto& states = pending->response.transactionStates;
    states.emplace_back().transactionalId = id;
    ++pending->unfinished;
    const auto done = [context, pending = pending,
                       index = states.size() - 1](const coordinator::TransactionList& found) {
      auto& out = pending->response.transactionStates[index];
      out.errorCode = found.error;
      if (found.error == ErrorCode::None) fill(context, *found.transactions.front().value, out);
      pending->finishOne();
    };
    if (!context.request.allows(Operation::Describe, ResourceType::TransactionalId, id)) {
      done({ErrorCode::TransactionalIdAuthorizationFailed});
      return;
    }
    context.broker.transactions.describe(id, done);
  }

  static void fill(const Context& context, const coordinator::Transaction& from, Response::TransactionState& out) {
    out.transactionState = coordinator::kTransactionStates.name(from.state);
    out.transactionTimeoutMs = from.timeoutMs;
    out.transactionStartTimeMs = from.startMillis;
    out.producerId = from.producer.id;
    out.producerEpoch = from.producer.epoch;
    for (const TopicPartition& partition : from.partitions) {
      if (!context.request.holds(Operation::Describe, ResourceType::Topic, partition.topic)) continue;
      if (out.topics.empty() || out.topics.back().topic != partition.topic)
        out.topics.emplace_back().topic = partition.topic;
      out.topics.back().partitions.push_back(partition.partition);
    }
  }
};

}  // namespace

KLAMM_HANDLER(DescribeTransactions)

}  // namespace klamm::broker::handlers
