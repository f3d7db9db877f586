// Runs the transaction commands of ../README.md with our clients.

#include <klamm/consumer.h>
#include <klamm/producer.h>

#include <iostream>
#include <iterator>
#include <optional>
#include <span>
#include <sstream>
#include <stdexcept>
#include <string>
#include <vector>

namespace {

using Consumer = klamm::Consumer<std::string, std::string>;

/// Threading: one thread.
class Peer {
 public:
  explicit Peer(std::string bootstrap) : bootstrap_(std::move(bootstrap)) {}

  /// Runs one command and returns the text that follows "ok".
  std::string run(const std::vector<std::string>& words) {
    const std::string& command = words.at(0);
    if (command == "read") return read(words.at(1), words.at(2));
    if (command == "init")
      producer_.emplace(configWith("transactional.id", words.at(1))).initTransactions();
    else if (command == "begin")
      producer_.value().beginTransaction();
    else if (command == "send" && words.size() > 2)
      send(words[1], std::span(words).subspan(2));
    else if (command == "offset")
      sendOffset(words.at(1), {words.at(2), 0}, std::stoll(words.at(3)));
    else if (command == "commit")
      producer_.value().commitTransaction();
    else if (command == "abort")
      producer_.value().abortTransaction();
    else
      throw std::invalid_argument("unknown command " + command);
    return {};
  }

 private:
  klamm::Config configWith(const std::string& key, const std::string& value) const {
    return klamm::Config{{"bootstrap.servers", bootstrap_}, {key, value}};
  }

  void send(const std::string& topic, std::span<const std::string> values) {
    for (const std::string& value : values) producer_.value().send({.topic = topic, .value = value}).get();
  }

  void sendOffset(const std::string& group, const klamm::TopicPartition& partition, std::int64_t offset) {
    Consumer consumer(configWith("group.id", group));
    klamm::OffsetMap offsets;
    offsets[partition].offset = offset;
    producer_.value().sendOffsetsToTransaction(offsets, consumer.groupMetadata());
  }

  std::string read(const std::string& topic, const std::string& last) const {
    Consumer consumer(configWith("isolation.level", "read_committed"));
    const klamm::TopicPartitions partitions{{topic, 0}};
    consumer.assign(partitions);
    consumer.seekToBeginning(partitions);
    std::string values;
    while (!values.ends_with(last)) {
      for (const auto& record : consumer.poll(std::chrono::seconds(1))) values.append(" ").append(record.value.value());
    }
    return values;
  }

  std::string bootstrap_;
  std::optional<klamm::Producer<std::string, std::string>> producer_;
};

}  // namespace

int main(int argc, char** argv) {
  if (argc != 2) {
    std::cerr << "usage: klamm-transaction-peer BOOTSTRAP   (commands on stdin)\n";
    return 2;
  }
  Peer peer(argv[1]);
  for (std::string line; std::getline(std::cin, line);) {
    std::istringstream words(line);
    try {
      const std::string result =
          peer.run({std::istream_iterator<std::string>(words), std::istream_iterator<std::string>()});
      std::cout << "ok" << result << std::endl;
    } catch (const std::exception& error) {
      std::cout << "error " << error.what() << std::endl;
    }
  }
  return 0;
}
