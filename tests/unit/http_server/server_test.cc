#include "http_server/server.h"

#include <fcntl.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <poll.h>
#include <sys/socket.h>

#include <atomic>
#include <future>
#include <stdexcept>
#include <string>
#include <string_view>
#include <vector>

#include "base/format.h"
#include "http_server/host.h"
#include "support/net/socket.h"

namespace klamm::broker::http {
namespace {

using test::Socket;
using testing::EndsWith;
using testing::HasSubstr;
using testing::StartsWith;

TEST(HttpHost, AllowsOnlyLoopbackAndConfiguredNames) {
  const ServerOptions local{.allowedHosts = {"Kafka"}};
  for (const char* host : {"localhost", "LOCALHOST:80", "127.0.0.1:1", "127.8.8.8", "[::1]", "[::1]:80", "kafka:9404"})
    EXPECT_TRUE(isAllowedHost(host, local)) << host;
  for (const char* host : {"", ":80", "[", "evil.test", "localhost.evil.test", "127.0.0.1.evil.test", "kafka.evil.test",
                           "localhost:80@evil.test", "[::1].evil.test", "[::1]:x"}) {
    EXPECT_FALSE(isAllowedHost(host, local)) << host;
    EXPECT_FALSE(isAllowedHost(host, {.host = "0.0.0.0"})) << host;
  }
  for (const char* host : {"10.0.0.1:80", "0.0.0.0", "[fe80::1]:80"}) {
    EXPECT_FALSE(isAllowedHost(host, local)) << host;
    EXPECT_FALSE(isAllowedHost(host, {.host = "::1"})) << host;
    EXPECT_TRUE(isAllowedHost(host, {.host = "::"})) << host;
  }
}

class HttpServer : public testing::Test {
 protected:
  static constexpr std::size_t kLarge = 12 * 1024 * 1024;  // more than the sockets' buffers take

  /// With the default timeout, a test fails if it has to wait for one.
  void start(Millis timeout = std::chrono::hours(1)) {
    ServerOptions options{.threads = 1, .maxBodyBytes = 10, .headers = {{"X-Always", "1"}}, .timeout = timeout};
    server_ = Server::open(options, [this](Request request) -> Response {
                ++handled_;
                if (request.path == "/throw") throw std::runtime_error("secret");
                if (request.path == "/large") return {200, std::string(kLarge, 'x')};
                if (request.path == "/wait") {
                  entered_.set_value();
                  released_.get_future().wait();
                }
                return {200, formatted("{} {} {}|{}|{}", request.method, request.path, request.query["q"],
                                       request.headers["x-token"], request.body)};
              }).value();
    port_ = static_cast<std::uint16_t>(std::stoi(server_->url().substr(server_->url().rfind(':') + 1)));
  }
  void SetUp() override { start(); }

  static std::string head(const std::string& line, const std::string& headers = "") {
    return line + " HTTP/1.1\r\nHost: localhost\r\n" + headers + "\r\n";
  }
  Socket send(const std::string& bytes) const {
    Socket socket = Socket::connect(port_);
    socket.send(bytes);
    return socket;
  }
  static std::string readAll(const Socket& socket) {
    std::string all;
    while (true) {
      const std::string part = socket.read().value_or("");
      if (part.empty()) return all;
      all += part;
    }
  }
  std::string exchange(const std::string& bytes) const { return readAll(send(bytes)); }

  std::atomic<int> handled_ = 0;
  std::promise<void> entered_, released_;
  std::unique_ptr<Server> server_;
  std::uint16_t port_ = 0;
};

TEST_F(HttpServer, PassesRequestsToTheHandler) {
  EXPECT_THAT(exchange(head("GET /a%20b?q=%26+x", "X-TOKEN: t\r\n")), EndsWith("\r\n\r\nGET /a b & x|t|"));
  EXPECT_THAT(exchange(head("POST /a", "Content-Length: 10\r\n") + "0123456789"), EndsWith("POST /a ||0123456789"));
  EXPECT_THAT(exchange(head("POST /", "Transfer-Encoding: chunked\r\n") + "2\r\nab\r\n0\r\n\r\n"), EndsWith("||ab"));
  EXPECT_THAT(exchange(head("POST /")), EndsWith("POST / ||"));
  EXPECT_THAT(exchange(head("HEAD /")), AllOf(HasSubstr("Content-Length: 8\r\n"), EndsWith("\r\n\r\n")));
  EXPECT_THAT(exchange(head("GET /throw")), AllOf(StartsWith("HTTP/1.1 500"), Not(HasSubstr("secret"))));
  const std::string path = "/" + std::string(8000, 'a');
  EXPECT_THAT(exchange(head("POST " + path, "Content-Length: 1\r\n") + "b"), EndsWith(path + " ||b"));
}

TEST_F(HttpServer, RefusesHostileRequestsWithoutWaitingForTheirEnd) {
  const std::string endless(200'000, '1');
  std::string manyHeaders = "GET / HTTP/1.1\r\n";
  for (int i = 0; i < 10'000; ++i) manyHeaders += "a: b\r\n";
  const std::string chunked = head("POST /", "Transfer-Encoding: chunked\r\n");
  const std::pair<int, std::string> cases[] = {
      {400, "GET / HTTP/1.0\r\n\r\n"},
      {400, head("GET /", "Host: evil.test\r\n")},
      {403, "GET / HTTP/1.1\r\nHost: evil.test\r\n\r\n"},
      {403, "POST / HTTP/1.1\r\nHost: evil.test\r\nContent-Length: 5\r\n\r\n"},
      {405, head("PUT /", "Content-Length: 5\r\n")},
      {414, head("GET /" + std::string(9000, 'a'))},
      {431, "GET /" + endless},
      {431, manyHeaders},
      {413, head("POST /", "Content-Length: 99999999999\r\n") + endless},
      {413, chunked + "6\r\nabcdef\r\n5\r\nabcde\r\n"},
      {400, chunked + endless},
      {415, head("POST /", "Content-Encoding: gzip\r\nContent-Length: 5\r\n")},
      {415, head("POST /", "content-encoding: br\r\nContent-Length: 5\r\n")},
      {415, head("POST /", "Content-Type: multipart/form-data; boundary=b\r\nContent-Length: 5\r\n")},
      {431, head("GET /", "a: " + std::string(9000, 'a') + "\r\n")},
      {431, head("GET /" + std::string(8000, 'a'), "Cookie: " + std::string(25'000, 'c') + "\r\n")},
      {400, head("POST /", "Content-Length: 1\r\nTransfer-Encoding: chunked\r\n")},
      {400, head("POST /", "Transfer-Encoding: chunked\r\nContent-Length: 1\r\n")},
      {400, head("POST /", "Content-Length: 1\r\nContent-Length: 2\r\n")},
      {400, head("POST /", "Content-Length: -1\r\n")},
      {400, head("POST /", "Content-Length: 18446744073709551617\r\n")},
      {400, head("POST /", "Content-Length : 1\r\n")},
      {400, head("POST /", "Transfer-Encoding: gzip\r\n")},
      {400, head("POST /", "Transfer-Encoding: gzip, chunked\r\n")},
      {400, chunked + "10000000000000001\r\na\r\n0\r\n\r\n"},
      {400, chunked + "1\r\nabc\r\n0\r\n\r\n"},
      {400, chunked + "0\r\na: " + endless},
      {413, head("POST /", "Expect: 100-continue\r\nContent-Length: 11\r\n")},
      {400, "\xff\r\n\r\n"}};
  for (const auto& [status, request] : cases) {
    EXPECT_THAT(exchange(request), AllOf(StartsWith(formatted("HTTP/1.1 {}", status)), HasSubstr("X-Always: 1")))
        << request.substr(0, 100);
  }
  EXPECT_EQ(handled_, 0);
}

TEST_F(HttpServer, ReadsARequestThatArrivesByteByByte) {
  const Socket socket = send(head("POST /", "Expect: 100-continue\r\nTransfer-Encoding: chunked\r\n"));
  EXPECT_EQ(socket.read(), "HTTP/1.1 100 Continue\r\n\r\n");
  for (const char byte : std::string_view("0\r\nX-Token: trailer\r\n\r\n")) {
    EXPECT_TRUE(socket.isSilentFor(Millis(2)));
    socket.send(std::string(1, byte));
  }
  EXPECT_THAT(readAll(socket), EndsWith("POST / ||"));
}

TEST_F(HttpServer, HandlesOneRequestPerConnection) {
  const std::string second = head("GET /second");
  EXPECT_THAT(exchange(head("GET /") + second), AllOf(HasSubstr("Connection: close\r\n"), EndsWith("GET / ||")));
  EXPECT_THAT(exchange(head("GET /", formatted("Content-Length: {}\r\n", second.size())) + second),
              EndsWith("GET / ||"));
  EXPECT_EQ(handled_, 2);
}

TEST_F(HttpServer, AnswersItsOwnClient) {
  const std::chrono::seconds timeout(30);
  EXPECT_EQ(post("localhost", port_, "/", "text", timeout).value().body, "POST / ||text");
  EXPECT_EQ(post("localhost", port_, "/", std::string(kLarge, 'x'), timeout).value().status, 413);
  const test::ReservedPort refusing;
  EXPECT_FALSE(post("localhost", refusing.number(), "/", "", timeout));
}

TEST_F(HttpServer, IgnoresRangesEncodingsAndCookies) {
  const std::string plain = exchange(head("GET /"));
  EXPECT_EQ(exchange(head("GET /", "rANGE: bytes=0-,0-,0-\r\n")), plain);
  EXPECT_EQ(exchange(head("GET /", "Accept-Encoding: br, gzip\r\n")), plain);
  EXPECT_EQ(exchange(head("GET /", "Cookie: " + std::string(20'000, 'c') + "\r\n")), plain);
}

TEST_F(HttpServer, StalledClientsBlockNeitherRequestsNorShutdown) {
  const std::string beginnings[] = {"", "GET / HT", head("POST /", "Content-Length: 5\r\n")};
  const Socket unread = send(head("GET /large"));
  ASSERT_TRUE(unread.waitFor(POLLIN, Socket::kDefaultTimeout));
  std::vector<Socket> stalled;
  for (int i = 0; i < 100; ++i) stalled.push_back(send(beginnings[i % 3]));
  EXPECT_THAT(exchange(head("GET /")), StartsWith("HTTP/1.1 200"));
  EXPECT_EQ(readAll(stalled.front()), "");  // evicted
  server_.reset();
  EXPECT_EQ(readAll(stalled.back()), "");
}

TEST_F(HttpServer, DropsTheOldestOfTooManyUnreadResponses) {
  std::vector<Socket> unread;
  for (int i = 0; i < 4; ++i)
    ASSERT_TRUE(unread.emplace_back(send(head("GET /large"))).waitFor(POLLIN, Socket::kDefaultTimeout));
  EXPECT_LT(readAll(unread[0]).size(), kLarge);
  EXPECT_GT(readAll(unread[1]).size(), kLarge);
}

TEST_F(HttpServer, EndsARequestThatKeepsTrickling) {
  start(Millis(200));
  const Socket socket = send("GET /");
  int sent = 1;
  while (sent < 3000 && socket.isSilentFor(Millis(10))) {
    socket.send("a");
    ++sent;
  }
  EXPECT_LT(sent, 3000);
}

TEST_F(HttpServer, LimitsHandlersAndLetsThemRespondAtShutdown) {
  const Socket first = send(head("GET /wait"));
  entered_.get_future().wait();
  const Socket second = send(head("GET /"));
  EXPECT_TRUE(second.isSilentFor(Millis(100)));
  const auto stopping = std::async(std::launch::async, [this] { server_.reset(); });
  EXPECT_THAT(readAll(second), Not(StartsWith("HTTP/1.1 200")));
  released_.set_value();
  EXPECT_THAT(readAll(first), EndsWith("GET /wait ||"));
}

TEST_F(HttpServer, KeepsItsSocketsFromChildProcessesAndOtherServers) {
  const Socket idle = send("");
  (void)exchange(head("GET /"));  // so the idle one has been accepted
  int sockets = 0;
  for (int descriptor = 3; descriptor < 1024; ++descriptor) {
    sockaddr address = {};
    socklen_t size = sizeof(address);
    if (::getsockname(descriptor, &address, &size) != 0 || address.sa_family != AF_INET) continue;
    EXPECT_NE(::fcntl(descriptor, F_GETFD), 0);
    ++sockets;
  }
  EXPECT_GE(sockets, 3);
  EXPECT_EQ(Server::open({.purpose = "tests", .port = port_}, {}).error().context(),
            formatted("cannot listen for tests on 127.0.0.1:{}: Address already in use", port_));
}

}  // namespace
}  // namespace klamm::broker::http
