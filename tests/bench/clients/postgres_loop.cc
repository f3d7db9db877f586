// The peer of examples/postgres-sink: a hand-written batch loop on librdkafka, with the same inserts. It handles no
// failure, and runs until SIGTERM.
//
//     bench-postgres-loop SERVERS TOPIC DATABASE LIBRDKAFKA [KEY=VALUE...]

#include <array>
#include <csignal>
#include <iostream>
#include <span>
#include <stdexcept>
#include <string>
#include <vector>

#include "orders_table.h"
#include "rdkafka.h"

namespace {

namespace rdkafka = klamm::bench::rdkafka;

volatile std::sig_atomic_t isStopping = 0;

rdkafka::Client* subscribe(const rdkafka::Library& library, const std::string& topic,
                           const std::vector<std::string>& settings) {
  std::array<char, 512> error{};
  rdkafka::Configuration* config = library.newConfiguration();
  for (const std::string& setting : settings) {
    const std::size_t equals = setting.find('=');
    const std::string name = setting.substr(0, equals);
    if (library.set(config, name.c_str(), setting.substr(equals + 1).c_str(), error.data(), error.size()) != 0)
      throw std::runtime_error(error.data());
  }
  rdkafka::Client* client = library.newClient(rdkafka::kConsumer, config, error.data(), error.size());
  if (client == nullptr) throw std::runtime_error(error.data());
  library.pollSetConsumer(client);
  rdkafka::PartitionList* topics = library.newPartitions(1);
  library.addPartition(topics, topic.c_str(), rdkafka::kAnyPartition);
  library.subscribe(client, topics);
  library.destroyPartitions(topics);
  return client;
}

}  // namespace

int main(int argc, char** argv) try {
  const std::vector<std::string> words(argv, argv + argc);
  const rdkafka::Library library(words.at(4));
  std::vector<std::string> settings{"bootstrap.servers=" + words[1], "group.id=sink", "auto.offset.reset=earliest",
                                    "enable.auto.commit=false"};
  settings.append_range(std::span(words).subspan(5));
  rdkafka::Client* client = subscribe(library, words[2], settings);
  rdkafka::Queue* queue = library.consumerQueue(client);
  std::signal(SIGTERM, [](int) { isStopping = 1; });

  OrdersTable orders(words[3]);
  std::array<rdkafka::Message*, 1000> messages{};
  while (isStopping == 0) {
    const std::ptrdiff_t count = library.consumeBatch(queue, 100, messages.data(), messages.size());
    if (count <= 0) continue;
    Rows rows;
    for (rdkafka::Message* message : std::span(messages).first(static_cast<std::size_t>(count))) {
      if (message->error != 0) throw std::runtime_error(library.errorText(message->error));
      rows.add(message->partition, message->offset,
               std::string_view(static_cast<const char*>(message->key), message->keyLength),
               std::string_view(static_cast<const char*>(message->payload), message->length));
      library.destroyMessage(message);
    }
    orders.insert(rows);
    library.commit(client, nullptr, /*isAsync=*/1);
  }
  library.closeConsumer(client);
} catch (const std::exception& error) {
  std::cerr << error.what() << '\n';
  return 1;
}
