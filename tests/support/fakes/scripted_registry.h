#pragma once
// A schema registry for the HttpSender seam, in virtual time. It gives prepared responses, and 40403 to everything
// else.

#include <atomic>
#include <functional>
#include <map>
#include <string>
#include <vector>

#include "base/format.h"
#include "json/json.h"
#include "serdes/registry_state.h"
#include "support/fakes/manual_clock.h"

namespace klamm::test {

/// Threading: one thread.
struct ScriptedRegistry {
  using Response = Result<HttpResponse>;

  static Response status(long code, std::string body = {}) { return HttpResponse{code, std::move(body)}; }
  static Response refusal(int code) { return status(code / 100, formatted(R"({{"error_code":{}}})", code)); }
  /// `more` has further members, each after a comma.
  static Response schema(std::string_view text, std::string_view more = {}) {
    std::string body = R"({"schema":)";
    appendJsonText(body, text);
    return status(200, body.append(more).append("}"));
  }

  static std::string lineOf(const HttpRequest& request) {
    return request.method + ' ' + request.url.substr(request.url.starts_with("http://r/") ? 8 : 0);
  }

  SchemaRegistry connect(const Config& config = {}) {
    const auto http = [this](const HttpRequest& request, const std::atomic<bool>&) {
      requests.push_back(request);
      const std::string line = lineOf(request);
      auto found = responses.find(line);
      if (found == responses.end()) found = responses.find(line.substr(0, line.find("?subject=")));
      return found == responses.end() ? otherwise(request) : found->second;
    };
    return detail::RegistryState::connect(Config{{"schema.registry.url", "http://r"}}.merge(config),
                                          {&clock, http, [this](Duration time) { clock.advance(time); }});
  }

  ManualClock clock;
  std::map<std::string, Response> responses;  ///< by "GET /path", or by "GET URL" for another host than r
  std::function<Response(const HttpRequest&)> otherwise = [](const auto&) { return refusal(40403); };
  std::vector<HttpRequest> requests;
};

}  // namespace klamm::test
