// The transactional producer and the read_committed consumer.

#include <atomic>
#include <functional>

#include "client_test.h"

namespace klamm::test {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;

class ProducerTransactions : public ClientTest {
 protected:
  TextProducer begin(const std::string& suffix = "", Config with = config()) {
    with.set("transactional.id", topic_ + suffix);
    TextProducer producer(with);
    producer.initTransactions();
    producer.beginTransaction();
    return producer;
  }
  void write(TextProducer& producer, const std::string& value, std::int32_t partition = 0) {
    producer.send({.topic = topic_, .partition = partition, .value = value}).get();
  }
  /// Returns every value in the partition. A final record shows that nothing else is coming.
  std::vector<std::string> readAll(std::int32_t partition = 0, const Config& settings = {}) {
    TextProducer plain(config());
    write(plain, "end", partition);
    TextConsumer consumer(consumerConfig("").merge(settings));
    consumer.assign({{topic_, partition}});
    std::vector<std::string> values;
    eventually("the last record is readable", [&] {
      for (const auto& record : consumer.poll(100ms)) values.push_back(*record.value);
      return std::erase(values, "end") > 0;
    });
    return values;
  }

  const std::string topic_ = makeTopic("transactions", 2);
};

TEST_F(ProducerTransactions, AConsumerSkipsExactlyTheAbortedRecordsUnlessItAsksForThem) {
  TextProducer first = begin("1"), second = begin("2", config({{"compression.type", "lz4"}}));
  write(first, "a");
  write(second, "aborted");
  write(first, "b");
  write(first, "c", 1);
  write(second, "aborted", 1);
  second.abortTransaction();
  second.beginTransaction();
  write(second, "d");
  first.commitTransaction();
  first.beginTransaction();
  write(first, "aborted");
  second.commitTransaction();
  first.close();  // aborts the open transaction
  EXPECT_THAT(readAll(0), ElementsAre("a", "b", "d"));
  EXPECT_THAT(readAll(1, {{"isolation.level", "read_committed"}}), ElementsAre("c"));
  EXPECT_THAT(readAll(0, {{"isolation.level", "read_uncommitted"}}), ElementsAre("a", "aborted", "b", "d", "aborted"));
}

/// Before Kafka 2.5, the broker forgets the producer together with its records.
TEST_F(ProducerTransactions, ContinuesAfterAllItsRecordsWereDeleted) {
  TextProducer producer = begin();
  write(producer, "deleted");
  producer.commitTransaction();
  const TopicPartition partition{topic_, 0};
  eventually("the record and its marker are deleted", [&] {
    const auto deleted = admin().deleteRecords({{partition, RecordsToDelete::beforeOffset(-1)}});
    return deleted.values.at(partition).get().lowWatermark == 2;
  });
  producer.beginTransaction();
  write(producer, "a");
  write(producer, "b");
  producer.commitTransaction();
  EXPECT_THAT(readAll(), ElementsAre("a", "b"));
}

TEST_F(ProducerTransactions, ANewProducerFencesTheOldOne) {
  TextProducer old = begin();
  write(old, "old");
  TextProducer successor = begin();
  EXPECT_THROW(old.commitTransaction(), ProducerFencedException);
  EXPECT_THROW(write(old, "fenced"), ProducerFencedException);
  write(successor, "new");
  successor.commitTransaction();
  EXPECT_THAT(readAll(), ElementsAre("new"));
}

TEST_F(ProducerTransactions, AFailedRecordPreventsTheCommit) {
  TextProducer producer = begin("", config({{"max.request.size", "2000000"}}));
  for (const std::size_t size :
       {1'500'000U, 2'500'000U}) {  // the broker rejects the first size, and the client the second
    write(producer, "aborted");
    producer.send({.topic = topic_, .partition = 0, .value = std::string(size, 'x')}, nullptr);
    if (isRefusedBefore("2.5", [&] { producer.commitTransaction(); })) return;
    EXPECT_THAT(thrownBy([&] { producer.commitTransaction(); }), HasSubstr("MESSAGE_TOO_LARGE"));
    EXPECT_THROW(write(producer, "refused"), TransactionAbortableException);
    producer.abortTransaction();
    EXPECT_THROW(write(producer, "outside"), IllegalStateException);
    producer.beginTransaction();
  }
  write(producer, "a");
  producer.commitTransaction();
  EXPECT_THAT(readAll(), ElementsAre("a"));
}

TEST_F(ProducerTransactions, OffsetsAreUnstableUntilTheTransactionEnds) {
  const TopicPartition partition{topic_, 0};
  TextConsumer consumer(consumerConfig(uniqueName("group"), {{"isolation.level", "read_committed"}}));
  consumer.subscribe({topic_});
  awaitAssignment(consumer, 2);
  TextProducer producer = begin();
  const auto sendOffsets = [&] {
    producer.sendOffsetsToTransaction({{partition, {.offset = 3}}}, consumer.groupMetadata());
  };
  if (isRefusedBefore("2.5", sendOffsets)) return;
  sendOffsets();
  EXPECT_THROW((void)consumer.committed({partition}, 300ms), TimeoutException);
  producer.commitTransaction();
  EXPECT_EQ(consumer.committed({partition}).at(partition).offset, 3);

  producer.beginTransaction();
  ConsumerGroupMetadata group = consumer.groupMetadata();
  producer.sendOffsetsToTransaction({{partition, {.offset = 5}}}, group);
  ++group.generationId;
  EXPECT_THROW(producer.sendOffsetsToTransaction({{partition, {.offset = 7}}}, group), CommitFailedException);
  producer.abortTransaction();
  EXPECT_EQ(consumer.committed({partition}).at(partition).offset, 3);
}

/// Runs a function in the middle of the next send, as another thread could while a serializer or interceptor is slow.
struct SlowStep : Serializer<std::string>, ProducerInterceptor<std::string, std::string> {
  void serialize(const SerializationContext&, const std::string& value, Bytes& out) override {
    pause();
    for (const char letter : value) out.push_back(static_cast<std::byte>(letter));
  }
  std::optional<Record> onSend(const Record&, RecordStorage&) override {
    pause();
    return std::nullopt;
  }
  void pause() {
    if (const auto function = std::exchange(meanwhile, nullptr)) function();
  }
  std::function<void()> meanwhile;
};

TEST_F(ProducerTransactions, ASlowSendJoinsNoLaterTransaction) {
  const auto slow = std::make_shared<SlowStep>();
  using Options = ProducerOptions<std::string, std::string>;
  for (const Options& options : {Options{.valueSerializer = slow}, Options{.interceptors = {slow}}}) {
    TextProducer producer(config({{"transactional.id", topic_}, {"linger.ms", "60000"}}), options);
    producer.initTransactions();
    const TextProducer::Record late{.topic = topic_, .partition = 0, .value = "late"};
    const std::function<void()> sends[] = {[&] { producer.send(late, nullptr); }, [&] { (void)producer.send(late); },
                                           [&] { (void)producer.trySend(late, nullptr); },
                                           [&] { producer.sendOrQueue(late, nullptr); },
                                           [&] { detail::SendAccess::sendWhenRoom(producer, late, nullptr); }};
    bool beginsInTransaction = true;
    for (const auto& send : sends) {
      if (beginsInTransaction) producer.beginTransaction();
      slow->meanwhile = [&] {
        if (beginsInTransaction) producer.abortTransaction();
        producer.beginTransaction();
        producer.send({.topic = topic_, .partition = 0, .value = "next"}, nullptr);  // leaves an open batch
      };
      EXPECT_THROW(send(), IllegalStateException);
      producer.commitTransaction();
      beginsInTransaction = !beginsInTransaction;
    }
  }
  EXPECT_EQ(readAll(), std::vector<std::string>(10, "next"));
}

TEST_F(ProducerTransactions, ASendThatRacesWithACommitIsCommittedOrRejected) {
  TextProducer producer = begin("", config({{"batch.size", "200"}}));
  std::atomic<bool> stop = false;
  std::atomic<int> accepted = 0, acknowledged = 0;
  std::thread sender([&] {
    for (; !stop; std::this_thread::sleep_for(100us)) {
      try {
        producer.send({.topic = topic_, .partition = 0, .value = std::to_string(accepted)},
                      [&](const RecordMetadata&, const Error& error) { acknowledged += error ? 0 : 1; });
        ++accepted;
      } catch (const KafkaException&) {
      }
    }
  });
  for (int round = 0; round < 10; ++round) {
    if (round > 0) {
      EXPECT_NO_THROW(producer.beginTransaction());
    }
    const int before = accepted;
    eventually("a record is accepted", [&] { return accepted > before; });
    EXPECT_NO_THROW(producer.commitTransaction());
    EXPECT_GE(acknowledged, accepted);
  }
  stop = true;
  sender.join();
  producer.close();
  EXPECT_EQ(readAll(), numbers(0, accepted));
}

}  // namespace
}  // namespace klamm::test
