#include "http/client.h"

#include <fmt/format.h>

#include "http/curl.h"

namespace klamm {

Result<HttpResponse> sendHttp(const HttpRequest& request, const std::atomic<bool>& cancelled) {
  Result<HttpResponse> response = sendWithCurl(request, cancelled);
  if (response) return response;
  return fail(response.error().code(),
              fmt::format("the request to {} failed: {}", printableUrl(request.url), response.error().context()));
}

std::string printableUrl(std::string_view url) {
  std::string text(url.substr(0, url.find_first_of("?#")));
  const std::size_t slashes = text.find("//");
  if (slashes == std::string::npos) return text;
  const std::size_t at = text.rfind('@', text.find('/', slashes + 2));
  if (at != std::string::npos && at > slashes) text.erase(slashes + 2, at - slashes - 1);
  return text;
}

}  // namespace klamm
