#pragma once
// The HTTP client. It uses libcurl, which is loaded on first use.
// Threading: any thread that may block.

#include <klamm/error.h>

#include <atomic>
#include <cstddef>
#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "base/clock.h"
#include "base/result.h"
#include "net/tls/settings.h"

namespace klamm {

/// Part of the error if a server accepts the connection and then stays silent.
inline constexpr std::string_view kNoResponse = "no response in";

struct HttpRequest {
  std::string method = "GET";
  std::string url = {};
  std::vector<std::string> headers = {};  ///< each as "Name: value"
  std::string body = {};
  Millis connectTimeout{10'000};
  Millis readTimeout{10'000};  ///< for the whole response, once connected
  bool useProxy = true;        ///< honours https_proxy and similar variables
  net::TlsSettings tls = {};
  net::TlsLookUp tlsKeys = {};  ///< if set, each attempt reads the stores again, and uses `tls` only if that fails
  Millis totalTimeout{0};       ///< for connecting and reading together; 0 is no limit
  std::size_t maxResponseBytes = std::size_t{1} << 20U;
  std::function<bool()> isInterrupted = {};  ///< ends this one request, as sendHttp()'s `cancelled` does
};

struct HttpResponse {
  long status = 0;
  std::string body = {};

  [[nodiscard]] bool succeeded() const noexcept { return status == 200 || status == 201; }
};

/// Fails with InvalidClientConfig and a message that names the package to install.
[[nodiscard]] Status loadCurl();
/// Makes one attempt and follows no redirect. Any status is a result. Fails with NetworkException if a retry may
/// succeed, and with SaslAuthenticationFailed for a bad URL or certificate. Returns within about 20 ms once `cancelled`
/// is set.
[[nodiscard]] Result<HttpResponse> sendHttp(const HttpRequest& request, const std::atomic<bool>& cancelled);
/// sendHttp(), or a test's replacement.
using HttpSender = std::function<Result<HttpResponse>(const HttpRequest&, const std::atomic<bool>&)>;

/// Returns true if a NetworkException of sendHttp() means that the server has refused the TLS session, or does not
/// speak TLS. libcurl gives these the same codes as a lost connection.
[[nodiscard]] bool isTlsRefusal(const Error& error);

}  // namespace klamm
