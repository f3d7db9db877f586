// Stores a topic's records in PostgreSQL, a batch at a time, until SIGTERM:  postgres-sink SERVERS TOPIC DATABASE
//
// A record's key is a customer, and its value an amount in cents. DATABASE is a connection string, such as
// postgresql://localhost/shop. Create the table first, with orders.sql.

#include <klamm/parallel_consumer.h>

#include <atomic>
#include <chrono>
#include <csignal>
#include <cstdio>
#include <iostream>
#include <print>
#include <span>
#include <stdexcept>
#include <string>
#include <string_view>
#include <vector>

#include "orders_table.h"

namespace {

using Sink = klamm::ParallelConsumer<std::string_view, std::string_view>;

std::atomic<Sink*> running = nullptr;

void stopSink(int /*signal*/) {
  if (Sink* sink = running) sink->stop();
}

/// Any other exception makes Klamm retry the batch.
void store(std::span<const Sink::Record> records, klamm::Attempt& attempt, const std::string& database) {
  thread_local OrdersTable orders(database);
  Rows rows;
  for (const Sink::Record& record : records) rows.add(record.partition, record.offset, record.key, record.value);
  try {
    orders.insert(rows);
  } catch (const BadRow& error) {
    attempt.reject(error.what());  // Klamm halves the batch until it has found that row
  } catch (const DatabaseDown& error) {
    std::println(stderr, "waiting for the database: {}", error.what());
    attempt.postpone(std::chrono::seconds(2));  // however long the outage lasts, no row becomes a dead letter
  }
}

}  // namespace

int main(int argc, char** argv) try {
  const std::vector<std::string> words(argv, argv + argc);
  if (words.size() != 4) throw std::invalid_argument("usage: postgres-sink SERVERS TOPIC DATABASE");
  const klamm::Config config{{"bootstrap.servers", words[1]}, {"group.id", "sink"}, {"auto.offset.reset", "earliest"}};
  static Sink sink(config, {.concurrency = 4, .deadLetterTopic = words[2] + ".sink.dlq"});  // outlives a late signal
  running = &sink;
  std::signal(SIGTERM, stopSink);
  std::signal(SIGINT, stopSink);

  sink.runBatches({words[2]}, {.maxRecords = 1000},
                  [&](auto records, klamm::Attempt& attempt) { store(records, attempt, words[3]); });
} catch (const std::exception& error) {
  std::cerr << error.what() << '\n';
  return 1;
}
