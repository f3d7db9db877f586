#include "http/client.h"

#include <fmt/format.h>

#include <algorithm>
#include <cerrno>
#include <charconv>
#include <fstream>
#include <system_error>

#include "http/curl.h"

namespace klamm {

Result<HttpResponse> sendHttp(const HttpRequest& request, const std::atomic<bool>& cancelled) {
  Result<HttpResponse> response = sendWithCurl(request, cancelled);
  if (response) return response;
  return fail(response.error().code(),
              fmt::format("the request to {} failed: {}", printableUrl(request.url), response.error().context()));
}

Result<std::string> readSmallFile(const std::string& path, ErrorCode code) {
  std::ifstream file(path, std::ios::binary);
  std::string text;
  char part[4096];
  while (file.read(part, sizeof(part)) || file.gcount() > 0) {
    text.append(part, static_cast<std::size_t>(file.gcount()));
    if (text.size() > kMaxFetchedBytes) return fail(code, fmt::format("{} is larger than 1 MiB", path));
  }
  if (file.is_open() && !file.bad()) return text;
  return fail(code, fmt::format("cannot read {}: {}", path, std::generic_category().message(errno)));
}

std::string urlDecoded(std::string_view text) {
  std::string result;
  for (std::size_t at = 0; at < text.size(); ++at) {
    unsigned byte = 0;
    const char* digits = text.data() + at + 1;
    const bool isEscape =
        text[at] == '%' && at + 2 < text.size() && std::from_chars(digits, digits + 2, byte, 16).ptr == digits + 2;
    result += isEscape ? static_cast<char>(byte) : text[at];
    if (isEscape) at += 2;
  }
  return result;
}

std::string urlEncoded(std::string_view text) {
  std::string result;
  for (const char c : text) {
    const bool isAlphanumeric = (c >= 'A' && c <= 'Z') || (c >= 'a' && c <= 'z') || (c >= '0' && c <= '9');
    if (isAlphanumeric || c == '-' || c == '_' || c == '.' || c == '~')
      result += c;
    else
      result += fmt::format("%{:02X}", static_cast<unsigned char>(c));
  }
  return result;
}

std::string printableUrl(std::string_view url) {
  std::string text(url.substr(0, url.find_first_of("?#")));
  const std::size_t slashes = text.find("//");
  if (slashes == std::string::npos) return text;
  const std::size_t at = text.rfind('@', text.find('/', slashes + 2));
  if (at != std::string::npos && at > slashes) text.erase(slashes + 2, at - slashes - 1);
  return text;
}

std::string printableText(std::string_view text, std::size_t maxLength) {
  std::string line(text.substr(0, maxLength));
  std::replace_if(line.begin(), line.end(), [](char c) { return c < ' ' || c > '~'; }, ' ');
  return text.size() > maxLength ? line + "..." : line;
}

}  // namespace klamm
