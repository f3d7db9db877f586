// The benchmark's Klamm client. Produces with a callback per record, consumes with the ordinary poll, and measures
// latency on an open-loop schedule.

#include <klamm/consumer.h>
#include <klamm/producer.h>
#include <klamm/share_consumer.h>
#include <klamm/table.h>

#include <atomic>
#include <exception>
#include <optional>
#include <thread>

#include "bench_client.h"
#include "end_to_end.h"
#include "throughput.h"

namespace klamm::bench {
namespace {

using TextProducer = Producer<std::string_view, std::string_view>;

Config configOf(const Arguments& arguments) {
  Config config;
  config.set("bootstrap.servers", arguments.text("bootstrap"));
  for (const auto& [key, value] : arguments.settings()) config.set(key, value);
  return config;
}

void requireSent(std::int64_t failed) {
  if (failed > 0) throw std::runtime_error(std::to_string(failed) + " records could not be sent");
}

void assignAll(Consumer<BytesView, BytesView>& consumer, const Arguments& arguments) {
  TopicPartitions partitions;
  for (std::int32_t n = 0; n < arguments.numberOr("partitions", 1); ++n)
    partitions.push_back({arguments.text("topic"), n});
  consumer.assign(partitions);
  consumer.seekToBeginning(partitions);
}

void produce(const Arguments& arguments) {
  ThroughputMeter throughput(arguments);
  TextProducer producer(configOf(arguments));
  const std::string& topic = arguments.text("topic");
  const auto onResult = [&throughput](const RecordMetadata&, const Error& error) {
    if (error) exitWithError(error.message());
    throughput.acknowledge();
  };
  const auto send = [&](std::string_view key, std::string_view value) {
    if (key.empty())
      producer.send({.topic = topic, .value = value}, onResult);
    else
      producer.send({.topic = topic, .key = key, .value = value}, onResult);
  };
  throughput.run([&] { throughput.sendAll(send, [] {}); });
}

void consume(const Arguments& arguments) {
  ThroughputMeter throughput(arguments);
  throughput.run([&] {
    Consumer<BytesView, BytesView> consumer(configOf(arguments));
    assignAll(consumer, arguments);
    for (;;) {
      std::int64_t records = 0, bytes = 0;
      for (const auto& record : consumer.poll(Millis(100))) {
        ++records;
        bytes += record.value ? std::ssize(*record.value) : 0;
      }
      throughput.read(records, bytes);
    }
  });
}

/// Reads keys and values into strings, as the only member of the group --group.
template <class Member>
void readStrings(const Arguments& arguments, Config config) {
  ThroughputMeter throughput(arguments);
  throughput.run([&] {
    config.set("group.id", arguments.text("group"));
    Member consumer(config);
    consumer.subscribe({arguments.text("topic")});
    for (;;) {
      std::int64_t records = 0, bytes = 0;
      for (const auto& record : consumer.poll(Millis(100))) {
        doNotOptimize(record.key.value());
        doNotOptimize(record.value.value());
        ++records;
        bytes += std::ssize(*record.value);
      }
      throughput.read(records, bytes);
    }
  });
}

void strings(const Arguments& arguments) {
  readStrings<Consumer<std::string, std::string>>(arguments, configOf(arguments).set("auto.offset.reset", "earliest"));
}

void share(const Arguments& arguments) {
  readStrings<ShareConsumer<std::string, std::string>>(arguments, configOf(arguments));
}

/// Calls commit(consumer, record) after each record.
template <class Commit>
void readAndCommit(const Arguments& arguments, Commit commit) {
  ThroughputMeter throughput(arguments);
  throughput.run([&] {
    Consumer<BytesView, BytesView> consumer(
        configOf(arguments).set("group.id", arguments.text("group")).set("enable.auto.commit", "false"));
    assignAll(consumer, arguments);
    for (;;) {
      for (const auto& record : consumer.poll(Millis(100))) {
        commit(consumer, record);
        throughput.read(1, std::ssize(record.value.value()));
      }
    }
  });
}

void commitAll(const Arguments& arguments) {
  readAndCommit(arguments, [](auto& consumer, const auto&) { consumer.commitSync(); });
}

void commitRecord(const Arguments& arguments) {
  readAndCommit(arguments, [](auto& consumer, const auto& record) {
    consumer.commitSync(OffsetMap{{{std::string(record.topic), record.partition}, {.offset = record.offset + 1}}});
  });
}

void latency(const Arguments& arguments) {
  Payload payload(arguments.text("payload"));
  const std::int64_t count = arguments.number("count");
  const std::int64_t warmup = arguments.numberOr("warmup", 0);
  Latencies latencies(count);
  std::atomic<std::int64_t> failed = 0;
  TextProducer producer(configOf(arguments));
  const Schedule schedule(static_cast<double>(arguments.number("rate")));
  for (std::int64_t n = 0; n < count + warmup; ++n) {
    const auto due = schedule.await(n);
    const auto sent = Clock::now();
    producer.send({.topic = arguments.text("topic"), .value = payload.next()},
                  [&latencies, &failed, due, sent, counts = n >= warmup](const RecordMetadata&, const Error& error) {
                    if (error)
                      ++failed;
                    else if (counts)
                      latencies.add(due, sent);
                  });
  }
  producer.close();
  requireSent(failed);
  latencies.print();
}

void endToEnd(const Arguments& arguments) {
  EndToEnd load(arguments);
  Consumer<BytesView, BytesView> consumer(Config().set("bootstrap.servers", arguments.text("bootstrap")));
  assignAll(consumer, arguments);
  std::thread reader([&] {
    while (!load.isAllRead()) {
      for (const auto& record : consumer.poll(Millis(100))) load.read(record.key.value().data(), record.key->size());
    }
  });
  TextProducer producer(configOf(arguments));
  const std::string& topic = arguments.text("topic");
  const auto onResult = [](const RecordMetadata&, const Error& error) {
    if (error) exitWithError(error.message());
  };
  load.sendAll([&](std::string_view key,
                   std::string_view value) { producer.send({.topic = topic, .key = key, .value = value}, onResult); },
               [&] { producer.flush(); });
  producer.close();
  reader.join();
  consumer.close();
  load.print();
}

/// Writes the backlog for strings() and share(). The caller checks that the broker has all of it.
void fill(const Arguments& arguments) {
  TextProducer producer(configOf(arguments));
  const std::string& topic = arguments.text("topic");
  const std::string value(static_cast<std::size_t>(arguments.number("size")), 'v');
  std::optional<Payload> payload;
  if (arguments.has("payload")) payload.emplace(arguments.text("payload"));
  const std::int64_t count = arguments.number("count"), keys = arguments.number("keys");
  for (std::int64_t n = 0; n < count; ++n) {
    const std::string key = std::to_string(n % keys);
    producer.send({.topic = topic, .key = key, .value = payload ? payload->next() : value}, nullptr);
  }
}

/// The caller checks that the broker has all records.
void firstSends(const Arguments& arguments) {
  TextProducer producer(configOf(arguments));
  const auto send = [&](const std::string& topic) { producer.send({.topic = topic, .value = "x"}, nullptr); };
  timeFirstSends(arguments, send, [&] { producer.flush(); });
}

/// Each of --threads threads sends a record and waits for its future, again and again, for --millis.
void sendAndWait(const Arguments& arguments) {
  TextProducer producer(configOf(arguments));
  const std::string value(static_cast<std::size_t>(arguments.numberOr("size", 100)), 'v');
  const TextProducer::Record record{.topic = arguments.text("topic"), .value = value};
  static_cast<void>(producer.send(record).get());  // connects
  const Clock::time_point start = Clock::now();
  const Clock::time_point end = start + Millis(arguments.numberOr("millis", 3000));
  std::atomic<std::int64_t> sent = 0;
  std::vector<std::thread> threads(static_cast<std::size_t>(arguments.numberOr("threads", 1)));
  for (std::thread& thread : threads) {
    thread = std::thread([&] {
      while (Clock::now() < end) {
        static_cast<void>(producer.send(record).get());
        ++sent;
      }
    });
  }
  for (std::thread& thread : threads) thread.join();
  const double rate = static_cast<double>(sent) / std::chrono::duration<double>(Clock::now() - start).count();
  std::printf("{\"records_per_second\": %.0f, \"mean_ms\": %.3f}\n", rate,
              1000 * static_cast<double>(threads.size()) / rate);
}

void loadTable(const Arguments& arguments) {
  printCpuPerRecord(arguments, [&] {
    Table<std::string, std::string> table(configOf(arguments), arguments.text("topic"));
    table.waitUntilCaughtUp();
    return table.size();
  });
}

void readRange(const Arguments& arguments) {
  printCpuPerRecord(arguments, [&] {
    Consumer<BytesView, BytesView> consumer(configOf(arguments));
    std::int64_t count = 0;
    for (const auto& record : consumer.read(arguments.text("topic"), {.to = std::chrono::system_clock::now()}))
      count += record.value->empty() ? 0 : 1;
    return count;
  });
}

const Modes kModes = {{"produce", produce},
                      {"consume", consume},
                      {"strings", strings},
                      {"latency", latency},
                      {"end-to-end", endToEnd},
                      {"send-and-wait", sendAndWait},
                      {"fill", fill},
                      {"first-sends", firstSends},
                      {"share", share},
                      {"commit-all", commitAll},
                      {"commit-record", commitRecord},
                      {"table", loadTable},
                      {"range", readRange}};

}  // namespace
}  // namespace klamm::bench

int main(int count, char** words) {
  return klamm::bench::runProgram("klamm_client", count, words, klamm::bench::kModes);
}
