#include "net/tls_stream.h"

#include <gtest/gtest.h>
#include <sys/socket.h>
#include <unistd.h>

#include <array>

#include "net/tls/openssl.h"
#include "tls_pair.h"

namespace klamm::net {
namespace {

/// A misbehaving OpenSSL client on one end of a socket pair. It never reads after the handshake.
class MisbehavingClient {
 public:
  explicit MisbehavingClient(int version) : context_(SSL_CTX_new(TLS_client_method())) {
    EXPECT_EQ(::socketpair(AF_UNIX, SOCK_STREAM, 0, sockets_.data()), 0);
    SSL_CTX_set_min_proto_version(context_.get(), version);
    SSL_CTX_set_max_proto_version(context_.get(), version);
    ssl_.reset(SSL_new(context_.get()));
    in_ = BIO_new(BIO_s_mem());
    out_ = BIO_new(BIO_s_mem());
    SSL_set_bio(ssl_.get(), in_, out_);
    SSL_set_connect_state(ssl_.get());
  }
  ~MisbehavingClient() {
    for (const int socket : sockets_) ::close(socket);
  }
  MisbehavingClient(const MisbehavingClient&) = delete;
  MisbehavingClient& operator=(const MisbehavingClient&) = delete;

  [[nodiscard]] int serverSocket() const { return sockets_[1]; }
  [[nodiscard]] SSL* ssl() const { return ssl_.get(); }
  /// Continues the handshake and sends its output.
  void continueHandshake() {
    (void)SSL_do_handshake(ssl_.get());
    char* data = nullptr;
    const long length = BIO_get_mem_data(out_, &data);
    if (length > 0) {
      EXPECT_EQ(::send(sockets_[0], data, static_cast<std::size_t>(length), 0), length);
    }
    (void)BIO_reset(out_);
  }
  void takeResponse() {
    std::array<std::byte, 32 * 1024> bytes;
    const ssize_t count = ::recv(sockets_[0], bytes.data(), bytes.size(), MSG_DONTWAIT);
    if (count > 0) BIO_write(in_, bytes.data(), static_cast<int>(count));
  }

 private:
  std::array<int, 2> sockets_{};
  ContextOwner context_;
  SslOwner ssl_;
  BIO* in_ = nullptr;  // both belong to `ssl_`
  BIO* out_ = nullptr;
};

/// A server stream that has completed its handshake with a MisbehavingClient.
class TlsStreamTest : public testing::Test {
 protected:
  void shakeHands(MisbehavingClient& client) {
    auto made = TlsStream::make(contextOf(serverSettings(certificates().server), TlsRole::Server), "", "TLS handshake");
    ASSERT_TRUE(made);
    stream_ = *std::move(made);
    for (int round = 0; round < 10 && !(stream_->engine().established() && SSL_is_init_finished(client.ssl()));
         ++round) {
      client.continueHandshake();
      ASSERT_TRUE(stream_->read(client.serverSocket(), reader_));
      ASSERT_TRUE(stream_->write(client.serverSocket(), queue_, 1 << 20, /*files=*/true));
      client.takeResponse();
    }
    ASSERT_TRUE(stream_->engine().established());
  }
  /// Runs one iteration, as the connection would.
  Status turn(int socket) {
    const auto taken = stream_->read(socket, reader_);
    if (!taken) return fail(taken.error());
    const auto written = stream_->write(socket, queue_, 1 << 20, /*files=*/true);
    return written ? Status() : fail(written.error());
  }

  FrameReader reader_{1 << 20};
  OutputQueue queue_;
  std::unique_ptr<TlsStream> stream_;
};

TEST_F(TlsStreamTest, RejectsRenegotiation) {
  MisbehavingClient client(TLS1_2_VERSION);
  shakeHands(client);
  ASSERT_EQ(SSL_renegotiate(client.ssl()), 1);
  client.continueHandshake();
  const Status status = turn(client.serverSocket());
  ASSERT_FALSE(status);
  EXPECT_NE(status.error().context().find("renegotiate"), std::string::npos) << status.error().message();
}

/// Every KeyUpdate request triggers a KeyUpdate response. The responses pile up if the peer does not read.
TEST_F(TlsStreamTest, LimitsKeyUpdateResponsesThatPeerDoesNotRead) {
  MisbehavingClient client(TLS1_3_VERSION);
  shakeHands(client);
  Status status;
  int updates = 0;
  for (; status && updates < 200'000; ++updates) {
    ASSERT_EQ(SSL_key_update(client.ssl(), SSL_KEY_UPDATE_REQUESTED), 1);
    client.continueHandshake();
    status = turn(client.serverSocket());
  }
  ASSERT_FALSE(status) << stream_->waitingBytes() << " bytes are queued after " << updates << " updates";
  EXPECT_NE(status.error().context().find("the peer triggers TLS responses but does not read them"), std::string::npos)
      << status.error().message();
  EXPECT_LT(stream_->waitingBytes(), 512U * 1024);
}

}  // namespace
}  // namespace klamm::net
