// ListTransactions: v0-2
// * Lists the transactional ids that this broker coordinates, filtered by state and producer id
// Version notes:
// * v1: only transactions older than a given duration
// * v2: only ids that match an RE2 pattern (INVALID_REGULAR_EXPRESSION). The compute worker does the matching

#include "protocol/66_list_transactions.h"

#include <re2/re2.h>

#include <algorithm>
#include <set>

#include "handlers/transaction_request.h"

namespace klamm::broker::handlers {
namespace {

using coordinator::kTransactionStates;
using protocol::ListTransactionsRequest;
using protocol::ListTransactionsResponse;

constexpr std::size_t kMaxPatternBytes = 32 * 1024;

[[nodiscard]] bool isKnownState(std::string_view name) {
  for (std::size_t state = 0; state < coordinator::kTransactionStateCount; ++state)
    if (kTransactionStates.name(static_cast<coordinator::TransactionState>(state)) == name) return true;
  return name == "Dead" || name == "PrepareEpochFence";  // Kafka has these, but never lists them
}

template <class Sorted, class Value>
[[nodiscard]] bool passes(const Sorted& filter, const Value& value) {
  return filter.empty() || std::binary_search(filter.begin(), filter.end(), value);
}

struct TransactionQuery {
  Context context;
  ListTransactionsRequest request;
  Reply<ListTransactionsResponse> reply;
  std::int64_t nowMillis;
  coordinator::TransactionList found = {};
  ListTransactionsResponse response = {};

  [[nodiscard]] bool matches(const coordinator::Transaction& transaction) const {
    return passes(request.stateFilters, kTransactionStates.name(transaction.state)) &&
           passes(request.producerIdFilters, transaction.producer.id) &&
           (request.durationFilter < 0 ||
            context.broker.ages.backdate(transaction.startMillis) < nowMillis - request.durationFilter);
  }

  /// Threading: the compute worker.
  void buildResponse() {
    const ListTransactionsRequest sent = std::move(request);
    const std::string text = sent.transactionalIdPattern.value_or("");
    const RE2 pattern(text.substr(0, kMaxPatternBytes), RE2::Quiet);
    response.errorCode =
        pattern.ok() && text.size() <= kMaxPatternBytes ? found.error : ErrorCode::InvalidRegularExpression;
    if (response.errorCode != ErrorCode::None) return;
    for (const std::string& name : sent.stateFilters)
      if (!isKnownState(name)) response.unknownStateFilters.push_back(name);
    for (auto& record : std::exchange(found.transactions, {})) {
      if (!text.empty() && !RE2::FullMatch(record.transactionalId, pattern)) continue;
      response.transactionStates.push_back({std::move(record.transactionalId), record.value->producer.id,
                                            std::string(kTransactionStates.name(record.value->state))});
    }
  }

  void send() {
    std::erase_if(response.transactionStates, [this](const auto& state) {
      return !context.request.holds(Operation::Describe, ResourceType::TransactionalId, state.transactionalId);
    });
    reply(std::move(response));
  }
};

struct ListTransactions {
  using Request = protocol::ListTransactionsRequest;

  static void prepare(ListTransactionsRequest& request) {
    std::sort(request.producerIdFilters.begin(), request.producerIdFilters.end());
    const std::set<std::string> states(request.stateFilters.begin(), request.stateFilters.end());
    request.stateFilters.assign(states.begin(), states.end());
  }

  static void handle(Context& context, ListTransactionsRequest request, Reply<ListTransactionsResponse> reply) {
    BrokerContext& broker = context.broker;
    auto call = std::make_shared<TransactionQuery>(TransactionQuery{.context = context,
                                                                    .request = std::move(request),
                                                                    .reply = std::move(reply),
                                                                    .nowMillis = broker.clock.wallMillis()});
    const auto finish = [call](coordinator::TransactionList found) {
      call->found = std::move(found);
      call->context.broker.compute.run(
          [call]() -> Status {
            call->buildResponse();
            return {};
          },
          [call](const Status&) { call->send(); });
    };
    broker.transactions.list([call](const coordinator::Transaction& transaction) { return call->matches(transaction); },
                             finish);
  }
};

}  // namespace

KLAMM_HANDLER(ListTransactions)

}  // namespace klamm::broker::handlers
