// A service with a liveness check at /live, a health check at /health, and metrics for Prometheus at /metrics:
//
//     health-check SERVERS TOPIC PORT MAX_POLL_SECONDS
//
// One thread copies TOPIC to TOPIC-copy, and hangs on a record with the value "hang". The main thread serves the pages.
// It can do so while the other thread is stuck, because any thread may call health() and metrics().

#include <arpa/inet.h>
#include <klamm/consumer.h>
#include <klamm/producer.h>
#include <klamm/prometheus.h>
#include <netinet/in.h>
#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <cerrno>
#include <chrono>
#include <csignal>
#include <cstdint>
#include <cstdio>
#include <future>
#include <string>
#include <string_view>
#include <system_error>
#include <thread>
#include <vector>

namespace {

using namespace std::chrono_literals;
using Consumer = klamm::Consumer<std::string_view, std::string_view>;
using Producer = klamm::Producer<std::string_view, std::string_view>;

std::atomic<bool> stopping = false;

void copyRecords(Consumer& consumer, Producer& producer, const std::string& to) {
  while (!stopping) {
    std::vector<klamm::SendFuture> sends;
    for (const auto& record : consumer.poll(200ms)) {
      while (record.value == "hang" && !stopping) std::this_thread::sleep_for(50ms);
      sends.push_back(producer.send({.topic = to, .key = record.key, .value = record.value}));
    }
    for (auto& sent : sends) sent.get();
    if (!sends.empty()) consumer.commitAsync();
  }
  consumer.commitSync(5s);  // the last commitAsync() may have failed, and is not retried
}

/// Checks only that the polling thread is alive. A restart would not help against lag or an unreachable cluster.
bool isAlive(const Consumer& consumer, int maxPollSeconds) {
  return std::ranges::none_of(consumer.metrics(), [&](const klamm::Metric& metric) {
    return metric.name == "last-poll-seconds-ago" && metric.value >= maxPollSeconds;
  });
}

std::string response(const std::string& status, const std::string& body) {
  return "HTTP/1.0 " + status +
         "\r\nContent-Type: text/plain; version=0.0.4\r\nContent-Length: " + std::to_string(body.size()) + "\r\n\r\n" +
         body;
}

std::string unavailable(const std::string& why) { return response("503 Service Unavailable", why + "\n"); }

// The rest is a minimal HTTP server. A real service would add the three pages to the server that it already has.

int listenOn(std::uint16_t port) {
  sockaddr_in address = {};
  address.sin_family = AF_INET;
  address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
  address.sin_port = htons(port);
  auto* generic = reinterpret_cast<sockaddr*>(&address);
  socklen_t size = sizeof address;
  const int listener = socket(AF_INET, SOCK_STREAM, 0);
  const auto check = [](int result) {
    if (result < 0) throw std::system_error(errno, std::generic_category(), "cannot listen");
  };
  check(listener);
  const int yes = 1;
  check(setsockopt(listener, SOL_SOCKET, SO_REUSEADDR, &yes, sizeof yes));
  check(bind(listener, generic, size));
  check(listen(listener, 16));
  check(getsockname(listener, generic, &size));
  std::printf("listening on port %d\n", ntohs(address.sin_port));
  std::fflush(stdout);
  return listener;
}

/// Waits briefly for a request, and sends it the result of `respond(request)`.
void serveOne(int listener, const auto& respond) {
  pollfd waiting = {listener, POLLIN, 0};
  if (poll(&waiting, 1, 100) != 1) return;
  const int client = accept(listener, nullptr, nullptr);
  if (client < 0) return;
  const timeval timeout = {2, 0};
  for (const int option : {SO_RCVTIMEO, SO_SNDTIMEO}) setsockopt(client, SOL_SOCKET, option, &timeout, sizeof timeout);
  std::string request;
  char bytes[1024];
  while (request.size() < 8192 && request.find("\r\n\r\n") == std::string::npos) {
    const ssize_t count = read(client, bytes, sizeof bytes);
    if (count <= 0) break;
    request.append(bytes, static_cast<std::size_t>(count));
  }
  const std::string text = respond(request);
  if (write(client, text.data(), text.size()) < 0) std::perror("cannot send a response");
  close(client);
}

}  // namespace

int main(int argc, char** argv) try {
  if (argc != 5) {
    std::fprintf(stderr, "usage: health-check SERVERS TOPIC PORT MAX_POLL_SECONDS\n");
    return 2;
  }
  const std::string topic = argv[2];
  const int maxPollSeconds = std::stoi(argv[4]);
  Producer producer({{"bootstrap.servers", argv[1]}, {"client.id", "copier"}});
  Consumer consumer({{"bootstrap.servers", argv[1]},
                     {"client.id", "copier"},
                     {"group.id", "copier"},
                     {"auto.offset.reset", "earliest"},
                     {"enable.auto.commit", "false"}});
  consumer.subscribe({topic});
  std::signal(SIGPIPE, SIG_IGN);
  for (const int number : {SIGINT, SIGTERM}) std::signal(number, [](int) { stopping = true; });
  const int listener = listenOn(static_cast<std::uint16_t>(std::stoi(argv[3])));

  const auto respond = [&](std::string_view request) {
    if (request.starts_with("GET /metrics "))
      return response("200 OK", klamm::toPrometheus({consumer.metrics(), producer.metrics()}));
    const bool asksHealth = request.starts_with("GET /health ");
    if (!asksHealth && !request.starts_with("GET /live ")) return response("404 Not Found", "no such page\n");
    if (!isAlive(consumer, maxPollSeconds)) return unavailable("the consumer has stopped polling");
    if (!asksHealth) return response("200 OK", "alive\n");
    for (const klamm::Health& health : {consumer.health(), producer.health()}) {
      if (!health.isHealthy()) return unavailable(health.problem);
    }
    return response("200 OK", "healthy\n");
  };
  auto copier = std::async(std::launch::async, [&] { copyRecords(consumer, producer, topic + "-copy"); });
  while (copier.wait_for(0s) != std::future_status::ready) serveOne(listener, respond);
  copier.get();
  return 0;
} catch (const std::exception& error) {
  std::fprintf(stderr, "health-check: %s\n", error.what());
  return 1;
}
