#include <gtest/gtest.h>

#include "net/tls/engine.h"
#include "net/tls/openssl.h"
#include "tls_pair.h"

namespace klamm::net {
namespace {

using ClientAuth = TlsSettings::ClientAuth;

TlsSettings withClientCertificate(const test::Identity& identity) {
  TlsSettings settings = clientSettings();
  settings.privateKey = identity.key;
  settings.certificateChain = identity.certificate;
  return settings;
}

TlsSettings demanding(ClientAuth auth) {
  TlsSettings settings = serverSettings(certificates().server);
  settings.clientAuth = auth;
  return settings;
}

TlsSettings only12(TlsSettings settings) {
  settings.tls13 = false;
  return settings;
}

TlsSettings only13(TlsSettings settings) {
  settings.tls12 = false;
  return settings;
}

bool has(const Error& error, std::string_view text) { return error.context().find(text) != std::string::npos; }

TEST(TlsEngine, CompletesHandshakeAndTransfersDataInEachVersion) {
  for (const bool modern : {false, true}) {
    const auto withVersion = [modern](const TlsSettings& settings) {
      return modern ? only13(settings) : only12(settings);
    };
    TlsPair pair(withVersion(clientSettings()), withVersion(serverSettings(certificates().server)));
    pair.exchange();
    ASSERT_TRUE(pair.client->established() && pair.server->established())
        << pair.clientError.message() << pair.serverError.message();
    ASSERT_TRUE(pair.client->write(asBytes(std::string_view("from the client"))));
    ASSERT_TRUE(pair.server->write(asBytes(std::string_view("from the server"))));
    pair.exchange();
    EXPECT_EQ(TlsPair::readAll(*pair.server), "from the client");
    EXPECT_EQ(TlsPair::readAll(*pair.client), "from the server");
    EXPECT_TRUE(pair.client->flowing());
    EXPECT_EQ(pair.server->peerSubject(), "") << "no client certificate was requested";
  }
}

TEST(TlsEngine, AcceptsOneByteAtATime) {
  TlsPair pair(clientSettings(), serverSettings(certificates().server));
  pair.exchange(1);
  ASSERT_TRUE(pair.client->established() && pair.server->established());
  ASSERT_TRUE(pair.client->write(asBytes(std::string_view("slowly"))));
  pair.exchange(1);
  EXPECT_EQ(TlsPair::readAll(*pair.server), "slowly");
}

TEST(TlsEngine, CarriesDataLargerThanOneRecord) {
  TlsPair pair(clientSettings(), serverSettings(certificates().server));
  pair.exchange();
  std::string large(1'000'000, 'x');
  for (std::size_t i = 0; i < large.size(); ++i) large[i] = static_cast<char>(i * 31 >> 4);
  ASSERT_TRUE(pair.client->write(asBytes(std::string_view(large))));
  EXPECT_GT(pair.client->toSend().size(), large.size());
  std::string came;
  while (!pair.client->toSend().empty()) {
    const BytesView bytes = pair.client->toSend().first(std::min<std::size_t>(10'007, pair.client->toSend().size()));
    ASSERT_TRUE(pair.server->onReceived(bytes));
    pair.client->onSent(bytes.size());
    came += TlsPair::readAll(*pair.server);
  }
  EXPECT_TRUE(came == large);
}

TEST(TlsEngine, ReportsWhyServerCertificateIsRejected) {
  const auto refusal = [](const test::Identity& identity, const std::string& host) {
    TlsPair pair(clientSettings(), serverSettings(identity), host);
    pair.exchange();
    EXPECT_EQ(pair.clientError.code(), ErrorCode::TlsFailed);
    EXPECT_FALSE(pair.clientError.retriable());
    EXPECT_TRUE(has(pair.clientError, "TLS handshake with " + host + ": the certificate of the broker (CN="))
        << pair.clientError.message();
    EXPECT_EQ(pair.serverError.code(), ErrorCode::TlsFailed) << "the server should receive the alert";
    EXPECT_TRUE(has(pair.serverError, "the client rejected this broker's certificate")) << pair.serverError.message();
    return pair.clientError;
  };
  const auto& all = certificates();
  EXPECT_TRUE(has(refusal(all.expired, "localhost"), "expired on "));
  EXPECT_TRUE(has(refusal(all.selfSignedServer, "localhost"), "self-signed and not in the trust store"));
  EXPECT_TRUE(has(refusal(all.strangeClient, "localhost"),
                  "was issued by CN=Another CA,O=Klamm, which is not in the trust store"));
  EXPECT_TRUE(has(refusal(all.wrongName, "localhost"), "is for elsewhere.example, 192.0.2.7 and not for this host"));
  EXPECT_TRUE(has(refusal(all.wrongName, "127.0.0.1"), "is for elsewhere.example, 192.0.2.7 and not for this host"));
  const auto early = all.authority.issue({.commonName = "localhost", .hosts = {"localhost"}, .validFromDays = 2});
  EXPECT_TRUE(has(refusal(early, "localhost"), "is not valid until "));
  EXPECT_TRUE(has(refusal(all.client, "localhost"), "was rejected: "))
      << "a client certificate should not be valid for a server";
}

TEST(TlsEngine, NamesSha1AndTheRemedyWhereverItRefusesSuchACertificate) {
  const auto old = certificates().authority.issue({.commonName = "old", .hosts = {"localhost"}, .digest = "SHA1"});
  const std::string advice = "(CN=old,O=Klamm) is signed with SHA-1, which is too weak: reissue it with SHA-256";
  const test::Identity inChain{certificates().server.certificate + old.certificate, certificates().server.key};
  for (const test::Identity& own : {old, inChain}) {
    const auto made = TlsContext::make(serverSettings(own), TlsRole::Server, ErrorCode::InvalidConfig);
    ASSERT_FALSE(made);
    EXPECT_TRUE(has(made.error(), advice));
  }

  // Apache Kafka presents such a certificate.
  const auto lenient = contextOf(serverSettings(certificates().server), TlsRole::Server);
  SSL_CTX_set_security_level(lenient->get(), 0);
  const BioOwner key = memoryBio(old.key);
  ASSERT_EQ(SSL_CTX_use_cert_and_key(lenient->get(), nextCertificate(memoryBio(old.certificate).get()).get(),
                                     KeyOwner(PEM_read_bio_PrivateKey(key.get(), nullptr, nullptr, nullptr)).get(),
                                     nullptr, /*override=*/1),
            1);
  TlsPair pair(clientSettings(), serverSettings(certificates().server));
  pair.server = *TlsEngine::make(lenient, "", "TLS handshake");
  pair.exchange();
  EXPECT_TRUE(has(pair.clientError, "the certificate of the broker " + advice));
}

TEST(TlsEngine, VerifiesHostNamesAndIpAddresses) {
  const auto accepted = [](const std::string& host) {
    TlsPair pair(clientSettings(), serverSettings(certificates().server), host);
    pair.exchange();
    return pair.client->established();
  };
  EXPECT_TRUE(accepted("localhost"));
  EXPECT_TRUE(accepted("LOCALHOST"));
  EXPECT_TRUE(accepted("localhost.")) << "should accept a fully qualified name, as used by Kubernetes";
  EXPECT_TRUE(accepted("127.0.0.1"));
  EXPECT_TRUE(accepted("::1"));
  EXPECT_FALSE(accepted("127.0.0.2"));
  EXPECT_FALSE(accepted("localhost.example"));
  TlsSettings lenient = clientSettings();
  lenient.checkHost = false;
  TlsPair pair(lenient, serverSettings(certificates().wrongName));
  pair.exchange();
  EXPECT_TRUE(pair.client->established());
}

TEST(TlsEngine, OnlyTheMostSpecificCommonNameNamesTheHost) {
  const auto errorFor = [](const test::CertificateRequest& request) {
    TlsPair pair(clientSettings(), serverSettings(certificates().authority.issue(request)));
    pair.exchange();
    return pair.clientError;
  };
  EXPECT_TRUE(has(errorFor({.commonName = "mallory", .outerCommonName = "localhost"}), "not for this host"));
  EXPECT_FALSE(errorFor({.commonName = "localhost", .outerCommonName = "users"}));
  EXPECT_FALSE(errorFor({.commonName = "broker", .hosts = {"localhost"}, .outerCommonName = "users"}));
}

/// Like a global client, it is constructed before OpenSSL's first use, and so destroyed after OpenSSL's exit handler.
struct HandshakeAtExit {
  std::optional<std::pair<TlsSettings, TlsSettings>> settings;
  ~HandshakeAtExit() {
    if (!settings) return;
    TlsPair pair(settings->first, settings->second);
    pair.exchange();
    std::_Exit(pair.client->established() ? 0 : 1);
  }
} handshakeAtExit;

TEST(TlsEngine, WorksInTheDestructorOfAGlobal) {
  handshakeAtExit.settings.emplace(clientSettings(), serverSettings(certificates().server));
  EXPECT_EXIT(std::exit(2), testing::ExitedWithCode(0), "");
  handshakeAtExit.settings.reset();
}

TEST(TlsEngine, TrustsNonRootCertificatesInTrustStore) {
  TlsSettings trusting = clientSettings();
  trusting.trusted = certificates().selfSignedServer.certificate;
  TlsPair own(trusting, serverSettings(certificates().selfSignedServer));
  own.exchange();
  EXPECT_TRUE(own.client->established()) << own.clientError.message();
  trusting.trusted = certificates().server.certificate;
  TlsPair leaf(trusting, serverSettings(certificates().server));
  leaf.exchange();
  EXPECT_TRUE(leaf.client->established()) << leaf.clientError.message();
}

TEST(TlsEngine, ATrustedCertificateThatIsNoAuthorityIssuesNoOthers) {
  const test::Authority alice("alice", /*hasBasicConstraints=*/false);
  TlsSettings server = demanding(ClientAuth::Required);
  server.trusted = alice.certificate();
  TlsPair pair(withClientCertificate(alice.issue({.commonName = "admin", .client = true})), server);
  pair.exchange();
  EXPECT_FALSE(pair.server->established());
  EXPECT_TRUE(has(pair.serverError, "(CN=alice,O=Klamm) was rejected: invalid CA")) << pair.serverError.message();
}

TEST(TlsEngine, IdentifiesClientByCertificate) {
  for (const ClientAuth auth : {ClientAuth::Requested, ClientAuth::Required}) {
    TlsPair pair(withClientCertificate(certificates().client), demanding(auth));
    pair.exchange();
    ASSERT_TRUE(pair.server->established()) << pair.serverError.message();
    EXPECT_EQ(pair.server->peerSubject(), "CN=client,O=Klamm");
  }
  TlsPair anonymous(clientSettings(), demanding(ClientAuth::Requested));
  anonymous.exchange();
  EXPECT_TRUE(anonymous.server->established());
  EXPECT_EQ(anonymous.server->peerSubject(), "");
}

/// In TLS 1.3 the client finishes its handshake before the server rejects it, so its first read returns the alert.
TEST(TlsEngine, ReportsClientRejectionToBothSides) {
  for (const bool modern : {false, true}) {
    const auto withVersion = [modern](const TlsSettings& settings) {
      return modern ? only13(settings) : only12(settings);
    };
    const auto refused = [](TlsPair& pair) {
      pair.exchange();
      EXPECT_FALSE(pair.server->established());
      EXPECT_EQ(pair.serverError.code(), ErrorCode::TlsFailed);
      Error error = pair.clientError;
      if (!error) (void)TlsPair::readAll(*pair.client, &error);
      EXPECT_EQ(error.code(), ErrorCode::TlsFailed) << error.message();
      return error;
    };
    TlsPair none(withVersion(clientSettings()), withVersion(demanding(ClientAuth::Required)));
    EXPECT_TRUE(has(refused(none), "requires a client certificate")) << modern;
    EXPECT_TRUE(has(none.serverError, "the client sent no certificate, but ssl.client.auth is required"))
        << none.serverError.message();
    TlsPair strange(withVersion(withClientCertificate(certificates().strangeClient)),
                    withVersion(demanding(ClientAuth::Requested)));
    EXPECT_TRUE(has(refused(strange), "the broker rejected the certificate in our key store")) << modern;
    EXPECT_TRUE(has(strange.serverError,
                    "the certificate of the client (CN=client,O=Klamm) was issued by CN=Another CA,O=Klamm"))
        << strange.serverError.message();
  }
}

TEST(TlsEngine, ReportsVersionMismatchToBothSides) {
  for (const bool clientIsModern : {false, true}) {
    TlsPair pair(
        clientIsModern ? only13(clientSettings()) : only12(clientSettings()),
        clientIsModern ? only12(serverSettings(certificates().server)) : only13(serverSettings(certificates().server)));
    pair.exchange();
    EXPECT_EQ(pair.clientError.code(), ErrorCode::TlsFailed);
    EXPECT_TRUE(has(pair.clientError, "ssl.enabled.protocols")) << pair.clientError.message();
    EXPECT_EQ(pair.serverError.code(), ErrorCode::TlsFailed);
    EXPECT_TRUE(has(pair.serverError, "ssl.enabled.protocols")) << pair.serverError.message();
  }
}

TEST(TlsEngine, DetectsPlaintextPeer) {
  TlsPair pair(clientSettings(), serverSettings(certificates().server));
  const auto server = pair.server->onReceived(asBytes(std::string_view("\0\0\0\x18\0\x12\0\4", 8)));
  ASSERT_FALSE(server);
  EXPECT_TRUE(has(server.error(), "the client sent plaintext to a TLS listener")) << server.error().message();
  const auto client = pair.client->onReceived(asBytes(std::string_view("HTTP/1.1 400 Bad Request\r\n")));
  ASSERT_FALSE(client);
  EXPECT_TRUE(has(client.error(), "this port speaks HTTP")) << client.error().message();
  TlsPair other(clientSettings(), serverSettings(certificates().server));
  EXPECT_TRUE(has(other.client->onReceived(asBytes("SSH-2.0\r\n")).error(), "does not use TLS"));
}

TEST(TlsEngine, LimitsHandshakeSize) {
  TlsPair pair(clientSettings(), serverSettings(certificates().server));
  // Records of an endless handshake message: | 22 | 3 3 | length | client hello of 2^24-1 bytes ...
  std::string record("\x16\x03\x03\x40\x00", 5);
  record.append(16384, '\0');
  Status status;
  std::size_t bytes = 0;
  while (status && bytes < 10'000'000) {
    status = pair.server->onReceived(asBytes(std::string_view(record)));
    bytes += record.size();
  }
  EXPECT_FALSE(status);
  EXPECT_LT(bytes, 600'000U);
}

TEST(TlsEngine, DistinguishesCloseNotifyFromTruncation) {
  TlsPair pair(clientSettings(), serverSettings(certificates().server));
  pair.exchange();
  EXPECT_TRUE(has(pair.client->endOfStream(), "right after the TLS handshake"));
  ASSERT_TRUE(pair.server->write(asBytes(std::string_view("last words"))));
  pair.server->sendCloseNotify();
  pair.exchange();
  EXPECT_EQ(TlsPair::readAll(*pair.client), "last words");
  EXPECT_TRUE(pair.client->peerClosed());
  EXPECT_EQ(pair.client->endOfStream().context(), "the peer closed the connection");
}

/// Java treats an orderly close during the handshake as a broken connection and retries. TlsFailed would stop a
/// producer permanently.
TEST(TlsEngine, TreatsCloseNotifyDuringHandshakeAsNetworkError) {
  const auto resultOf = [](std::string_view bytes) {
    TlsPair pair(clientSettings(), serverSettings(certificates().server));
    EXPECT_TRUE(pair.client->handshake());
    const Status status = pair.client->onReceived(asBytes(bytes));
    EXPECT_FALSE(status);
    return status ? Error() : status.error();
  };
  // | alert | 3 3 | length 2 | level, description |
  const Error goodbye = resultOf(std::string_view("\x15\x03\x03\x00\x02\x01\x00", 7));
  EXPECT_EQ(goodbye.code(), ErrorCode::NetworkException) << goodbye.message();
  EXPECT_TRUE(has(goodbye, "the broker closed the connection during the TLS handshake")) << goodbye.message();
  const Error internal = resultOf(std::string_view("\x15\x03\x03\x00\x02\x02\x50", 7));
  EXPECT_EQ(internal.code(), ErrorCode::NetworkException) << internal.message();
  EXPECT_TRUE(has(internal, "internal error")) << internal.message();
  const Error refused = resultOf(std::string_view("\x15\x03\x03\x00\x02\x02\x28", 7));
  EXPECT_EQ(refused.code(), ErrorCode::TlsFailed) << refused.message();
}

TEST(TlsEngine, RejectsTamperedData) {
  TlsPair pair(clientSettings(), serverSettings(certificates().server));
  pair.exchange();
  ASSERT_TRUE(pair.client->write(asBytes(std::string_view("first"))));
  pair.exchange();
  EXPECT_EQ(TlsPair::readAll(*pair.server), "first");
  ASSERT_TRUE(pair.client->write(asBytes(std::string_view("second"))));
  std::vector<std::byte> bytes(pair.client->toSend().begin(), pair.client->toSend().end());
  bytes.back() ^= std::byte{1};
  ASSERT_TRUE(pair.server->onReceived(bytes));
  Error error;
  EXPECT_EQ(TlsPair::readAll(*pair.server, &error), "");
  EXPECT_EQ(error.code(), ErrorCode::NetworkException) << "should be retriable, because a new session may work";
}

/// The server fragments a session ticket. OpenSSL writes nothing until the last fragment arrives.
TEST(TlsEngine, DefersWritesWhileTlsMessageIsPartlyReceived) {
  const auto context = contextOf(demanding(ClientAuth::Required), TlsRole::Server);
  const SslOwner server(SSL_new(context->get()));
  SSL_clear_options(server.get(), SSL_OP_NO_TICKET);
  SSL_set_num_tickets(server.get(), 1);
  SSL_set_max_send_fragment(server.get(), 512);
  SSL_set_session_id_context(server.get(), reinterpret_cast<const unsigned char*>("t"), 1);
  BIO* const in = BIO_new(BIO_s_mem());
  BIO* const out = BIO_new(BIO_s_mem());
  SSL_set_bio(server.get(), in, out);
  SSL_set_accept_state(server.get());
  const auto client =
      *TlsEngine::make(contextOf(withClientCertificate(certificates().client), TlsRole::Client), "localhost", "test");
  ASSERT_TRUE(client->handshake());
  std::vector<std::byte> pieces;
  for (int round = 0; round < 5 && pieces.empty(); ++round) {
    BIO_write(in, client->toSend().data(), static_cast<int>(client->toSend().size()));
    client->onSent(client->toSend().size());
    (void)SSL_do_handshake(server.get());
    char* data = nullptr;
    const long length = BIO_get_mem_data(out, &data);
    const BytesView bytes(reinterpret_cast<const std::byte*>(data), static_cast<std::size_t>(length));
    if (client->established())
      pieces.assign(bytes.begin(), bytes.end());
    else
      ASSERT_TRUE(client->onReceived(bytes));
    (void)BIO_reset(out);
  }
  ASSERT_GT(pieces.size(), 600U) << "the ticket should span several records";
  ASSERT_TRUE(client->onReceived(BytesView(pieces).first(pieces.size() - 1)));
  EXPECT_EQ(TlsPair::readAll(*client), "");
  ASSERT_TRUE(client->write(asBytes(std::string_view("hel"))));
  EXPECT_TRUE(client->holdsBack());
  ASSERT_TRUE(client->write(asBytes(std::string_view("lo"))));
  EXPECT_TRUE(client->toSend().empty());
  ASSERT_TRUE(client->onReceived(BytesView(pieces).last(1)));
  EXPECT_EQ(TlsPair::readAll(*client), "");
  EXPECT_FALSE(client->holdsBack());
  BIO_write(in, client->toSend().data(), static_cast<int>(client->toSend().size()));
  char text[16] = {};
  EXPECT_EQ(SSL_read(server.get(), text, sizeof(text)), 5);
  EXPECT_STREQ(text, "hello");
}

TEST(TlsEngine, NeverCrashesOnRandomBytes) {
  std::uint32_t state = 12345;
  for (int round = 0; round < 200; ++round) {
    TlsPair pair(clientSettings(), serverSettings(certificates().server));
    ASSERT_TRUE(pair.client->handshake());
    std::vector<std::byte> hello(pair.client->toSend().begin(), pair.client->toSend().end());
    for (int i = 0; i < 3; ++i) {
      state = state * 1664525 + 1013904223;
      hello[(state >> 8) % hello.size()] = static_cast<std::byte>(state >> 24);
    }
    const Status first = pair.server->onReceived(hello);
    if (first)
      EXPECT_FALSE(pair.server->established());
    else
      EXPECT_EQ(first.error().code(), ErrorCode::TlsFailed);
  }
}

}  // namespace
}  // namespace klamm::net
