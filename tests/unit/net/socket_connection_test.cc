#include "net/socket_connection.h"

#include <arpa/inet.h>
#include <dlfcn.h>
#include <fcntl.h>
#include <gtest/gtest.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <unistd.h>

#include <cerrno>
#include <cstdlib>
#include <new>
#include <thread>

#include "loopback.h"
#include "net/address.h"
#include "support/fixtures/state_chart.h"
#include "support/net/socket.h"

#if defined(__linux__) && !defined(__SANITIZE_THREAD__)  // ThreadSanitizer has its own epoll_ctl
#define KLAMM_OVERRIDES_EPOLL
#include <sys/epoll.h>

namespace {
std::atomic<int> unwatched = 0;  ///< number of EPOLL_CTL_ADD calls to fail
}
/// Overrides libc's epoll_ctl to inject failures.
extern "C" int epoll_ctl(int epoll, int what, int descriptor, epoll_event* event) noexcept {
  static const auto system = reinterpret_cast<decltype(&epoll_ctl)>(::dlsym(RTLD_NEXT, "epoll_ctl"));
  if (what == EPOLL_CTL_ADD && unwatched > 0) {
    --unwatched;
    errno = ENOSPC;
    return -1;
  }
  return system(epoll, what, descriptor, event);
}
#endif

namespace klamm::net {
namespace {

using klamm::test::Socket;

Socket connectRaw(const Endpoint& to) { return Socket::connect(to.port, to.host); }

/// Reads until the other side closes.
std::string readToEnd(const Socket& socket) {
  std::string all;
  for (;;) {
    const std::string part = socket.read().value_or("");
    if (part.empty()) break;
    all += part;
  }
  return all;
}

std::string wire(std::string_view body) { return std::string(framed(body).text()); }

TEST(Connection, ExposesStartOfLargeFrameBeforeItIsComplete) {
  Loopback net;
  auto server = std::make_shared<Recorder>();
  const Endpoint at = net.listen([&] { return server; });
  const Socket peer = connectRaw(at);
  const std::string bytes = wire(std::string(3'000'000, 'x'));
  EXPECT_TRUE(peer.send(wire("small")));
  EXPECT_TRUE(peer.send(std::string_view(bytes).substr(0, 500'000)));
  while (server->fronts().empty()) std::this_thread::yield();
  EXPECT_EQ(server->frames(), std::vector<std::string>{"small"});
  EXPECT_TRUE(peer.send(std::string_view(bytes).substr(500'000)));
  ASSERT_TRUE(server->waitFrames(2));
  std::size_t before = 0;
  for (const auto& [size, first] : server->fronts()) {
    EXPECT_GE(size, before);
    EXPECT_LT(size, 3'000'000U);
    EXPECT_EQ(first, 'x');
    before = size;
  }
}

TEST(Connection, CarriesFramesBothWays) {
  Loopback net;
  auto server = std::make_shared<Recorder>();
  server->echo = true;
  auto client = std::make_shared<Recorder>();
  const auto connection = net.connect(net.listen([&] { return server; }), client);
  ASSERT_TRUE(connection->send(BufferChain(framed("before it is open"))));
  ASSERT_TRUE(client->waitOpen());
  ASSERT_TRUE(connection->send(BufferChain(framed("after"))));
  ASSERT_TRUE(client->waitFrames(2));
  EXPECT_EQ(client->frames(), (std::vector<std::string>{"before it is open", "after"}));
  EXPECT_EQ(connection->remote().host, "127.0.0.1");
  connection->close(Error(ErrorCode::Closed, "done"));
  EXPECT_EQ(client->waitClosed().message(), "done (CLOSED)");
  EXPECT_EQ(server->waitClosed().context(), "the peer closed the connection");
  EXPECT_FALSE(connection->send(BufferChain(framed("late"))));
}

TEST(Connection, DetectsPeerCloseWhileReadingIsPaused) {
  Loopback net;
  auto server = std::make_shared<Recorder>();
  server->pauseAfterEach = true;
  const Endpoint at = net.listen([&] { return server; });
  const Socket peer = connectRaw(at);
  EXPECT_TRUE(peer.send(wire("first")));
  ASSERT_TRUE(server->waitFrames(1));
  EXPECT_TRUE(peer.send(wire("second, which is not read")));
  EXPECT_FALSE(net.run([&] { return net.accepted.front()->hasPeerEnded(); }));
  peer.halfClose();
  while (!net.run([&] { return net.accepted.front()->hasPeerEnded(); })) std::this_thread::yield();
  EXPECT_EQ(server->frames().size(), 1U) << "detecting the close should not read any frames";
}

TEST(Connection, HandlerThatPausesOnPeerCloseCanStillSend) {
  struct PausingRecorder final : Recorder {
    void onPeerEnded(Connection& connection) override {
      ++ends;
      if (ends == 1) connection.pauseReading();
      onFrame(connection, Buffer::copyOf("end"));
    }
    int ends = 0;
  };
  Loopback net;
  auto server = std::make_shared<PausingRecorder>();
  const Socket peer = connectRaw(net.listen([&] { return server; }));
  peer.halfClose();
  ASSERT_TRUE(server->waitFrames(1));
  EXPECT_TRUE(net.run([&] {
    net.accepted.front()->resumeReading();
    return net.accepted.front()->send(BufferChain(framed("late"))).has_value();
  }));
  EXPECT_EQ(server->waitClosed().context(), "the peer closed the connection");
}

TEST(Connection, CarriesFramesOverIpv6) {
  Loopback net;
  auto server = std::make_shared<Recorder>();
  server->echo = true;
  auto client = std::make_shared<Recorder>();
  const Endpoint at = net.listen([&] { return server; }, {}, "::1");
  EXPECT_EQ(at.toString().substr(0, 6), "[::1]:");
  const auto connection = net.connect(at, client);
  ASSERT_TRUE(connection->send(BufferChain(framed("six"))));
  ASSERT_TRUE(client->waitFrames(1));
}

TEST(Connection, ReportsWhyConnectFailed) {
  Loopback net;
  auto client = std::make_shared<Recorder>();
  const Endpoint at = net.listen([] { return std::make_shared<Recorder>(); });
  const auto refused = net.connect({"127.0.0.1", 1}, client);
  const Error reason = client->waitClosed();
  EXPECT_EQ(reason.code(), ErrorCode::NetworkException);
  EXPECT_EQ(reason.context(), "connecting to 127.0.0.1:1: Connection refused");
  EXPECT_FALSE(client->opened());
}

TEST(Connection, TriesEveryResolvedAddress) {
  Endpoint at;
  Loopback net([](const std::string& host, std::uint16_t port) -> Result<std::vector<SocketAddress>> {
    EXPECT_EQ(host, "several.example");
    return std::vector{numericAddress("127.0.0.1", 1).front(), numericAddress("::1", 1).front(),
                       numericAddress("127.0.0.1", port).front()};
  });
  at = net.listen([] { return std::make_shared<Recorder>(); });
  auto client = std::make_shared<Recorder>();
  const auto connection = net.connect({"several.example", at.port}, client);
  EXPECT_TRUE(client->waitOpen());
}

TEST(Connection, StaysOpenPastDeadlineOfRefusedAddress) {
  Loopback net([](const std::string&, std::uint16_t port) -> Result<std::vector<SocketAddress>> {
    return std::vector{numericAddress("127.0.0.1", 1).front(), numericAddress("127.0.0.1", port).front()};
  });
  const Endpoint at = net.listen([] { return std::make_shared<Recorder>(); });
  auto client = std::make_shared<Recorder>();
  constexpr Millis kTimeout{600};  // each address gets half of this
  const auto connection = net.connect({"localhost", at.port}, client, {}, kTimeout);
  ASSERT_TRUE(client->waitOpen());
  std::promise<void> over;
  net.run([&] { return net.loop->schedule(net.loop->now() + kTimeout / 2, [&] { over.set_value(); }); });
  over.get_future().wait();
  EXPECT_TRUE(connection->send(BufferChain(framed("still there"))));
}

TEST(Connection, StartsWithRequestedAddress) {
  std::vector<Endpoint> servers;
  Loopback net([&servers](const std::string&, std::uint16_t) -> Result<std::vector<SocketAddress>> {
    std::vector<SocketAddress> found;
    for (const Endpoint& endpoint : servers) found.push_back(numericAddress(endpoint.host, endpoint.port).front());
    return found;
  });
  for (int i = 0; i < 2; ++i) servers.push_back(net.listen([] { return std::make_shared<Recorder>(); }));
  for (std::size_t first = 0; first < 4; ++first) {
    auto client = std::make_shared<Recorder>();
    ConnectionOptions options;
    options.firstAddress = first;
    const auto connection = net.connect({"several.example", 9092}, client, options);
    ASSERT_TRUE(client->waitOpen());
    EXPECT_EQ(connection->remote(), servers[first % 2]);
  }
}

#ifdef KLAMM_OVERRIDES_EPOLL
TEST(Connection, FailureToWatchSocketAffectsOnlyThatConnection) {
  Loopback net;
  const Endpoint at = net.listen([] { return std::make_shared<Recorder>(); });
  auto refused = std::make_shared<Recorder>();
  unwatched = 1;
  const auto first = net.connect(at, refused);
  EXPECT_NE(refused->waitClosed().context().find("cannot watch"), std::string::npos);
  auto client = std::make_shared<Recorder>();
  const auto second = net.connect(at, client);
  EXPECT_TRUE(client->waitOpen());
}
#endif

/// If there is no memory for a lookup's thread, the next caller must not wait for that lookup.
TEST(Connection, RetriesLookupThatFailedToStart) {
  static std::atomic<bool> isShort;
  isShort = false;
  struct ThrowingLookUp {  // copied for each thread
    ThrowingLookUp() = default;
    ThrowingLookUp(const ThrowingLookUp&) {
      if (isShort.exchange(false)) throw std::bad_alloc();
    }
    Result<std::vector<SocketAddress>> operator()(const std::string&, std::uint16_t) const {
      return numericAddress("127.0.0.1", 1);
    }
  };
  Loopback net{LookUp(ThrowingLookUp())};
  isShort = true;
  for (const ErrorCode expected : {ErrorCode::ResolveFailed, ErrorCode::NetworkException}) {
    auto client = std::make_shared<Recorder>();
    const auto connection = net.connect({"somebody.example", 9092}, client);
    EXPECT_EQ(client->waitClosed().code(), expected);
  }
}

TEST(Connection, ResolveErrorNamesTheHost) {
  Loopback net([](const std::string& host, std::uint16_t) -> Result<std::vector<SocketAddress>> {
    return fail(ErrorCode::ResolveFailed, host + ": not known");
  });
  auto client = std::make_shared<Recorder>();
  const auto connection = net.connect({"nowhere.example", 9092}, client);
  EXPECT_EQ(client->waitClosed().context(), "nowhere.example: not known");
}

TEST(Connection, HungLookupDelaysNeitherTimeoutNorShutdown) {
  std::promise<void> never;
  const std::shared_future<void> response = never.get_future().share();
  std::promise<void> over;
  {
    Loopback net([response, &over](const std::string&, std::uint16_t) -> Result<std::vector<SocketAddress>> {
      response.wait();
      over.set_value();
      return fail(ErrorCode::ResolveFailed, "too late");
    });
    auto client = std::make_shared<Recorder>();
    const auto late = net.connect({"silent.example", 9092}, client, {}, Millis(20));
    EXPECT_EQ(client->waitClosed().code(), ErrorCode::ResolveFailed);
    auto waiting = std::make_shared<Recorder>();
    const auto other = net.connect({"silent.example", 9092}, waiting);
    net.stop();
  }
  never.set_value();
  EXPECT_EQ(over.get_future().wait_for(kTestTimeout), std::future_status::ready);
}

TEST(Connection, ClosesWithErrorOnInvalidFrameLength) {
  Loopback net;
  for (const std::string_view length : {std::string_view("\xff\xff\xff\xff", 4), std::string_view("\0\0\0\0", 4),
                                        std::string_view("\x7f\xff\xff\xff", 4)}) {
    auto server = std::make_shared<Recorder>();
    const Socket peer = connectRaw(net.listen([&] { return server; }));
    EXPECT_TRUE(peer.send(wire("fine")));
    EXPECT_TRUE(peer.send(length));
    EXPECT_EQ(server->waitClosed().code(), ErrorCode::MalformedResponse);
    EXPECT_EQ(server->frames(), std::vector<std::string>{"fine"});
  }
}

TEST(Connection, NoticesACloseInTheMiddleOfAFrame) {
  Loopback net;
  auto server = std::make_shared<Recorder>();
  {
    const Socket peer = connectRaw(net.listen([&] { return server; }));
    EXPECT_TRUE(peer.send(wire("whole") + wire("broken off").substr(0, 7)));
    ASSERT_TRUE(server->waitFrames(1));
  }
  EXPECT_EQ(server->waitClosed().context(), "the peer closed the connection within a frame");
}

TEST(Connection, AssemblesFrameArrivingByteByByte) {
  Loopback net;
  auto server = std::make_shared<Recorder>();
  const Socket peer = connectRaw(net.listen([&] { return server; }));
  for (const char byte : wire("drop by drop")) EXPECT_TRUE(peer.send(std::string_view(&byte, 1)));
  ASSERT_TRUE(server->waitFrames(1));
  EXPECT_EQ(server->frames().front(), "drop by drop");
}

// Bytes that stay in the socket do not widen TCP's receive window, and make a slow peer look idle.
TEST(Connection, ReadsEachPartOfLargeFrameAsItArrives) {
  Loopback net;
  auto server = std::make_shared<Recorder>();
  const Socket peer = connectRaw(net.listen([&] { return server; }));
  EXPECT_TRUE(peer.send(wire(std::string(1'000'000, 'x')).substr(0, 4 + 100)));
  ASSERT_TRUE(server->waitBegun(100));
  const TimePoint before = net.run([&] { return net.accepted.front()->lastActive(); });
  EXPECT_TRUE(peer.send("x"));
  ASSERT_TRUE(server->waitBegun(101));
  EXPECT_GT(net.run([&] { return net.accepted.front()->lastActive(); }), before);
}

TEST(Connection, ClosesWhenPeerHalfCloses) {
  Loopback net;
  auto server = std::make_shared<Recorder>();
  const Socket peer = connectRaw(net.listen([&] { return server; }));
  peer.halfClose();
  EXPECT_EQ(server->waitClosed().code(), ErrorCode::NetworkException);
  EXPECT_EQ(readToEnd(peer), "");
}

TEST(Connection, DeliversNothingWhilePaused) {
  Loopback net;
  auto server = std::make_shared<Recorder>();
  server->pauseAfterEach = true;
  const Socket peer = connectRaw(net.listen([&] { return server; }));
  EXPECT_TRUE(peer.send(wire("1") + wire("2") + wire("3")));
  ASSERT_TRUE(server->waitFrames(1));
  net.run([] { return 0; });  // wait for the loop to finish its pending tasks
  EXPECT_EQ(server->frames().size(), 1U);
  for (std::size_t i = 2; i <= 3; ++i) {
    net.run([&] {
      net.accepted.front()->resumeReading();
      return 0;
    });
    ASSERT_TRUE(server->waitFrames(i));
    net.run([] { return 0; });
    EXPECT_EQ(server->frames().size(), i);
  }
}

TEST(Connection, PreservesEachSendersOrder) {
  Loopback net;
  auto server = std::make_shared<Recorder>();
  auto client = std::make_shared<Recorder>();
  const auto connection = net.connect(net.listen([&] { return server; }), client);
  constexpr int kSenders = 4;
  constexpr int kEach = 5'000;
  std::vector<std::thread> senders;
  for (int sender = 0; sender < kSenders; ++sender) {
    senders.emplace_back([&, sender] {
      for (int i = 0; i < kEach; ++i) {
        BufferChain chain(framed(std::to_string(sender) + " " + std::to_string(i)));
        ASSERT_TRUE(connection->send(std::move(chain)));
      }
    });
  }
  for (std::thread& sender : senders) sender.join();
  ASSERT_TRUE(server->waitFrames(kSenders * kEach));
  std::vector<int> next(kSenders, 0);
  for (const std::string& frame : server->frames()) {
    const int sender = frame[0] - '0';
    ASSERT_EQ(std::stoi(frame.substr(2)), next[sender]);
    ++next[sender];
  }
}

TEST(Connection, DisconnectsNonReadingPeerAtQueueLimit) {
  Loopback net;
  auto server = std::make_shared<Recorder>();
  ConnectionOptions options;
  options.maxQueued = 1024 * 1024;
  options.socket.sendBuffer = 16 * 1024;
  const Socket peer = connectRaw(net.listen([&] { return server; }, options));
  ASSERT_TRUE(server->waitOpen());
  const auto connection = net.run([&] { return net.accepted.front(); });
  const Buffer frame = framed(std::string(100'000, 'z'));
  int sent = 0;
  while (connection->send(BufferChain(frame)) && sent < 1000) ++sent;
  EXPECT_LT(sent, 1000);
  EXPECT_EQ(server->waitClosed().context(), "the peer is not reading from the connection");
}

TEST(Connection, DeliversEverythingToSlowReaderBeforeClosing) {
  Loopback net;
  auto server = std::make_shared<Recorder>();
  ConnectionOptions options;
  options.socket.sendBuffer = 16 * 1024;
  const Socket peer = connectRaw(net.listen([&] { return server; }, options));
  ASSERT_TRUE(server->waitOpen());
  const auto connection = net.run([&] { return net.accepted.front(); });
  std::string expected;
  for (int i = 0; i < 12; ++i) {
    const std::string body(100'000, static_cast<char>('a' + i % 26));
    expected += wire(body);
    ASSERT_TRUE(connection->send(BufferChain(framed(body))));
  }
  EXPECT_GT(connection->queuedBytes(), 0U);
  connection->closeWhenSent(Error(ErrorCode::Closed), systemClock().now() + kTestTimeout);
  EXPECT_FALSE(connection->send(BufferChain(framed("too late"))));
  EXPECT_TRUE(readToEnd(peer) == expected);
  EXPECT_EQ(server->waitClosed().code(), ErrorCode::Closed);
}

TEST(Connection, ReportsWhenSendQueueIsDrained) {
  Loopback net;
  auto server = std::make_shared<Recorder>();
  auto client = std::make_shared<Recorder>();
  const auto connection = net.connect(net.listen([&] { return server; }), client);
  ASSERT_TRUE(client->waitOpen());
  ASSERT_TRUE(connection->send(BufferChain(framed(std::string(30'000'000, 'q')))));
  EXPECT_TRUE(client->waitDrained());
  ASSERT_TRUE(server->waitFrames(1));
  EXPECT_EQ(connection->queuedBytes(), 0U);
}

TEST(Connection, DrainingEndsAtItsDeadlineWhenThePeerDoesNotRead) {
  Loopback net;
  auto server = std::make_shared<Recorder>();
  const Socket peer = connectRaw(net.listen([&] { return server; }));
  ASSERT_TRUE(server->waitOpen());
  const auto connection = net.run([&] { return net.accepted.front(); });
  ASSERT_TRUE(connection->send(BufferChain(framed(std::string(50'000'000, 'q')))));
  connection->closeWhenSent(Error(ErrorCode::Closed, "stopping"), systemClock().now() + Millis(20));
  EXPECT_EQ(server->waitClosed().context(), "stopping");
}

/// Creates a file of numbered bytes and unlinks it, so that only its descriptor remains.
std::shared_ptr<const FileHandle> numberedFile(std::size_t size) {
  char name[] = "/tmp/klamm_net_test_XXXXXX";
  const int file = ::mkstemp(name);
  EXPECT_GE(file, 0);
  ::unlink(name);
  std::string bytes(size, '\0');
  for (std::size_t i = 0; i < size; ++i) bytes[i] = static_cast<char>('0' + i % 10);
  EXPECT_EQ(::write(file, bytes.data(), bytes.size()), static_cast<ssize_t>(size));
  return std::make_shared<const FileHandle>(file);
}

TEST(Connection, SendsFileRangesBetweenSlices) {
  Loopback net;
  auto server = std::make_shared<Recorder>();
  auto client = std::make_shared<Recorder>();
  const auto connection = net.connect(net.listen([&] { return server; }), client);
  const auto file = numberedFile(3'000'000);
  constexpr std::uint64_t kLength = 2'000'000;
  std::vector<std::byte> head(4);
  storeBigEndian<std::int32_t>(head.data(), 4 + kLength + 5);
  BufferChain chain(Buffer::adopt(head));
  chain.add(ChainPart(Buffer::copyOf("head")));
  chain.add(FileRange{file, 500'003, kLength});
  chain.add(ChainPart(Buffer::copyOf("tail.")));
  ASSERT_TRUE(connection->send(std::move(chain)));
  ASSERT_TRUE(server->waitFrames(1));
  std::string expected = "head";
  for (std::uint64_t i = 0; i < kLength; ++i) expected += static_cast<char>('0' + (500'003 + i) % 10);
  expected += "tail.";
  EXPECT_TRUE(server->frames().front() == expected);
}

TEST(OutputQueue, SendsSmallFileRangesInOneWrite) {
  int sockets[2];
  ASSERT_EQ(::socketpair(AF_UNIX, SOCK_DGRAM, 0, sockets), 0);  // each write is one message
  const FileHandle writer(sockets[0]), reader(sockets[1]);
  const auto file = numberedFile(100);
  BufferChain chain(Buffer::copyOf("head"));
  chain.add(FileRange{file, 13, 3});
  chain.add(ChainPart(Buffer::copyOf("-")));
  chain.add(FileRange{file, 98, 2});
  OutputQueue queue;
  queue.push(std::move(chain));
  ASSERT_TRUE(queue.writeTo(writer.descriptor(), 1 << 20, /*files=*/true));
  std::string message(100, '\0');
  message.resize(static_cast<std::size_t>(::recv(reader.descriptor(), message.data(), message.size(), 0)));
  EXPECT_EQ(message, "head345-89");
}

TEST(Connection, ClosesWithErrorIfFileIsShorterThanRange) {
  Loopback net;
  auto server = std::make_shared<Recorder>();
  auto client = std::make_shared<Recorder>();
  const auto connection = net.connect(net.listen([&] { return server; }), client);
  BufferChain chain;
  chain.add(FileRange{numberedFile(100), 50, 100});
  ASSERT_TRUE(connection->send(std::move(chain)));
  EXPECT_EQ(client->waitClosed().code(), ErrorCode::IoFailed);
}

TEST(Listener, ReportsAddressInUse) {
  Loopback net;
  const Endpoint at = net.listen([] { return std::make_shared<Recorder>(); });
  const std::string message = net.run([&] {
    const auto second = net.transport->listen(at, {}, [](const auto&) { return nullptr; });
    return second ? "it listens" : second.error().context();
  });
  EXPECT_EQ(message, "cannot listen on " + at.toString() + ": Address already in use");
}

TEST(Listener, ClosesConnectionsThatItsHandlerRejects) {
  Loopback net;
  const Socket peer = connectRaw(net.listen([] { return nullptr; }));
  EXPECT_EQ(readToEnd(peer), "");
}

TEST(Listener, RecoversAfterRunningOutOfDescriptors) {
  Loopback net;
  auto server = std::make_shared<Recorder>();
  server->echo = true;
  const Endpoint at = net.listen([&] { return server; });
  const Socket peer(::socket(AF_INET, SOCK_STREAM, 0));  // connects when no descriptor is left
  rlimit before = {};
  ::getrlimit(RLIMIT_NOFILE, &before);
  rlimit few = before;
  few.rlim_cur = 200;
  ::setrlimit(RLIMIT_NOFILE, &few);
  std::vector<int> taken;
  for (int fd = ::dup(peer.get()); fd >= 0; fd = ::dup(peer.get())) taken.push_back(fd);
  const auto address = numericAddress(at.host, at.port).front();
  ASSERT_EQ(::connect(peer.get(), address.get(), address.length), 0);  // succeeds because of the listen backlog
  net.run([] { return 0; });
  for (const int fd : taken) ::close(fd);
  ::setrlimit(RLIMIT_NOFILE, &before);
  ASSERT_TRUE(peer.send(wire("hello")));
  EXPECT_TRUE(server->waitFrames(1));
}

TEST(ConnectionPhases, MatchTheChart) {
  EXPECT_TRUE(klamm::test::chartMatches(SocketConnection::kPhases, "libclient/src/net/socket_connection.h"));
}

TEST(ReservedPort, RefusesConnectionsAndOtherSocketsUntilItIsReleased) {
#ifdef __APPLE__
  GTEST_SKIP() << "macOS ignores a connection to a port that is only bound";
#endif
  const auto loop = makeLoop();
  const auto transport = makeTransport(*loop, {});
  const auto accept = [](const std::shared_ptr<Connection>&) { return nullptr; };
  Endpoint at{"127.0.0.1", 0};
  for (int round = 0; round < 2; ++round) {  // in the second round, a closed connection still uses the port
    auto reserved = transport->listen(at, {}, {});
    ASSERT_TRUE(reserved) << reserved.error().message();
    at = (*reserved)->local();
    EXPECT_FALSE(transport->listen(at, {}, {}));
    EXPECT_FALSE(transport->listen(at, {}, accept));
    const SocketAddress address = numericAddress(at.host, at.port).front();
    const int refused = ::socket(AF_INET, SOCK_STREAM, 0);
    EXPECT_EQ(::connect(refused, address.get(), address.length) == 0 ? 0 : errno, ECONNREFUSED);
    ::close(refused);
    reserved->reset();
    const auto listener = transport->listen(at, {}, [&](const std::shared_ptr<Connection>&) {
      (void)loop->post([&] { loop->stop(); });
      return nullptr;
    });
    ASSERT_TRUE(listener) << listener.error().message();
    if (round > 0) break;
    const Socket client = connectRaw(at);
    loop->run();
  }
}

}  // namespace
}  // namespace klamm::net
