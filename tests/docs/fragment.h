#pragma once
// The names available to a code fragment in the docs. docs/guide/README.md lists them for readers.

#include <klamm/admin.h>
#include <klamm/broker/embedded.h>
#include <klamm/consumer.h>
#include <klamm/parallel_consumer.h>
#include <klamm/producer.h>
#include <klamm/prometheus.h>
#include <klamm/share_consumer.h>
#include <klamm/table.h>
#include <klamm/transform.h>

#include <atomic>
#include <chrono>
#include <cstdio>
#include <cstdlib>
#include <exception>
#include <future>
#include <iostream>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <thread>
#include <vector>

#include "docs/servers.h"

using namespace std::chrono_literals;

namespace docs {

/// Imitates a service's running flag: true for the first few checks. Threading: one thread.
class RunningFlag {
 public:
  explicit operator bool() { return left_-- > 0; }

 private:
  int left_ = 5;
};

/// Stands for the application's work.
struct Handle {
  template <class... Things>
  void operator()(const Things&...) const {}
};

inline void fillOrders() {
  klamm::Producer<std::string, std::string> producer({{"bootstrap.servers", servers()}});
  for (int i = 0; i < 10; ++i)
    producer.send({.topic = "orders", .key = "k" + std::to_string(i), .value = "v" + std::to_string(i)}, nullptr);
  producer.close();
}

/// Runs a block and returns its exit code. Any exception is a failure.
inline int run(void (*block)()) {
  try {
    block();
    return 0;
  } catch (const std::exception& error) {
    std::cerr << "the block threw: " << error.what() << "\n";
    return 1;
  }
}

}  // namespace docs

#define DOCS_COMMON                                                              \
  [[maybe_unused]] klamm::Config config{{"bootstrap.servers", docs::servers()}}; \
  [[maybe_unused]] docs::RunningFlag running;                                    \
  [[maybe_unused]] const docs::Handle handle;
#define DOCS_PRODUCER klamm::Producer<std::string, std::string> producer(config);
#define DOCS_CONSUMER                                                  \
  docs::fillOrders();                                                  \
  config.set("group.id", "docs").set("auto.offset.reset", "earliest"); \
  klamm::Consumer<std::string, std::string> consumer(config);          \
  consumer.subscribe({"orders"});
#define DOCS_ADMIN klamm::Admin admin(config);
