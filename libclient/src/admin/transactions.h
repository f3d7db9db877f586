#pragma once
// Inspecting and ending transactions.

#include <string>
#include <vector>

#include "admin/call.h"
#include "admin/result_collector.h"

namespace klamm::admin {

void listTransactions(Router& router, TransactionFilter filter, const DescribeOptions& options,
                      OutcomeCallback<std::vector<TransactionListing>> done);
void describeTransactions(Router& router, std::vector<std::string> ids, const DescribeOptions& options,
                          OutcomesCallback<std::string, TransactionDescription> done);
void describeProducers(Router& router, TopicPartitions partitions, const DescribeNodeOptions& options,
                       OutcomesCallback<TopicPartition, std::vector<ProducerState>> done);
void abortTransaction(Router& router, AbortTransactionSpec transaction, const AdminOptions& options,
                      OutcomeCallback<Nothing> done);
void fenceProducers(Router& router, std::vector<std::string> ids, const AdminOptions& options,
                    OutcomesCallback<std::string, FencedProducer> done);

}  // namespace klamm::admin
