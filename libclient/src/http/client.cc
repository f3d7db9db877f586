#include "http/client.h"

#include "base/fork_guard.h"
#include "base/format.h"
#include "base/peer_text.h"
#include "base/platform/system.h"
#include "base/url.h"
#include "net/tls/failure.h"

#ifdef KLAMM_HAS_CURL

#include <curl/curl.h>

#include <cstdlib>
#include <filesystem>
#include <new>
#include <string>
#include <system_error>
#include <utility>

#include "base/never_destroyed.h"
#include "base/process.h"
#include "base/shared_library.h"
#include "base/text.h"
#include "base/time_limit.h"
#include "net/tls/context.h"

namespace klamm {
namespace {

// clang-format off
#define KLAMM_CURL_FUNCTIONS(X)                                                                                    \
  X(global_init) X(easy_init) X(easy_setopt) X(easy_getinfo) X(easy_strerror) X(easy_cleanup) X(slist_append)      \
  X(slist_free_all) X(multi_init) X(multi_add_handle) X(multi_perform) X(multi_poll) X(multi_info_read)            \
  X(multi_remove_handle) X(multi_cleanup)
// clang-format on

struct Curl {
#define KLAMM_DECLARE(name) decltype(&::curl_##name) name = nullptr;
  KLAMM_CURL_FUNCTIONS(KLAMM_DECLARE)
#undef KLAMM_DECLARE
};

Result<Curl> bindCurl() {
  KLAMM_TRY_ASSIGN(const SharedLibrary library, SharedLibrary::load(platform::kCurl, "HTTP"));
  Curl curl;
#define KLAMM_BIND(name) KLAMM_TRY(library.bind("curl_" #name, curl.name));
  KLAMM_CURL_FUNCTIONS(KLAMM_BIND)
#undef KLAMM_BIND
  if (const CURLcode code = curl.global_init(CURL_GLOBAL_DEFAULT); code != CURLE_OK)
    return fail(ErrorCode::InvalidClientConfig, formatted("libcurl cannot start: {}", curl.easy_strerror(code)));
  return curl;
}

/// Initializes libcurl once, because older versions cannot do that on two threads at a time.
const Result<Curl>& loadedCurl() {
  static NeverDestroyed<Result<Curl>> curl(bindCurl());
  return *curl;
}

/// Returns the stores as they are on disk now, unless they are unusable, as in the middle of a renewal.
net::TlsSettings currentTls(const HttpRequest& request) {
  if (!request.tlsKeys) return request.tls;
  bool hasFile = false;
  for (const std::string_view key : {"ssl.truststore.location", "ssl.keystore.location"}) {
    const std::string path(trimmed(request.tlsKeys(key).value_or("")));
    std::error_code error;
    if (!path.empty() && !std::filesystem::is_regular_file(path, error)) return request.tls;  // a pipe would block
    hasFile = hasFile || !path.empty();
  }
  if (!hasFile) return request.tls;
  auto tls = net::tlsSettings(request.tlsKeys, net::TlsRole::Client, ErrorCode::InvalidClientConfig);
  if (!tls) return request.tls;
  tls->cipherSuites.clear();  // they have no effect here, so an unknown one must not block a renewal
  if (!net::TlsContext::make(*tls, net::TlsRole::Client, ErrorCode::InvalidClientConfig)) return request.tls;
  tls->checkHost = request.tls.checkHost;
  return *std::move(tls);
}

/// One request. It uses the multi interface, which can be left at any time. Threading: one thread.
class Transfer {
 public:
  Transfer(const Curl& curl, const HttpRequest& request)
      : curl_(curl), request_(request), tls_(currentTls(request)), easy_(curl.easy_init()), multi_(curl.multi_init()) {}
  ~Transfer() {
    curl_.multi_remove_handle(multi_, easy_);
    curl_.easy_cleanup(easy_);
    curl_.multi_cleanup(multi_);
    curl_.slist_free_all(headers_);
  }
  Transfer(const Transfer&) = delete;
  Transfer& operator=(const Transfer&) = delete;

  Result<HttpResponse> run(const std::atomic<bool>& cancelled) {
    if (easy_ == nullptr || multi_ == nullptr) throw std::bad_alloc();
    KLAMM_TRY(addHeaders());
    setOptions();
    setTlsOptions();
    if (optionError_ != CURLE_OK) return failure(optionError_);
    if (curl_.multi_add_handle(multi_, easy_) != CURLM_OK) throw std::bad_alloc();
    KLAMM_TRY(await(cancelled));
    curl_.easy_getinfo(easy_, CURLINFO_RESPONSE_CODE, &response_.status);
    return std::move(response_);
  }

 private:
  template <class Value>
  void set(CURLoption option, Value value) {
    if (const CURLcode code = curl_.easy_setopt(easy_, option, value); code != CURLE_OK) optionError_ = code;
  }
  void setBlob(CURLoption option, std::string text) {
    curl_blob blob{text.data(), text.size(), CURL_BLOB_COPY};
    set(option, &blob);
  }

  Status addHeaders() {
    for (const std::string& header : request_.headers) {
      if (header.find_first_of("\r\n") != std::string::npos)
        return fail(ErrorCode::SaslAuthenticationFailed, "a header contains a line break");
      curl_slist* longer = curl_.slist_append(headers_, header.c_str());
      if (longer == nullptr) throw std::bad_alloc();
      headers_ = longer;
    }
    return {};
  }

  void setOptions() {
    set(CURLOPT_URL, request_.url.c_str());
    set(CURLOPT_CUSTOMREQUEST, request_.method.c_str());
    if (request_.method != "GET") set(CURLOPT_POSTFIELDS, request_.body.c_str());
    set(CURLOPT_HTTPHEADER, headers_);
    set(CURLOPT_USERAGENT, "klamm");
    if (!request_.useProxy) set(CURLOPT_PROXY, "");
    set(CURLOPT_CONNECTTIMEOUT_MS, static_cast<long>(request_.connectTimeout.count()));
    set(CURLOPT_TIMEOUT_MS, static_cast<long>(request_.totalTimeout.count()));
    set(CURLOPT_NOSIGNAL, 1L);
    set(CURLOPT_ERRORBUFFER, cause_);
    set(CURLOPT_WRITEFUNCTION, &Transfer::receive);
    set(CURLOPT_WRITEDATA, this);
#if LIBCURL_VERSION_NUM >= 0x075700
    curl_.easy_setopt(easy_, CURLOPT_QUICK_EXIT, 1L);  // otherwise the cleanup waits for a name lookup that hangs
#endif
  }

  void setTlsOptions() {
    const net::TlsSettings& tls = tls_;
    const long lowest = tls.tls12 ? CURL_SSLVERSION_TLSv1_2 : CURL_SSLVERSION_TLSv1_3;
    const long highest = tls.tls13 ? CURL_SSLVERSION_MAX_DEFAULT : CURL_SSLVERSION_MAX_TLSv1_2;
    set(CURLOPT_SSLVERSION, lowest | highest);
    if (!tls.checkHost) set(CURLOPT_SSL_VERIFYHOST, 0L);
    if (tls.trusted) {  // replaces the system's certificates
      set(CURLOPT_CAINFO, static_cast<const char*>(nullptr));
      set(CURLOPT_CAPATH, static_cast<const char*>(nullptr));
      setBlob(CURLOPT_CAINFO_BLOB, *tls.trusted);
    } else {  // OpenSSL honours these for connections to brokers, but libcurl does not
      if (const char* file = platform::trustedVariable("SSL_CERT_FILE")) set(CURLOPT_CAINFO, file);
      if (const char* folder = platform::trustedVariable("SSL_CERT_DIR")) set(CURLOPT_CAPATH, folder);
    }
    if (tls.privateKey && tls.certificateChain) {
      setBlob(CURLOPT_SSLCERT_BLOB, *tls.certificateChain);
      setBlob(CURLOPT_SSLKEY_BLOB, *tls.privateKey);
      set(CURLOPT_KEYPASSWD, tls.keyPassword.c_str());  // even if empty, so that OpenSSL never prompts
    }
  }

  static std::size_t receive(char* bytes, std::size_t, std::size_t count, void* target) noexcept {
    auto& transfer = *static_cast<Transfer*>(target);
    std::string& body = transfer.response_.body;
    if (body.size() + count > transfer.request_.maxResponseBytes) return 0;
    try {
      body.append(bytes, count);
      return count;
    } catch (const std::bad_alloc&) {
      return 0;
    }
  }

  Status await(const std::atomic<bool>& cancelled) {
    constexpr int kPollMillis = 20;
    TimePoint deadline = TimePoint::max();
    while (!cancelled && !(request_.isInterrupted && request_.isInterrupted())) {
      int count = 0;
      if (curl_.multi_perform(multi_, &count) != CURLM_OK) break;
      if (const CURLMsg* done = curl_.multi_info_read(multi_, &count))
        return done->data.result == CURLE_OK ? Status() : failure(done->data.result);
      curl_off_t connectedAfter = 0;
      curl_.easy_getinfo(easy_, CURLINFO_PRETRANSFER_TIME_T, &connectedAfter);
      const TimePoint now = systemClock().now();
      if (connectedAfter > 0 && deadline == TimePoint::max()) deadline = after(now, request_.readTimeout);
      if (now >= deadline)
        return fail(ErrorCode::NetworkException, formatted("{} {} ms", kNoResponse, request_.readTimeout.count()));
      if (curl_.multi_poll(multi_, nullptr, 0, kPollMillis, nullptr) != CURLM_OK) break;
    }
    return fail(ErrorCode::NetworkException, "it was interrupted");
  }

  [[nodiscard]] std::unexpected<Error> failure(CURLcode code) const {
    const std::string cause = cause_[0] != '\0' ? printableText(cause_) : curl_.easy_strerror(code);
    switch (code) {
      case CURLE_WRITE_ERROR:
        return fail(ErrorCode::NetworkException,
                    formatted("the response is larger than {} MiB", request_.maxResponseBytes >> 20U));
      case CURLE_PEER_FAILED_VERIFICATION:
      case CURLE_SSL_CACERT_BADFILE:
      case CURLE_SSL_CERTPROBLEM:
      case CURLE_UNKNOWN_OPTION:
      case CURLE_UNSUPPORTED_PROTOCOL:
      case CURLE_URL_MALFORMAT:
        return fail(ErrorCode::SaslAuthenticationFailed, cause);
      default:
        return fail(ErrorCode::NetworkException, cause);
    }
  }

  const Curl& curl_;
  const HttpRequest& request_;
  const net::TlsSettings tls_;
  CURL* const easy_;
  CURLM* const multi_;
  curl_slist* headers_ = nullptr;
  CURLcode optionError_ = CURLE_OK;
  char cause_[CURL_ERROR_SIZE] = {};
  HttpResponse response_;
};

}  // namespace

Status loadCurl() {
  const ForkGuard noFork;
  KLAMM_TRY(SharedLibrary::load(platform::kCurl, "HTTP"));  // loadedCurl() would remember a transient failure
  return loadedCurl() ? Status() : fail(loadedCurl().error());
}

static Result<HttpResponse> sendWithCurl(const HttpRequest& request, const std::atomic<bool>& cancelled) {
  const ForkGuard noFork;
  if (!loadedCurl()) return fail(loadedCurl().error());
  const WithoutSigpipe withoutSigpipe;
  return Transfer(*loadedCurl(), request).run(cancelled);
}

#else

namespace klamm {

Status loadCurl() {
  return fail(ErrorCode::InvalidClientConfig,
              "HTTP needs libcurl; install the package libcurl4-openssl-dev and build Klamm again");
}

static Result<HttpResponse> sendWithCurl(const HttpRequest&, const std::atomic<bool>&) {
  return fail(loadCurl().error());
}

#endif

Result<HttpResponse> sendHttp(const HttpRequest& request, const std::atomic<bool>& cancelled) {
  Result<HttpResponse> response = sendWithCurl(request, cancelled);
  if (response) return response;
  return fail(response.error().code(),
              formatted("the request to {} failed: {}", printableUrl(request.url), response.error().context()));
}

bool isTlsRefusal(const Error& error) { return net::quotesTlsRefusal(error.context()); }

}  // namespace klamm
