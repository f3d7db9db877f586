// Boost.Beast parses the messages. Only this file includes it, and none of its networking.
#include "http_server/messages.h"

#include <algorithm>
#include <boost/beast/http/parser.hpp>
#include <boost/beast/http/string_body.hpp>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/encoding.h"
#include "base/format.h"
#include "base/text.h"
#include "http_server/host.h"

namespace klamm::broker::http {
namespace {

namespace beast = boost::beast::http;
using ParseError = boost::beast::error_code;

constexpr std::size_t kMaxHeadBytes = 32 * 1024;
constexpr std::size_t kMaxLineBytes = 8 * 1024;
constexpr std::size_t kMaxResponseBytes = 64 * 1024 * 1024;

[[nodiscard]] std::string_view view(boost::beast::string_view text) { return {text.data(), text.size()}; }

/// Passes a stream's bytes to the parser. The error is partial_message if they end early.
template <bool kIsRequest>
class Reader {
 public:
  Reader(BoundedStream& stream, Millis timeout, std::size_t maxBodyBytes) : stream_(stream) {
    stream.allow(timeout, 2 * (kMaxHeadBytes + maxBodyBytes));  // chunks add framing
    parser_.header_limit(kMaxHeadBytes);
    parser_.body_limit(maxBodyBytes);
  }

  [[nodiscard]] ParseError readHead() {
    ParseError error;
    while (!error && !parser_.is_header_done()) error = step();
    return parsedBytes_ > kMaxHeadBytes ? beast::error::header_limit : error;  // old versions limit each step only
  }
  [[nodiscard]] ParseError readBody() {
    ParseError error;
    parser_.eager(true);
    while (!error && !parser_.is_done()) error = step();
    return error;
  }
  [[nodiscard]] auto& message() { return parser_.get(); }

 private:
  [[nodiscard]] ParseError step() {
    ParseError error = beast::error::need_more;
    if (!input_.empty()) {
      const std::size_t parsed = parser_.put(boost::asio::const_buffer(input_.data(), input_.size()), error);
      input_.erase(0, parsed);
      parsedBytes_ += parsed;
    }
    if (error != beast::error::need_more) return error;
    if (input_.size() > kMaxHeadBytes) return beast::error::header_limit;  // also a chunk's size line, or trailers
    return stream_.receive(input_) ? ParseError() : beast::error::partial_message;
  }

  BoundedStream& stream_;
  beast::parser<kIsRequest, beast::string_body> parser_;
  std::string input_;
  std::size_t parsedBytes_ = 0;
};

/// Returns the text before the first separator, and removes both from `text`.
std::string_view takeUntil(std::string_view& text, char separator) {
  const std::string_view part = text.substr(0, text.find(separator));
  text.remove_prefix(std::min(part.size() + 1, text.size()));
  return part;
}

/// Keeps the first value of each name.
[[nodiscard]] Fields parseQuery(std::string query) {
  std::ranges::replace(query, '+', ' ');
  Fields fields;
  for (std::string_view rest = query; !rest.empty();) {
    std::string_view value = takeUntil(rest, '&');
    const std::string_view name = takeUntil(value, '=');
    if (!name.empty()) fields.emplace(urlDecoded(name), urlDecoded(value));
  }
  return fields;
}

[[nodiscard]] Request convert(const beast::request_header<>& head) {
  std::string_view query = view(head.target());
  const std::string_view path = takeUntil(query, '?');
  Request request{.method = head.method() == beast::verb::head ? "GET" : std::string(view(head.method_string())),
                  .path = urlDecoded(path),
                  .query = parseQuery(std::string(query)),
                  .segments = segmentsOf(path)};
  for (const auto& field : head) {
    if (field.name() == beast::field::cookie) continue;
    const std::string_view value = view(field.value());
    if (const auto [entry, isNew] = request.headers.emplace(lowerCase(view(field.name_string())), value); !isNew)
      entry->second.append(", ").append(value);
  }
  return request;
}

[[nodiscard]] std::optional<Response> refusalOf(const beast::request_header<>& head, const Request& request,
                                                const ServerOptions& options) {
  if (head.target().size() > kMaxLineBytes) return Response{414, "the URL exceeds 8 KiB\n"};
  for (const auto& field : head) {  // browsers send the cookies of all servers on this host
    if (field.name() != beast::field::cookie && field.name_string().size() + field.value().size() > kMaxLineBytes)
      return Response{431, "a header exceeds 8 KiB\n"};
  }
  if (head.count(beast::field::host) != 1) return Response{400, "the request must have one Host header\n"};
  if (!isAllowedHost(request.header("host"), options))
    return Response{403, "the name in the Host header is not allowed; send 'Host: localhost'\n"};
  const std::string methods = options.allowsPutAndDelete ? "GET, HEAD, POST, PUT, DELETE" : "GET, HEAD, POST";
  if (std::ranges::count(splitList(methods), request.method) == 0)
    return Response{.status = 405, .body = "use one of " + methods + "\n", .headers = {{"Allow", methods}}};
  if (request.headers.contains("content-encoding") ||
      lowerCase(request.header("content-type")).starts_with("multipart/form-data"))
    return Response{415, "the body must not be compressed or a multipart form\n"};
  if (request.headers.contains("transfer-encoding") && lowerCase(request.header("transfer-encoding")) != "chunked")
    return Response{400, "the only supported Transfer-Encoding is chunked\n"};
  return std::nullopt;
}

}  // namespace

std::vector<std::string> segmentsOf(std::string_view target) {
  std::string_view path = takeUntil(target, '?');
  while (path.starts_with('/')) path.remove_prefix(1);
  while (path.ends_with('/')) path.remove_suffix(1);
  std::vector<std::string> segments;
  while (!path.empty()) segments.push_back(urlDecoded(takeUntil(path, '/')));
  return segments;
}

std::optional<ReceivedRequest> readRequest(BoundedStream& stream, const ServerOptions& options) {
  Reader<true> reader(stream, options.timeout, options.maxBodyBytes);
  ParseError error = reader.readHead();
  if (error == beast::error::partial_message) return std::nullopt;
  auto& message = reader.message();
  ReceivedRequest received{.isHead = message.method() == beast::verb::head};
  const auto refuse = [&received](Response response) {
    return ReceivedRequest{{}, received.isHead, std::move(response)};
  };
  if (error == beast::error::header_limit) return refuse({431, "the headers exceed 32 KiB\n"});
  if (error && error != beast::error::body_limit) return refuse({400, "the request is not valid HTTP/1.1\n"});

  received.request = convert(message);  // before the body, whose trailers must not count as headers
  if (auto refusal = refusalOf(message, received.request, options)) return refuse(*std::move(refusal));
  if (message.method() != beast::verb::post && message.method() != beast::verb::put) return received;

  if (!error && message.version() == 11 && lowerCase(received.request.header("expect")) == "100-continue")
    stream.send("HTTP/1.1 100 Continue\r\n\r\n");
  if (!error) error = reader.readBody();
  if (error == beast::error::body_limit)
    return refuse({413, formatted("the body must have at most {} bytes\n", options.maxBodyBytes)});
  if (error) return refuse({400, "the body is incomplete or malformed\n"});
  received.request.body = std::move(message.body());
  return received;
}

void writeResponse(BoundedStream& stream, Response response, bool isHead, const ServerOptions& options) {
  response.headers.emplace("Content-Type", response.contentType);
  response.headers.insert(options.headers.begin(), options.headers.end());
  const auto reason = beast::obsolete_reason(beast::int_to_status(static_cast<unsigned>(response.status)));
  std::string head = formatted("HTTP/1.1 {} {}\r\nConnection: close\r\nContent-Length: {}\r\n", response.status,
                               view(reason), response.body.size());
  for (const auto& [name, value] : response.headers) head += formatted("{}: {}\r\n", name, value);
  stream.allow(options.timeout);
  if (stream.send(head + "\r\n") && !isHead) stream.send(response.body);
}

std::optional<Response> readResponse(BoundedStream& stream, Millis timeout) {
  Reader<false> reader(stream, timeout, kMaxResponseBytes);
  if (reader.readHead() || reader.readBody()) return std::nullopt;
  return Response{static_cast<int>(reader.message().result_int()), std::move(reader.message().body())};
}

}  // namespace klamm::broker::http
