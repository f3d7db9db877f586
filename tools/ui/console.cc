#include "ui/console.h"

#include <klamm/exceptions.h>

#include <stdexcept>

#include "base/encoding.h"
#include "base/platform/heap.h"
#include "http_server/host.h"
#include "http_server/server.h"
#include "inspect/exporter.h"
#include "security/crypto.h"
#include "ui/actions.h"
#include "ui/assets.h"
#include "ui/collector.h"
#include "ui/pages.h"
#include "ui/writes.h"

namespace klamm::tools::ui {
namespace {

namespace http = broker::http;

constexpr int kOk = 200;
constexpr int kBadRequest = 400;
constexpr int kUnauthorized = 401;
constexpr int kForbidden = 403;
constexpr int kNotFound = 404;
constexpr int kBadGateway = 502;
constexpr int kUnavailable = 503;
constexpr int kGatewayTimeout = 504;
constexpr std::size_t kTokenBytes = 24;
constexpr std::string_view kApi = "/api/";

http::ServerOptions serverOptions(const ConsoleOptions& options) {
  return {.purpose = options.isMetricsOnly ? "scrapes" : "the web console",
          .host = options.host,
          .port = options.port,
          .allowedHosts = options.allowedHosts,
          .threads = 3 * std::size_t{Actions::kMaxOfOneKind},
          .maxBodyBytes = options.isMetricsOnly ? 0 : std::size_t{2} << 20,
          .headers = {{"Content-Security-Policy",
                       "default-src 'self'; frame-ancestors 'none'; base-uri 'none'; form-action 'none'; "
                       "object-src 'none'; require-trusted-types-for 'script'"},
                      {"X-Content-Type-Options", "nosniff"},
                      {"Cross-Origin-Resource-Policy", "same-origin"},
                      {"Cross-Origin-Opener-Policy", "same-origin"},
                      {"Referrer-Policy", "same-origin"},
                      {"Cache-Control", "no-store"}}};
}

bool hasToken(const http::Request& request, const std::string& token) {
  return !token.empty() && security::secretsEqual(request.header("authorization"), "Bearer " + token);
}

http::Response notFound() { return {kNotFound, "there is no such page\n"}; }

http::Response asset(std::string_view path) {
  constexpr std::pair<std::string_view, std::string_view> kTypes[] = {
      {".html", "text/html"}, {".js", "text/javascript"}, {".css", "text/css"}, {".svg", "image/svg+xml"}};
  if (path == "/") path = "/index.html";
  http::Response response{kOk, std::string(findAsset(path))};
  for (const auto& [ending, type] : kTypes)
    if (path.ends_with(ending)) response.contentType = std::string(type) + "; charset=utf-8";
  return response.body.empty() ? notFound() : response;
}

http::Response jsonResponse(std::optional<std::string> json) {
  return json ? http::Response{kOk, *std::move(json), "application/json"} : notFound();
}

}  // namespace

class Console::Routes {
 public:
  Routes(ConsoleOptions given, Timeline& timeline)
      : options(std::move(given)),
        timeline_(timeline),
        collector_(options.client, options.timeout, timeline, options.own.has_value()),
        actions_(options, collector_) {
    auto opened = http::Server::open(serverOptions(options), [this](const auto& request) { return respond(request); });
    if (!opened) throw std::runtime_error(opened.error().context());
    server = *std::move(opened);
    if (!options.isMetricsOnly) (void)collector_.view({.offsets = true, .groups = true});  // the user is about to look
  }
  ~Routes() {
    collector_.stop();
    actions_.stop();
    server.reset();
  }

  const ConsoleOptions options;
  /// It is never reused, because an open page goes on sending it to whoever takes the port next.
  const std::string token = options.isMetricsOnly ? "" : toBase64Url(security::randomBytes(kTokenBytes));
  std::unique_ptr<http::Server> server;

 private:
  http::Response respond(const http::Request& request) {
    const bool isGet = request.method == "GET";
    const bool isScrape = isGet && request.path == "/metrics";
    if (http::isFromOtherOrigin(request)) return {kForbidden, "requests from other web sites are not allowed\n"};
    if (!isScrape && options.isMetricsOnly) return {kNotFound, "this server has only /metrics\n"};
    if (!isScrape && !request.path.starts_with(kApi)) return isGet ? asset(request.path) : notFound();
    const bool isOpen = options.isMetricsOnly && options.metricsToken.empty();
    if (!isOpen && !hasToken(request, token) && !(isScrape && hasToken(request, options.metricsToken)))
      return {.status = kUnauthorized,
              .body = "send the token in the header 'Authorization: Bearer TOKEN'\n",
              .headers = {{"WWW-Authenticate", "Bearer"}}};
    if (isScrape) return scrape();
    const std::string name = request.path.substr(kApi.size());
    return isGet ? jsonResponse(pageJson(name, request.query, {options, collector_, timeline_}))
                 : runAction(name, request.body);
  }

  http::Response scrape() {
    const SnapshotView view = collector_.scrape();
    if (!view.error.empty()) return {kUnavailable, view.error + "\n"};
    return {kOk, inspect::metricsOf(*view.snapshot), "text/plain; version=0.0.4; charset=utf-8"};
  }

  http::Response runAction(const std::string& name, const std::string& body) {
    const bool writes = name != "search" && name != "schema" && name != "latest-schemas";
    if (writes && !options.allowsWrites)
      return {kForbidden, "this console is read-only: start it with --allow-writes\n"};
    try {
      http::Response response = jsonResponse(actions_.run(name, body));
      if (writes) collector_.refresh();
      return response;
    } catch (const std::invalid_argument& error) {
      return {kBadRequest, std::string(error.what()) + "\n"};
    } catch (const UnknownOutcome& error) {
      return {kGatewayTimeout, std::string(error.what()) + "\n"};
    } catch (const std::runtime_error& error) {
      return {kBadGateway, std::string(error.what()) + "\n"};
    }
  }

  const Timeline& timeline_;
  Collector collector_;
  Actions actions_;
};

Console::Console(ConsoleOptions options, Timeline& timeline) {
  platform::preferSmallHeap();
  routes_ = std::make_unique<Routes>(std::move(options), timeline);
}

Console::~Console() = default;

std::string Console::url() const { return routes_->server->url(); }
const std::string& Console::token() const noexcept { return routes_->token; }
std::string Console::link() const {
  return url() + (routes_->options.isMetricsOnly ? "/metrics" : "/#token=" + token());
}

}  // namespace klamm::tools::ui
