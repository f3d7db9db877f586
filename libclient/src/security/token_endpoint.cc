#include "security/token_endpoint.h"

#include "base/encoding.h"
#include "base/format.h"
#include "base/url.h"

namespace klamm::security {

Result<HttpRequest> requestFor(std::string_view key, const std::string& url, const JaasConfig& jaas, const Log& log) {
  const Url parts = Url::parse(url);
  if (!parts.isHttp())
    return fail(ErrorCode::InvalidClientConfig, formatted("{} must be an https:, http: or file: URL", key));
  KLAMM_TRY(loadCurl());
  HttpRequest request{.url = url};
  if (!parts.hasScheme("https")) return request;
  const auto option = [jaas](std::string_view name) {
    return name.ends_with("store.type") ? jaas.option(name).value_or("JKS") : jaas.option(name);
  };
  auto tls = net::tlsSettings(option, net::TlsRole::Client, ErrorCode::InvalidClientConfig);
  if (!tls) return fail(tls.error().code(), "sasl.jaas.config: " + tls.error().context());
  if (!tls->checkHost || !tls->cipherSuites.empty()) {  // Java ignores them too
    log.warn("ssl.cipher.suites and ssl.endpoint.identification.algorithm in sasl.jaas.config have no effect on {}",
             printableUrl(url));
  }
  request.tls = *std::move(tls);
  request.tls.checkHost = true;
  request.tlsKeys = option;
  return request;
}

ErrorCode errorCodeOf(const HttpResponse& response) noexcept {
  const long status = response.status;
  const bool isFinal = (status >= 300 && status <= 415 && status != 408) || status == 501 || status == 505;
  return isFinal ? ErrorCode::SaslAuthenticationFailed : ErrorCode::NetworkException;
}

std::optional<std::string> pathOfFileUrl(std::string_view url) {
  const Url parts = Url::parse(url);
  if (!parts.hasScheme("file")) return std::nullopt;
  // A file's name may contain ? and #.
  return urlDecoded(Url{.path = parts.path, .query = parts.query, .fragment = parts.fragment}.text());
}

}  // namespace klamm::security
