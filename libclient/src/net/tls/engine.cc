#include "net/tls/engine.h"

#include <openssl/x509v3.h>

#include <algorithm>
#include <ctime>
#include <optional>
#include <utility>

#include "base/fork_guard.h"
#include "base/format.h"
#include "base/http_peer.h"
#include "net/tls/empty_subject.h"
#include "net/tls/failure.h"
#include "net/tls/openssl.h"
#include "net/tls/subject.h"

namespace klamm::net {
namespace {

/// Maximum handshake size, including both certificate chains. Real handshakes take 2 to 20 KiB.
constexpr std::size_t kMaxHandshake = 256 * 1024;

[[nodiscard]] bool isNumeric(const std::string& host) {
  const bool v4 = host.find_first_not_of("0123456789.") == std::string::npos;
  return v4 || host.find(':') != std::string::npos;
}

/// A TLS record starts with its type: change_cipher_spec, alert, handshake or application_data.
[[nodiscard]] bool beginsRecord(std::byte first) noexcept { return first >= std::byte{20} && first <= std::byte{23}; }

}  // namespace

struct TlsEngine::Session {
  SslOwner ssl;
  BIO* in = nullptr;  // both belong to `ssl`
  BIO* out = nullptr;
  int handshakes = 0;  ///< number of handshakes started

  static void onInfo(const SSL* ssl, int eventFlags, int) {
    if ((eventFlags & SSL_CB_HANDSHAKE_START) != 0) ++static_cast<Session*>(SSL_get_app_data(ssl))->handshakes;
  }
};

TlsEngine::TlsEngine(std::shared_ptr<const TlsContext> context, std::unique_ptr<Session> session, std::string peer)
    : context_(std::move(context)), session_(std::move(session)), peer_(std::move(peer)) {}

TlsEngine::~TlsEngine() {
  const ForkGuard noFork;
  session_->ssl.reset();
}

Result<std::unique_ptr<TlsEngine>> TlsEngine::make(std::shared_ptr<const TlsContext> context, const std::string& host,
                                                   std::string peer) {
  const ForkGuard noFork;
  ERR_clear_error();
  context = TlsContext::current(context);
  auto session = std::make_unique<Session>();
  session->ssl.reset(SSL_new(context->get()));
  BioOwner in(BIO_new(BIO_s_mem()));
  BioOwner out(BIO_new(BIO_s_mem()));
  if (!session->ssl || !in || !out) return fail(ErrorCode::TlsFailed, peer + ": OpenSSL has no memory for a session");
  BIO_set_mem_eof_return(in.get(), -1);  // empty means "retry"; the caller detects the end of the stream
  SSL* ssl = session->ssl.get();
  session->in = in.get();
  session->out = out.get();
  SSL_set_bio(ssl, in.release(), out.release());
  SSL_set_app_data(ssl, session.get());
  SSL_set_info_callback(ssl, &Session::onInfo);
  if (context->role() == TlsRole::Server) {
    SSL_set_accept_state(ssl);
    return std::unique_ptr<TlsEngine>(new TlsEngine(std::move(context), std::move(session), std::move(peer)));
  }
  SSL_set_connect_state(ssl);
  const std::string address = host.substr(0, host.find('%'));  // an IPv6 address without its zone
  // "kafka.example." is the absolute form of a name, which certificates do not carry.
  const std::string name = host.size() > 1 && host.back() == '.' ? host.substr(0, host.size() - 1) : host;
  if (!isNumeric(host) && SSL_set_tlsext_host_name(ssl, name.c_str()) != 1) {
    return fail(ErrorCode::TlsFailed, formatted("{}: the host name cannot be sent in a TLS handshake", peer));
  }
  if (context->checksHost()) {
    X509_VERIFY_PARAM* expected = SSL_get0_param(ssl);
    X509_VERIFY_PARAM_set_hostflags(expected, X509_CHECK_FLAG_NO_PARTIAL_WILDCARDS);
    const bool set = isNumeric(host) ? X509_VERIFY_PARAM_set1_ip_asc(expected, address.c_str()) == 1
                                     : X509_VERIFY_PARAM_set1_host(expected, name.c_str(), 0) == 1;
    if (!set)
      return fail(ErrorCode::TlsFailed, formatted("{}: the host name cannot be compared with a certificate", peer));
  }
  return std::unique_ptr<TlsEngine>(new TlsEngine(std::move(context), std::move(session), std::move(peer)));
}

Status TlsEngine::tryHandshake(std::shared_ptr<const TlsContext> client, std::shared_ptr<const TlsContext> server) {
  KLAMM_TRY_ASSIGN(auto sender, make(std::move(client), "localhost", "TLS handshake"));
  KLAMM_TRY_ASSIGN(auto receiver, make(std::move(server), {}, "TLS handshake"));
  X509_VERIFY_PARAM_set1_host(SSL_get0_param(sender->session_->ssl.get()), nullptr, 0);
  KLAMM_TRY(sender->handshake());
  while (!sender->toSend().empty()) {
    KLAMM_TRY(receiver->onReceived(sender->toSend()));
    sender->onSent(sender->toSend().size());
    std::swap(sender, receiver);
  }
  return {};
}

Status TlsEngine::onReceived(BytesView bytes) {
  if (bytes.empty()) return {};
  if (!established_) {
    if (handshakeBytes_ == 0 && !beginsRecord(bytes.front())) {
      if (context_->role() == TlsRole::Client && beginsHttpResponse(bytes))
        return fail(ErrorCode::TlsFailed, formatted("{}: {}", peer_, kPortSpeaksHttp));
      // Send an alert so that a plaintext client can tell that this is a TLS port. FrameReader recognizes it.
      constexpr unsigned char kUnexpectedMessage[] = {21, 3, 3, 0, 2, 2, 10};
      if (context_->role() == TlsRole::Server)
        (void)BIO_write(session_->out, kUnexpectedMessage, sizeof(kUnexpectedMessage));
      return fail(ErrorCode::TlsFailed, notTls(peer_, context_->role()));
    }
    handshakeBytes_ += bytes.size();
    if (handshakeBytes_ > kMaxHandshake)
      return fail(ErrorCode::TlsFailed, formatted("{}: the handshake is longer than {} bytes", peer_, kMaxHandshake));
  }
  if (BIO_write(session_->in, bytes.data(), static_cast<int>(bytes.size())) != static_cast<int>(bytes.size())) {
    return fail(ErrorCode::NetworkException, peer_ + ": out of memory for received data");
  }
  return established_ ? Status() : handshake();
}

Status TlsEngine::handshake() {
  if (established_) return {};
  const ForkGuard noFork;
  ERR_clear_error();
  const int done = SSL_do_handshake(session_->ssl.get());
  if (done == 1) {
    established_ = true;
    return {};
  }
  const int error = SSL_get_error(session_->ssl.get(), done);
  if (error == SSL_ERROR_WANT_READ || error == SSL_ERROR_WANT_WRITE) return {};
  if (error == SSL_ERROR_ZERO_RETURN) {
    peerClosed_ = true;
    return fail(endOfStream());
  }
  return fail(failure());
}

Result<std::size_t> TlsEngine::read(std::span<std::byte> room) {
  std::optional<ForkGuard> noFork;
  if (!flowing_) noFork.emplace();  // session tickets come first; decrypting data takes no lock
  ERR_clear_error();
  std::size_t count = 0;
  const int done = SSL_read_ex(session_->ssl.get(), room.data(), room.size(), &count);
  // OpenSSL would reject each renegotiation with an alert and continue indefinitely.
  if (session_->handshakes > 1 && SSL_version(session_->ssl.get()) < TLS1_3_VERSION) {
    return fail(ErrorCode::NetworkException,
                peer_ + ": the peer tried to renegotiate the TLS session, which is not supported");
  }
  if (done == 1) {
    flowing_ = true;
    return count;
  }
  const int error = SSL_get_error(session_->ssl.get(), done);
  if (error == SSL_ERROR_WANT_READ || error == SSL_ERROR_WANT_WRITE) {
    KLAMM_TRY(writeHeldBack());
    return std::size_t{0};
  }
  if (error == SSL_ERROR_ZERO_RETURN) {
    peerClosed_ = true;
    return std::size_t{0};
  }
  return fail(failure());
}

Status TlsEngine::write(BytesView plain) {
  while (!plain.empty() && heldBack_.empty()) {
    ERR_clear_error();
    std::size_t count = 0;
    const int done = SSL_write_ex(session_->ssl.get(), plain.data(), plain.size(), &count);
    if (done == 1) {
      plain = plain.subspan(count);
      continue;
    }
    // A memory BIO never blocks, but OpenSSL must read the rest of a key update before it can write.
    if (SSL_get_error(session_->ssl.get(), done) != SSL_ERROR_WANT_READ) return fail(failure());
    break;
  }
  heldBack_.insert(heldBack_.end(), plain.begin(), plain.end());
  return {};
}

Status TlsEngine::writeHeldBack() {
  if (heldBack_.empty()) return {};
  const std::vector<std::byte> plain = std::exchange(heldBack_, {});
  return write(plain);
}

BytesView TlsEngine::toSend() const {
  char* data = nullptr;
  const long length = BIO_get_mem_data(session_->out, &data);
  return BytesView(reinterpret_cast<const std::byte*>(data), static_cast<std::size_t>(length)).subspan(sent_);
}

void TlsEngine::onSent(std::size_t count) {
  sent_ += count;
  if (!toSend().empty()) return;
  (void)BIO_reset(session_->out);
  sent_ = 0;
}

void TlsEngine::sendCloseNotify() {
  ERR_clear_error();
  if (established_) (void)SSL_shutdown(session_->ssl.get());
}

Error TlsEngine::failure() const {
  const ForkGuard noFork;
  FailureText description = describeFailure({session_->ssl.get(), context_.get(), peer_});
  return Error(flowing_ || description.isRetriableFailure ? ErrorCode::NetworkException : ErrorCode::TlsFailed,
               std::move(description.text));
}

Error TlsEngine::endOfStream() const {
  if (flowing_) return Error(ErrorCode::NetworkException, "the peer closed the connection");
  return Error(ErrorCode::NetworkException, earlyEnd(peer_, *context_, established_, handshakeBytes_));
}

std::string TlsEngine::peerSubject() const {
  const ForkGuard noFork;
  const CertificateOwner certificate(SSL_get1_peer_certificate(session_->ssl.get()));
  if (!certificate) return {};
  std::string subject = subjectOf(X509_get_subject_name(certificate.get()));
  return subject.empty() ? kEmptySubject : subject;
}

std::optional<std::int64_t> TlsEngine::peerExpiry() const {
  const ForkGuard noFork;
  const CertificateOwner certificate(SSL_get1_peer_certificate(session_->ssl.get()));
  std::tm time = {};
  if (!certificate || ASN1_TIME_to_tm(X509_get0_notAfter(certificate.get()), &time) != 1) return std::nullopt;
  return std::int64_t{::timegm(&time)} * 1000;
}

}  // namespace klamm::net
