// A TCP server on one thread. It stores each line in a topic, and replies with the offset:
//
//     asio-server SERVERS TOPIC PORT
//
// A connection waits for its reply before it reads on, so a slow cluster slows the clients instead of filling memory.

#include <klamm/asio.h>

#include <asio.hpp>
#include <csignal>
#include <cstdio>
#include <sstream>
#include <string>
#include <string_view>

namespace {

using asio::use_awaitable;
using asio::ip::tcp;
using Producer = klamm::Producer<std::string_view, std::string_view>;

constexpr std::size_t kMaxLine = 65536;

asio::awaitable<void> serve(tcp::socket socket, Producer& producer, std::string_view topic) {
  std::string input;
  for (;;) {  // until a read or write throws
    const auto size =
        co_await asio::async_read_until(socket, asio::dynamic_buffer(input, kMaxLine), '\n', use_awaitable);
    const Producer::Record record{.topic = topic, .value = std::string_view(input).substr(0, size - 1)};
    std::string reply;
    try {
      const klamm::RecordMetadata sent = co_await klamm::asyncSend(producer, record, use_awaitable);
      reply = "stored at offset " + std::to_string(sent.offset) + "\n";
    } catch (const klamm::KafkaException& error) {
      reply = std::string("failed: ") + error.what() + "\n";
    }
    input.erase(0, size);
    co_await asio::async_write(socket, asio::buffer(reply), use_awaitable);
  }
}

asio::awaitable<void> acceptClients(tcp::acceptor& acceptor, Producer& producer, std::string_view topic) {
  for (;;) {
    asio::error_code error;
    tcp::socket socket = co_await acceptor.async_accept(asio::redirect_error(use_awaitable, error));
    if (error) {  // e.g. too many open files
      asio::steady_timer pause(acceptor.get_executor(), std::chrono::milliseconds(100));
      co_await pause.async_wait(use_awaitable);
      continue;
    }
    asio::co_spawn(acceptor.get_executor(), serve(std::move(socket), producer, topic), asio::detached);
  }
}

}  // namespace

int main(int argc, char** argv) try {
  asio::ip::port_type port = 0;
  if (argc != 4 || !(std::istringstream(argv[3]) >> port)) {
    std::fprintf(stderr, "usage: asio-server SERVERS TOPIC PORT\n");
    return 2;
  }
  asio::io_context context;
  Producer producer({{"bootstrap.servers", argv[1]}});
  tcp::acceptor acceptor(context, {asio::ip::address_v4::loopback(), port});
  auto stop = asio::bind_executor(context, [&](const std::exception_ptr& error) {
    if (error) std::rethrow_exception(error);
    context.stop();
  });
  asio::co_spawn(context, acceptClients(acceptor, producer, argv[2]), stop);
  asio::signal_set signals(context, SIGINT, SIGTERM);
  signals.async_wait(
      [&](const asio::error_code&, int) { klamm::asyncClose(producer, std::chrono::seconds(10), stop); });
  std::printf("listening on port %d\n", acceptor.local_endpoint().port());
  std::fflush(stdout);
  context.run();
  return 0;
} catch (const std::exception& error) {
  std::fprintf(stderr, "asio-server: %s\n", error.what());
  return 1;
}
