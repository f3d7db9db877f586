#include <gtest/gtest.h>
#include <unistd.h>

#include <array>
#include <cstdlib>

#include "loopback.h"
#include "support/fixtures/slowdown.h"
#include "support/net/socket.h"
#include "tls_pair.h"

namespace klamm::net {
namespace {

/// A server and a client on real sockets, with their traffic recorded.
class TlsConnection : public testing::Test {
 protected:
  static ConnectionOptions options(const TlsSettings& settings, TlsRole role) {
    ConnectionOptions options;
    options.tls = contextOf(settings, role);
    return options;
  }
  Endpoint serve(const TlsSettings& settings, std::size_t maxFrame = 100 * 1024 * 1024) {
    ConnectionOptions how = options(settings, TlsRole::Server);
    how.maxFrame = maxFrame;
    return net_.listen([this] { return server_; }, how);
  }
  Endpoint serve() { return serve(serverSettings(certificates().server)); }
  std::shared_ptr<Connection> connect(const Endpoint& to, const TlsSettings& settings = clientSettings()) {
    return net_.connect(to, client_, options(settings, TlsRole::Client));
  }
  static bool has(const Error& error, std::string_view text) { return error.message().find(text) != std::string::npos; }

  Loopback net_;
  std::shared_ptr<Recorder> server_ = std::make_shared<Recorder>();
  std::shared_ptr<Recorder> client_ = std::make_shared<Recorder>();
};

TEST_F(TlsConnection, CarriesFramesBothWays) {
  server_->echo = true;
  const auto connection = connect(serve());
  ASSERT_TRUE(connection->send(BufferChain(framed("before it is open"))));
  ASSERT_TRUE(client_->waitOpen());
  ASSERT_TRUE(connection->send(BufferChain(framed("after"))));
  ASSERT_TRUE(client_->waitFrames(2));
  EXPECT_EQ(client_->frames(), (std::vector<std::string>{"before it is open", "after"}));
  connection->close(Error(ErrorCode::Closed, "done"));
  EXPECT_EQ(server_->waitClosed().context(), "the peer closed the connection");
}

TEST_F(TlsConnection, CarriesLargeFramesBothWays) {
  server_->echo = true;
  const auto connection = connect(serve());
  std::string large(5'000'000, 'x');
  for (std::size_t i = 0; i < large.size(); ++i) large[i] = static_cast<char>(i * 7 >> 3);
  for (int i = 0; i < 3; ++i)
    ASSERT_TRUE(connection->send(BufferChain(framed(large.substr(static_cast<std::size_t>(i) * 1000)))));
  ASSERT_TRUE(connection->send(BufferChain(framed("small"))));
  ASSERT_TRUE(client_->waitFrames(4));
  for (std::size_t i = 0; i < 3; ++i) EXPECT_TRUE(client_->frames()[i] == large.substr(i * 1000));
  EXPECT_EQ(client_->frames()[3], "small");
}

TEST_F(TlsConnection, ReadsAndEncryptsFileRanges) {
  std::string content(300'000, '\0');
  for (std::size_t i = 0; i < content.size(); ++i) content[i] = static_cast<char>(i % 251);
  char name[] = "/tmp/klamm-tls-XXXXXX";
  const int descriptor = ::mkstemp(name);
  ::unlink(name);
  ASSERT_EQ(::write(descriptor, content.data(), content.size()), static_cast<ssize_t>(content.size()));
  const auto file = std::make_shared<const FileHandle>(descriptor);
  BufferChain frame;
  std::vector<std::byte> length(4);
  storeBigEndian<std::int32_t>(length.data(), 200'002);
  frame.add(ChainPart(Buffer::adopt(length)));
  frame.add(ChainPart(Buffer::copyOf(std::string_view("a"))));
  frame.add(ChainPart(FileRange{file, 50'000, 200'000}));
  frame.add(ChainPart(Buffer::copyOf(std::string_view("z"))));
  const auto connection = connect(serve());
  ASSERT_TRUE(client_->waitOpen());
  ASSERT_TRUE(connection->send(frame)) << "the loop should read the file on behalf of this thread";
  ASSERT_TRUE(server_->waitFrames(1));
  EXPECT_TRUE(server_->frames()[0] == "a" + content.substr(50'000, 200'000) + "z");
}

TEST_F(TlsConnection, HoldsFramesWhilePaused) {
  server_->pauseAfterEach = true;
  const auto connection = connect(serve());
  const std::string large(200'000, 'l');
  for (int i = 0; i < 5; ++i) ASSERT_TRUE(connection->send(BufferChain(framed(i % 2 == 0 ? large : "s"))));
  for (std::size_t count = 1; count <= 5; ++count) {
    ASSERT_TRUE(server_->waitFrames(count));
    EXPECT_EQ(server_->frames().size(), count);
    net_.run([this] {
      net_.accepted.front()->resumeReading();
      return 0;
    });
  }
}

TEST_F(TlsConnection, SendsQueuedDataBeforeClosing) {
  const auto connection = connect(serve());
  const std::string large(3'000'000, 'q');
  ASSERT_TRUE(connection->send(BufferChain(framed(large))));
  connection->closeWhenSent(Error(ErrorCode::Closed, "done"), net_.loop->now() + kTestTimeout);
  ASSERT_TRUE(server_->waitFrames(1));
  EXPECT_TRUE(server_->frames()[0] == large);
  EXPECT_EQ(client_->waitClosed().context(), "done");
}

TEST_F(TlsConnection, ReportsPeerCertificateSubject) {
  TlsSettings demanding = serverSettings(certificates().server);
  demanding.clientAuth = TlsSettings::ClientAuth::Required;
  TlsSettings mine = clientSettings();
  mine.privateKey = certificates().client.key;
  mine.certificateChain = certificates().client.certificate;
  const auto connection = connect(serve(demanding), mine);
  ASSERT_TRUE(client_->waitOpen());
  ASSERT_TRUE(server_->waitOpen());
  EXPECT_EQ(connection->peerSubject(), "CN=localhost,O=Klamm");
  EXPECT_EQ(net_.run([this] { return net_.accepted.front()->peerSubject(); }), "CN=client,O=Klamm");
}

TEST_F(TlsConnection, ReportsHandshakeFailureToBothSides) {
  const auto connection = connect(serve(serverSettings(certificates().expired)));
  const Error client = client_->waitClosed();
  EXPECT_EQ(client.code(), ErrorCode::TlsFailed);
  EXPECT_TRUE(has(client, "TLS handshake with 127.0.0.1:")) << client.message();
  EXPECT_TRUE(has(client, "expired on ")) << client.message();
  const Error server = server_->waitClosed();
  EXPECT_EQ(server.code(), ErrorCode::TlsFailed);
  EXPECT_TRUE(has(server, "the client rejected this broker's certificate")) << server.message();
  EXPECT_FALSE(client_->opened() || server_->opened());
}

/// The server finishes its handshake last, so the request is already in flight when it rejects the client. The reset
/// must not hide the reason.
TEST_F(TlsConnection, ReportsRejectionThatArrivesAfterClientHandshakeCompletes) {
  TlsSettings demanding = serverSettings(certificates().server);
  demanding.clientAuth = TlsSettings::ClientAuth::Required;
  const Endpoint to = serve(demanding);
  for (int round = 0; round < 30; ++round) {
    server_ = std::make_shared<Recorder>();
    client_ = std::make_shared<Recorder>();
    const auto connection = connect(to);
    for (int i = 0; i < 5; ++i) (void)connection->send(BufferChain(framed(std::string(5000, 'r'))));
    const Error error = client_->waitClosed();
    ASSERT_EQ(error.code(), ErrorCode::TlsFailed) << round << ": " << error.message();
    EXPECT_TRUE(has(error, "requires a client certificate")) << error.message();
  }
}

TEST_F(TlsConnection, ReportsTlsAndPlaintextMismatch) {
  const Endpoint secure = serve();
  const auto plainClient = net_.connect(secure, client_);
  ASSERT_TRUE(plainClient->send(BufferChain(framed("plain"))));
  EXPECT_TRUE(has(server_->waitClosed(), "the client sent plaintext to a TLS listener"));
  EXPECT_TRUE(has(client_->waitClosed(), "the peer responded with TLS: set security.protocol=SSL"));

  const auto plainServer = std::make_shared<Recorder>();
  const Endpoint plain = net_.listen([&] { return plainServer; });
  client_ = std::make_shared<Recorder>();
  const auto connection = connect(plain);
  const Error error = client_->waitClosed();
  EXPECT_EQ(error.code(), ErrorCode::NetworkException)
      << "should be retriable, because a stopping broker looks the same";
  EXPECT_TRUE(has(error, "check that this port uses TLS")) << error.message();
  EXPECT_TRUE(has(plainServer->waitClosed(), "the peer is using TLS on a plaintext port"));
}

TEST_F(TlsConnection, RejectsOversizedFrames) {
  const auto connection = connect(serve(serverSettings(certificates().server), 1000));
  ASSERT_TRUE(client_->waitOpen());
  ASSERT_TRUE(connection->send(BufferChain(framed(std::string(1001, 'x')))));
  EXPECT_TRUE(has(server_->waitClosed(), "exceeds the limit of 1000"));
}

/// A client that controls which bytes are sent together.
class RawClient {
 public:
  explicit RawClient(const Endpoint& to)
      : socket_(klamm::test::Socket::connect(to.port, to.host)),
        engine_(*TlsEngine::make(contextOf(clientSettings(), TlsRole::Client), "localhost", "test")) {
    EXPECT_TRUE(engine_->handshake());
  }

  /// Runs the handshake, but leaves the client's last flight for the next flush().
  void shakeHands() {
    while (!engine_->established()) {
      flush();
      const std::string bytes = socket_.read().value_or("");
      ASSERT_FALSE(bytes.empty());
      ASSERT_TRUE(engine_->onReceived(asBytes(bytes)));
    }
  }
  void add(std::string_view body) { ASSERT_TRUE(engine_->write(framed(body).view())); }
  void addGoodbye() { engine_->sendCloseNotify(); }
  void flush() {
    const BytesView bytes = engine_->toSend();
    ASSERT_TRUE(socket_.send(bytes));
    engine_->onSent(bytes.size());
  }

 private:
  klamm::test::Socket socket_;
  std::unique_ptr<TlsEngine> engine_;
};

TEST_F(TlsConnection, DeliversFramesThatArriveWithCloseNotify) {
  RawClient peer(serve());
  peer.shakeHands();
  peer.flush();
  ASSERT_TRUE(server_->waitOpen());
  peer.add("one");
  peer.add("two");
  peer.addGoodbye();
  peer.flush();
  EXPECT_EQ(server_->waitClosed().context(), "the peer closed the connection");
  EXPECT_EQ(server_->frames(), (std::vector<std::string>{"one", "two"}));
}

TEST_F(TlsConnection, DeliversFramesThatArriveWithEndOfHandshakeAndCloseNotify) {
  RawClient peer(serve());
  peer.shakeHands();
  peer.add("one");
  peer.add("two");
  peer.addGoodbye();
  peer.flush();
  EXPECT_EQ(server_->waitClosed().context(), "the peer closed the connection");
  EXPECT_EQ(server_->frames(), (std::vector<std::string>{"one", "two"}));
}

TEST_F(TlsConnection, KeepsFramesBeforeCloseNotifyWhilePaused) {
  server_->pauseAfterEach = true;
  RawClient peer(serve());
  peer.shakeHands();
  for (const char* body : {"one", "two", "three"}) peer.add(body);
  peer.addGoodbye();
  peer.flush();
  for (std::size_t count = 1; count <= 3; ++count) {
    ASSERT_TRUE(server_->waitFrames(count)) << count;
    EXPECT_EQ(server_->frames().size(), count);
    net_.run([this] {
      net_.accepted.front()->resumeReading();
      return 0;
    });
  }
  EXPECT_EQ(server_->waitClosed().context(), "the peer closed the connection");
}

/// The socket is full, so the bytes wait in the TLS session after leaving the connection's queue.
TEST_F(TlsConnection, SendsBufferedCiphertextBeforeClosing) {
  server_->pauseAfterEach = true;
  ConnectionOptions narrow = options(serverSettings(certificates().server), TlsRole::Server);
  narrow.socket.receiveBuffer = 2048;
  const Endpoint to = net_.listen([this] { return server_; }, narrow);
  ConnectionOptions mine = options(clientSettings(), TlsRole::Client);
  mine.socket.sendBuffer = 2048;
  const auto connection = net_.connect(to, client_, mine);
  ASSERT_TRUE(connection->send(BufferChain(framed("pause"))));
  ASSERT_TRUE(server_->waitFrames(1));
  const std::string large(10'000, 'e');
  std::size_t sent = 1;  // the first frames may fit in the window advertised before the buffer shrank
  for (; connection->queuedBytes() == 0; ++sent) ASSERT_TRUE(connection->send(BufferChain(framed(large))));
  connection->closeWhenSent(Error(ErrorCode::Closed, "done"), net_.loop->now() + kTestTimeout);
  for (std::size_t count = 2; count <= sent; ++count) {
    net_.run([this] {
      net_.accepted.front()->resumeReading();
      return 0;
    });
    ASSERT_TRUE(server_->waitFrames(count));
    EXPECT_TRUE(server_->frames().back() == large);
  }
  EXPECT_EQ(client_->waitClosed().context(), "done");
}

TEST_F(TlsConnection, HandshakeTimesOutAtDeadline) {
  const auto silent = klamm::test::Socket::listen();
  const auto connection = net_.connect({"127.0.0.1", silent.port()}, client_,
                                       options(clientSettings(), TlsRole::Client), Millis(50 * kSlowdown));
  const Error client = client_->waitClosed();
  EXPECT_EQ(client.code(), ErrorCode::RequestTimedOut);
  EXPECT_TRUE(has(client, "timed out waiting for the peer")) << client.message();

  ConnectionOptions shortHandshake = options(serverSettings(certificates().server), TlsRole::Server);
  shortHandshake.tlsHandshakeTimeout = std::chrono::milliseconds(50);
  const Endpoint to = net_.listen([this] { return server_; }, shortHandshake);
  const auto mute = std::make_shared<Recorder>();
  const auto plain = net_.connect(to, mute);
  EXPECT_EQ(server_->waitClosed().code(), ErrorCode::RequestTimedOut);
}

TEST_F(TlsConnection, AllowsConcurrentSends) {
  const auto connection = connect(serve());
  ASSERT_TRUE(client_->waitOpen());
  std::vector<std::thread> threads;
  for (int t = 0; t < 4; ++t) {
    threads.emplace_back([&connection, t] {
      for (int i = 0; i < 200; ++i)
        ASSERT_TRUE(connection->send(
            BufferChain(framed(std::string(static_cast<std::size_t>(t * 1000 + i + 1), static_cast<char>('a' + t))))));
    });
  }
  for (std::thread& thread : threads) thread.join();
  ASSERT_TRUE(server_->waitFrames(800));
}

}  // namespace
}  // namespace klamm::net
