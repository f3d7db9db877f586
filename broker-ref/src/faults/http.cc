#include "faults/http.h"

#include <utility>

#include "base/encoding.h"
#include "base/format.h"
#include "base/text.h"
#include "base/url.h"
#include "faults/injector.h"
#include "http_server/server.h"
#include "security/crypto.h"

namespace klamm::broker::faults {
namespace {

constexpr int kOk = 200;
constexpr int kBadRequest = 400;
constexpr int kForbidden = 403;
constexpr int kConflict = 409;
constexpr int kTooLarge = 413;
constexpr int kTimedOut = 504;

[[nodiscard]] int statusOf(ErrorCode error) {
  if (error == ErrorCode::IllegalArgument) return kBadRequest;
  return error == ErrorCode::RequestTimedOut ? kTimedOut : kConflict;
}

[[nodiscard]] ErrorCode errorOf(int status) {
  if (status == kBadRequest || status == kTooLarge) return ErrorCode::IllegalArgument;
  return status == kTimedOut ? ErrorCode::RequestTimedOut : ErrorCode::IllegalState;
}

[[nodiscard]] http::Response serve(Injector& injector, const std::string& secret, const http::Request& request) {
  if (request.segments.size() != 1 || !security::secretsEqual(request.segments.front(), secret))
    return {kForbidden, "use the whole URL of the fault endpoint: its path is a secret that changes with each start\n"};
  if (request.method == "GET") return {kOk, describeCommands()};
  // Any web page can make a browser post to a loopback address.
  if (request.headers.contains("origin")) return {kForbidden, "requests from web pages are not allowed\n"};
  const auto output = injector.run(request.body);
  if (output) return {kOk, *output};
  return {statusOf(output.error().code()), output.error().context() + "\n"};
}

class Endpoint final : public HttpEndpoint {
 public:
  Endpoint(std::unique_ptr<http::Server> server, std::string secret)
      : server_(std::move(server)), secret_(std::move(secret)) {}
  std::string url() const override { return server_->url() + "/" + secret_; }

 private:
  std::unique_ptr<http::Server> server_;
  std::string secret_;
};

}  // namespace

Result<std::unique_ptr<HttpEndpoint>> HttpEndpoint::open(Injector& injector, std::uint16_t port) {
  constexpr std::size_t kSecretBytes = 18;
  const std::string secret = toBase64Url(security::randomBytes(kSecretBytes));
  KLAMM_TRY_ASSIGN(auto server,
                   http::Server::open(
                       {.purpose = "fault commands", .port = port, .maxBodyBytes = kMaxScenarioBytes},
                       [&injector, secret](const http::Request& request) { return serve(injector, secret, request); }));
  return std::make_unique<Endpoint>(std::move(server), secret);
}

Result<std::string> post(const std::string& url, std::string_view scenario) {
  const Url parts = Url::parse(url);
  const std::uint16_t port = parseDecimal<std::uint16_t>(parts.port.value_or("")).value_or(0);
  if (!parts.hasScheme("http") || parts.host.empty() || port == 0 || parts.path.empty())
    return fail(ErrorCode::IllegalArgument, "expected the whole URL of a fault endpoint: http://HOST:PORT/SECRET");
  constexpr std::chrono::hours kTimeout{2};  // longer than any single command may wait
  const auto response = http::post(parts.host, port, trimmed(parts.path), std::string(scenario), kTimeout);
  if (!response)
    return fail(ErrorCode::NetworkException, formatted("the fault endpoint at {} is not responding", parts.address()));
  if (response->status == kOk) return response->body;
  return fail(errorOf(response->status), response->body.substr(0, response->body.find('\n')));
}

}  // namespace klamm::broker::faults
