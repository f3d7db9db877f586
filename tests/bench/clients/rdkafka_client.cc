// The benchmark's librdkafka client. Produces with a callback per record, and consumes in batches.

#include <atomic>
#include <exception>
#include <span>
#include <thread>
#include <unordered_map>

#include "bench_client.h"
#include "end_to_end.h"
#include "rdkafka.h"
#include "throughput.h"

namespace klamm::bench {
namespace {

using rdkafka::Message;

/// State of the delivery callbacks. Threading: the thread that polls.
struct Deliveries {
  std::int64_t delivered = 0;
  std::int64_t failed = 0;
  int error = 0;
  Latencies* latencies = nullptr;
};

struct SendTimes {
  Clock::time_point due;
  Clock::time_point sent;
};

using Settings = std::map<std::string, std::string>;

/// A handle with its configuration. Threading: as librdkafka's.
class ClientHandle {
 public:
  ClientHandle(const Arguments& arguments, int type, rdkafka::DeliveryCallback delivered = nullptr,
               const Settings& more = {})
      : library_(arguments.text("library")) {
    auto* configuration = library_.newConfiguration();
    set(configuration, "bootstrap.servers", arguments.text("bootstrap"));
    for (const auto& [key, value] : arguments.settings()) set(configuration, key, value);
    for (const auto& [key, value] : more) set(configuration, key, value);
    if (delivered != nullptr) library_.setDeliveryCallback(configuration, delivered);
    char error[512];
    client_ = library_.newClient(type, configuration, error, sizeof(error));
    if (client_ == nullptr) throw std::runtime_error(error);
  }
  ~ClientHandle() { library_.destroy(client_); }
  ClientHandle(const ClientHandle&) = delete;
  ClientHandle& operator=(const ClientHandle&) = delete;
  [[nodiscard]] rdkafka::Library& library() noexcept { return library_; }
  [[nodiscard]] rdkafka::Client* get() noexcept { return client_; }
  [[noreturn]] void fail(int error) {
    throw std::runtime_error(std::string("librdkafka: ") + library_.errorText(error));
  }

 private:
  void set(rdkafka::Configuration* configuration, const std::string& key, const std::string& value) {
    char error[512];
    if (library_.set(configuration, key.c_str(), value.c_str(), error, sizeof(error)) != 0)
      throw std::runtime_error(error);
  }
  rdkafka::Library library_;
  rdkafka::Client* client_ = nullptr;
};

Deliveries deliveries;  // this process has only one producer

void onDelivered(rdkafka::Client*, const Message* message, void*) {
  if (message->error != 0) {
    ++deliveries.failed;
    deliveries.error = message->error;
    return;
  }
  ++deliveries.delivered;
  if (message->opaque == nullptr) return;
  const auto* pending = static_cast<const SendTimes*>(message->opaque);
  deliveries.latencies->add(pending->due, pending->sent);
}

void send(ClientHandle& handle, rdkafka::Topic* topic, std::int32_t partition, const std::string& value, void* opaque,
          const std::string_view key = {}) {
  auto& library = handle.library();
  while (library.produce(topic, partition, rdkafka::kCopy, const_cast<char*>(value.data()), value.size(), key.data(),
                         key.size(), opaque) != 0) {
    if (library.lastError() != rdkafka::kQueueFull) handle.fail(library.lastError());
    library.poll(handle.get(), 1);
  }
}

void finish(ClientHandle& handle, std::int64_t count) {
  handle.library().flush(handle.get(), 60'000);
  if (deliveries.failed > 0) handle.fail(deliveries.error);
  if (deliveries.delivered != count) throw std::runtime_error("librdkafka did not deliver all records");
}

void produce(const Arguments& arguments) {
  ThroughputMeter throughput(arguments);
  ClientHandle handle(arguments, rdkafka::kProducer, [](rdkafka::Client*, const Message* message, void*) {
    if (message->error != 0) exitWithError("librdkafka: delivery failed with error " + std::to_string(message->error));
    static_cast<ThroughputMeter*>(message->opaque)->acknowledge();
  });
  auto* topic = handle.library().newTopic(handle.get(), arguments.text("topic").c_str(), nullptr);
  const auto partition = static_cast<std::int32_t>(arguments.numberOr("partition", rdkafka::kAnyPartition));
  throughput.run([&] {
    throughput.sendAll([&](std::string_view key,
                           const std::string& value) { send(handle, topic, partition, value, &throughput, key); },
                       [&] { handle.library().poll(handle.get(), 0); });
    handle.library().flush(handle.get(), -1);
  });
}

void firstSends(const Arguments& arguments) {
  ClientHandle handle(arguments, rdkafka::kProducer, onDelivered);
  std::vector<rdkafka::Topic*> topics;
  const auto sendTo = [&](const std::string& name) {
    topics.push_back(handle.library().newTopic(handle.get(), name.c_str(), nullptr));
    send(handle, topics.back(), rdkafka::kAnyPartition, "x", nullptr);
  };
  timeFirstSends(arguments, sendTo, [&] { finish(handle, std::ssize(topics)); });
  for (rdkafka::Topic* topic : topics) handle.library().destroyTopic(topic);
}

void assignAll(ClientHandle& handle, const Arguments& arguments) {
  auto& library = handle.library();
  const auto partitions = static_cast<std::int32_t>(arguments.numberOr("partitions", 1));
  auto* list = library.newPartitions(partitions);
  for (std::int32_t n = 0; n < partitions; ++n)
    library.addPartition(list, arguments.text("topic").c_str(), n)->offset = 0;
  if (const int error = library.assign(handle.get(), list); error != 0) handle.fail(error);
  library.destroyPartitions(list);
}

/// Reads at full speed, and calls onMessage for each record.
template <class OnMessage>
void readBatches(const Arguments& arguments, ClientHandle& handle, OnMessage onMessage) {
  ThroughputMeter throughput(arguments);
  auto& library = handle.library();
  auto* queue = library.consumerQueue(handle.get());
  throughput.run([&] {
    std::vector<Message*> messages(static_cast<std::size_t>(throughput.blockRecords()));
    for (;;) {
      const auto count = library.consumeBatch(queue, 100, messages.data(), messages.size());
      if (count < 0) handle.fail(library.lastError());
      std::size_t bytes = 0;
      for (Message* message : std::span(messages.data(), static_cast<std::size_t>(count))) {
        if (message->error != 0) handle.fail(message->error);
        onMessage(*message);
        bytes += message->length;
        library.destroyMessage(message);
      }
      throughput.read(count, static_cast<std::int64_t>(bytes));
    }
  });
}

/// librdkafka needs a group even for assigned partitions.
ClientHandle consumerWithoutAutoCommit(const Arguments& arguments) {
  return {
      arguments, rdkafka::kConsumer, nullptr, {{"group.id", arguments.text("group")}, {"enable.auto.commit", "false"}}};
}

void consume(const Arguments& arguments) {
  ClientHandle handle = consumerWithoutAutoCommit(arguments);
  assignAll(handle, arguments);
  readBatches(arguments, handle, [](const Message&) {});
}

void strings(const Arguments& arguments) {
  ClientHandle handle(arguments, rdkafka::kConsumer, nullptr,
                      {{"group.id", arguments.text("group")}, {"auto.offset.reset", "earliest"}});
  auto& library = handle.library();
  library.pollSetConsumer(handle.get());
  auto* topics = library.newPartitions(1);
  library.addPartition(topics, arguments.text("topic").c_str(), rdkafka::kAnyPartition);
  if (const int error = library.subscribe(handle.get(), topics); error != 0) handle.fail(error);
  library.destroyPartitions(topics);
  readBatches(arguments, handle, [](const Message& message) {
    doNotOptimize(std::string(static_cast<const char*>(message.key), message.keyLength));
    doNotOptimize(std::string(static_cast<const char*>(message.payload), message.length));
  });
}

/// Calls commit(handle, message) after each record.
template <class Commit>
void readAndCommit(const Arguments& arguments, Commit commit) {
  ThroughputMeter throughput(arguments);
  ClientHandle handle = consumerWithoutAutoCommit(arguments);
  assignAll(handle, arguments);
  throughput.run([&] {
    for (;;) {
      Message* message = handle.library().consumerPoll(handle.get(), 100);
      if (message == nullptr) continue;
      if (message->error != 0) handle.fail(message->error);
      if (const int error = commit(handle, message); error != 0) handle.fail(error);
      throughput.read(1, static_cast<std::int64_t>(message->length));
      handle.library().destroyMessage(message);
    }
  });
}

void commitAll(const Arguments& arguments) {
  readAndCommit(arguments,
                [](ClientHandle& handle, Message*) { return handle.library().commit(handle.get(), nullptr, 0); });
}

void commitRecord(const Arguments& arguments) {
  readAndCommit(arguments, [](ClientHandle& handle, Message* message) {
    return handle.library().commitMessage(handle.get(), message, 0);
  });
}

/// Sends on schedule. Callbacks run on a separate thread, as they would in a latency-sensitive application.
void latency(const Arguments& arguments) {
  Payload payload(arguments.text("payload"));
  const std::int64_t count = arguments.number("count");
  const std::int64_t warmup = arguments.numberOr("warmup", 0);
  Latencies latencies(count);
  std::vector<SendTimes> pending(static_cast<std::size_t>(count + warmup));
  ClientHandle handle(arguments, rdkafka::kProducer, onDelivered);
  auto* topic = handle.library().newTopic(handle.get(), arguments.text("topic").c_str(), nullptr);
  deliveries.latencies = &latencies;
  std::atomic<bool> done = false;
  std::thread poller([&] {
    while (!done) handle.library().poll(handle.get(), 100);
  });
  const Schedule schedule(static_cast<double>(arguments.number("rate")));
  for (std::int64_t n = 0; n < count + warmup; ++n) {
    auto& times = pending[static_cast<std::size_t>(n)];
    times.due = schedule.await(n);
    times.sent = Clock::now();
    send(handle, topic, 0, payload.next(), n >= warmup ? &times : nullptr);
  }
  done = true;
  poller.join();
  finish(handle, count + warmup);
  latencies.print();
  handle.library().destroyTopic(topic);
}

/// The sending thread serves the delivery reports, which needs no thread and no wake-up of its own.
void endToEnd(const Arguments& arguments) {
  EndToEnd load(arguments);
  ClientHandle consumer(arguments, rdkafka::kConsumer, nullptr,
                        {{"group.id", "unused"}, {"enable.auto.commit", "false"}});
  assignAll(consumer, arguments);
  std::thread reader([&] {
    while (!load.isAllRead()) {
      Message* message = consumer.library().consumerPoll(consumer.get(), 100);
      if (message == nullptr) continue;
      if (message->error == 0) load.read(message->key, message->keyLength);
      consumer.library().destroyMessage(message);
    }
  });
  ClientHandle producer(arguments, rdkafka::kProducer, onDelivered);
  auto* topic = producer.library().newTopic(producer.get(), arguments.text("topic").c_str(), nullptr);
  std::int64_t sent = 0;
  load.sendAll(
      [&](std::string_view key, const std::string& value) {
        send(producer, topic, rdkafka::kAnyPartition, value, nullptr, key);
        ++sent;
        producer.library().poll(producer.get(), 0);
      },
      [&] { finish(producer, sent); });
  reader.join();
  consumer.library().closeConsumer(consumer.get());
  producer.library().destroyTopic(topic);
  load.print();
}

/// Calls onMessage for each record, until all partitions have reported their end.
template <class OnMessage>
void readToEnd(const Arguments& arguments, OnMessage onMessage) {
  ClientHandle handle(arguments, rdkafka::kConsumer, nullptr,
                      {{"group.id", "unused"}, {"enable.auto.commit", "false"}, {"enable.partition.eof", "true"}});
  assignAll(handle, arguments);
  auto& library = handle.library();
  auto* queue = library.consumerQueue(handle.get());
  std::vector<Message*> messages(1024);
  for (std::int64_t open = arguments.number("partitions"); open > 0;) {
    const auto count = library.consumeBatch(queue, 100, messages.data(), messages.size());
    if (count < 0) handle.fail(library.lastError());
    for (Message* message : std::span(messages.data(), static_cast<std::size_t>(count))) {
      if (message->error == rdkafka::kPartitionEof)
        --open;
      else if (message->error != 0)
        handle.fail(message->error);
      else
        onMessage(*message);
      library.destroyMessage(message);
    }
  }
  library.destroyQueue(queue);
  library.closeConsumer(handle.get());
}

void loadTable(const Arguments& arguments) {
  printCpuPerRecord(arguments, [&] {
    std::unordered_map<std::string, std::string> table;
    readToEnd(arguments, [&](const Message& message) {
      std::string key(static_cast<const char*>(message.key), message.keyLength);
      if (message.payload == nullptr)
        table.erase(key);
      else
        table[std::move(key)].assign(static_cast<const char*>(message.payload), message.length);
    });
    return table.size();
  });
}

void readRange(const Arguments& arguments) {
  printCpuPerRecord(arguments, [&] {
    std::int64_t count = 0;
    readToEnd(arguments, [&](const Message& message) { count += message.length == 0 ? 0 : 1; });
    return count;
  });
}

void version(const Arguments& arguments) { std::puts(rdkafka::Library(arguments.text("library")).version()); }

const Modes kModes = {
    {"produce", produce},     {"consume", consume}, {"strings", strings},       {"latency", latency},
    {"end-to-end", endToEnd}, {"version", version}, {"commit-all", commitAll},  {"commit-record", commitRecord},
    {"table", loadTable},     {"range", readRange}, {"first-sends", firstSends}};

}  // namespace
}  // namespace klamm::bench

int main(int count, char** words) {
  return klamm::bench::runProgram("rdkafka_client", count, words, klamm::bench::kModes);
}
