#include "faults/http.h"

#include <fmt/format.h>

#include <cstdio>
#include <utility>

#include "faults/injector.h"
#include "http_server/server.h"

namespace klamm::broker::faults {
namespace {

constexpr int kOk = 200;
constexpr int kBadRequest = 400;
constexpr int kForbidden = 403;
constexpr int kNotFound = 404;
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

[[nodiscard]] http::Response serve(Injector& injector, const http::Request& request) {
  if (request.path != "/") return {kNotFound, "the only path is /\n"};
  if (request.method == "GET") return {kOk, describeCommands()};
  // Any web page can make a browser post to a loopback address.
  if (request.headers.contains("origin")) return {kForbidden, "requests from web pages are not allowed\n"};
  const auto output = injector.run(request.body);
  if (output) return {kOk, *output};
  return {statusOf(output.error().code()), output.error().context() + "\n"};
}

class Endpoint final : public HttpEndpoint {
 public:
  explicit Endpoint(std::unique_ptr<http::Server> server) : server_(std::move(server)) {}
  std::string url() const override { return server_->url(); }

 private:
  std::unique_ptr<http::Server> server_;
};

}  // namespace

Result<std::unique_ptr<HttpEndpoint>> HttpEndpoint::open(Injector& injector, std::uint16_t port) {
  KLAMM_TRY_ASSIGN(auto server,
                   http::Server::open({.purpose = "fault commands", .port = port, .maxBodyBytes = kMaxScenarioBytes},
                                      [&injector](const http::Request& request) { return serve(injector, request); }));
  return std::make_unique<Endpoint>(std::move(server));
}

Result<std::string> post(const std::string& url, std::string_view scenario) {
  char host[256] = {};
  int port = 0;
  if (std::sscanf(url.c_str(), "http://%255[^:/]:%6d", host, &port) != 2 || port < 1 || port > 65535)
    return fail(ErrorCode::IllegalArgument, fmt::format("expected a URL such as http://127.0.0.1:9000, got '{}'", url));
  constexpr std::chrono::hours kTimeout{2};  // longer than any single command may wait
  const auto response = http::post(host, port, std::string(scenario), kTimeout);
  if (!response) return fail(ErrorCode::NetworkException, fmt::format("the fault endpoint {} is not responding", url));
  if (response->status == kOk) return response->body;
  return fail(errorOf(response->status), response->body.substr(0, response->body.find('\n')));
}

}  // namespace klamm::broker::faults
