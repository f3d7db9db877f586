// The admin client's calls for transactions.

#include "integration/clients/client_test.h"

namespace klamm::test {
namespace {

/// Each test starts with an open transaction. Its transactional id is the topic's name.
class AdminTransactions : public ClientTest {
 protected:
  AdminTransactions() {
    producer_.initTransactions();
    producer_.beginTransaction();
    producer_.send({.topic = name_, .value = "open"}).get();
  }
  TransactionDescription describe(const std::string& id) {
    return admin().describeTransactions({id}).values.at(id).get();
  }
  ProducerState producerState() { return admin().describeProducers({partition_}).values.at(partition_).get().at(0); }

  const std::string name_ = makeTopic("inspected");
  const TopicPartition partition_{name_, 0};
  TextProducer producer_{config({{"transactional.id", name_}})};
};

TEST_F(AdminTransactions, ListsDescribesAndTerminatesATransaction) {
  if (isRefusedBefore("3.0", [&] { describe(name_); })) return;
  const TransactionDescription open = describe(name_);
  EXPECT_EQ(open.state, "Ongoing");
  EXPECT_EQ(open.partitions, TopicPartitions{partition_});
  EXPECT_EQ(open.producerId, producerState().producerId);
  EXPECT_THROW(describe(name_ + "-unknown"), TransactionalIdNotFoundException);

  const auto listed = admin().listTransactions({.states = {"Ongoing"}, .producerIds = {open.producerId}}).get();
  EXPECT_EQ(listed.at(0).transactionalId, name_);
  EXPECT_EQ(listed.at(0).coordinatorId, open.coordinatorId);
  EXPECT_THROW(admin().listTransactions({.states = {"Open"}}).get(), InvalidRequestException);
  if (!isRefusedBefore("4.1", [&] { admin().listTransactions({.transactionalIdPattern = name_}).get(); })) {
    EXPECT_TRUE(admin().listTransactions({.longerThan = 1h, .transactionalIdPattern = name_}).get().empty());
    EXPECT_THROW(admin().listTransactions({.transactionalIdPattern = "("}).get(), InvalidRegularExpressionException);
  }

  admin().forceTerminateTransaction(name_).get();
  EXPECT_EQ(producerState().currentTransactionStartOffset, std::nullopt);
  EXPECT_THROW(producer_.commitTransaction(), ProducerFencedException);
  EXPECT_GT(admin().fenceProducers({name_}).values.at(name_).get().producerEpoch, open.producerEpoch + 2);
  EXPECT_THROW(admin().abortTransaction({partition_, open.producerId, open.producerEpoch}).get(),
               InvalidProducerEpochException);
}

TEST_F(AdminTransactions, AbortsATransactionOnOnePartition) {
  if (isRefusedBefore("2.8", [&] { producerState(); })) return;
  const ProducerState open = producerState();
  EXPECT_EQ(open.currentTransactionStartOffset, 0);
  admin().abortTransaction({partition_, open.producerId, open.producerEpoch}).get();
  produceNumbers(name_, 1);
  TextConsumer consumer(consumerConfig("", {{"isolation.level", "read_committed"}}));
  consumer.assign({partition_});
  EXPECT_EQ(pollFirstValue(consumer), "0");
}

}  // namespace
}  // namespace klamm::test
