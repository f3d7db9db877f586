// Handles 64 records at once, in order per key, and stops after COUNT:  worker-pool SERVERS TOPIC COUNT

#include <klamm/parallel_consumer.h>

#include <atomic>
#include <chrono>
#include <iostream>
#include <stdexcept>
#include <string>
#include <thread>

int main(int argc, char** argv) try {
  if (argc != 4) throw std::invalid_argument("usage: worker-pool SERVERS TOPIC COUNT");
  const klamm::Config config{{"bootstrap.servers", argv[1]}, {"group.id", "pool"}, {"auto.offset.reset", "earliest"}};
  klamm::ParallelConsumer<std::string, std::string> pool(config, {.concurrency = 64});
  std::atomic<long> done = 0;
  pool.run({argv[2]}, [&, wanted = std::stol(argv[3])](const auto&) {
    std::this_thread::sleep_for(std::chrono::milliseconds(10));  // your work
    const long count = ++done;
    if (count == wanted) pool.stop();
  });
  std::cout << done << " records done\n";
} catch (const std::exception& error) {
  std::cerr << error.what() << '\n';
  return 1;
}
