// For a Klamm without RE2 and libdeflate: gzip works, and a pattern that the client must match is refused.

#include <klamm/consumer.h>
#include <klamm/producer.h>

#include <chrono>
#include <iostream>
#include <string>

int main(int count, char** words) {
  using namespace std::chrono_literals;
  if (count != 2) return 9;
  const std::string text(2'000'000, 'x');  // the broker refuses that much unless it is compressed
  klamm::Producer<std::string, std::string> producer(
      {{"bootstrap.servers", words[1]}, {"compression.type", "gzip"}, {"max.request.size", 3'000'000}});
  producer.send({.topic = "gzip", .value = text}).get();

  const klamm::Config config{{"bootstrap.servers", words[1]}, {"group.id", "g"}, {"auto.offset.reset", "earliest"}};
  klamm::Consumer<std::string, std::string> consumer(config);
  try {
    consumer.subscribePattern("g.*");
    return 1;
  } catch (const klamm::KafkaException& error) {
    std::cout << error.what() << '\n';
    if (std::string(error.what()).find("built without RE2") == std::string::npos) return 2;
  }
  consumer.assign({{"gzip", 0}});
  for (const auto& record : consumer.poll(30s)) {
    if (record.value == text) return 0;
  }
  return 3;
}
