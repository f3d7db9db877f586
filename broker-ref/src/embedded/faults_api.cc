// Each call of the public API becomes one line of the fault language, so the parser checks its arguments too.

#include <klamm/broker/faults.h>
#include <klamm/detail/cancellation.h>
#include <klamm/exceptions.h>

#include <cmath>
#include <sstream>
#include <utility>

#include "base/format.h"
#include "base/time_limit.h"
#include "faults/command.h"
#include "faults/http.h"
#include "json/json.h"

namespace klamm::broker {
namespace {

[[nodiscard]] std::string_view word(std::string_view text) {
  if (text.empty() || text.front() == '#' || text.find_first_of(" \t\r\n") != std::string_view::npos)
    throwError(Error(ErrorCode::IllegalArgument, formatted("'{}' must be a single word", text)));
  return text;
}

[[nodiscard]] std::string link(int from, int to) {
  const auto peer = [](int node) { return node == kClients ? "clients" : std::to_string(node); };
  return peer(from) + " " + peer(to);
}

[[nodiscard]] std::string option(std::string_view name, std::string_view value) {
  return value.empty() ? std::string() : formatted(" {}={}", name, word(value));
}

[[nodiscard]] std::string options(const ConnectionFilter& filter) {
  return option("node", filter.node ? std::to_string(*filter.node) : "") + option("client", filter.clientId);
}

[[nodiscard]] std::string options(const RequestFilter& filter) {
  return formatted("count={} skip={}", filter.count == kAllRequests ? "all" : std::to_string(filter.count),
                   filter.skip) +
         options(ConnectionFilter{filter.node, filter.clientId}) + option("topic", filter.topic) +
         option("group", filter.group);
}

[[nodiscard]] RecordedRequest parseRecordedRequest(std::string_view line) {
  const JsonTree json = JsonTree::parse(line).value_or(JsonTree());
  if (const JsonTree* lost = json.find("lost"))
    throwError(Error(ErrorCode::IllegalState, "the journal has overflowed: it starts after request " + lost->text));
  const auto at = [&](std::string_view key) { return json.find(key) != nullptr ? *json.find(key) : JsonTree(); };
  RecordedRequest request{.number = std::llround(at("number").number),
                          .time = std::llround(at("time").number),
                          .node = static_cast<int>(at("node").number),
                          .api = at("api").text,
                          .clientId = at("client").text,
                          .group = at("group").text,
                          .detail = at("detail").text,
                          .fault = at("fault").text,
                          .error = at("error").text};
  for (const JsonTree& topic : at("topics").items) request.topics.push_back(topic.text);
  return request;
}

}  // namespace

Faults::~Faults() = default;

void Faults::kill(int node) { runScenario(formatted("kill {}", node)); }
void Faults::stop(int node) { runScenario(formatted("stop {}", node)); }
void Faults::pause(int node) { runScenario(formatted("pause {}", node)); }
void Faults::resume(int node) { runScenario(formatted("resume {}", node)); }

void Faults::restart(int node, Timeout timeout) {
  runScenario(formatted("restart {} timeout={}ms", node, withinLimit(timeout).count()));
}

void Faults::cut(int node, int other) { runScenario("cut " + link(node, other)); }
void Faults::cutOneWay(int from, int to) { runScenario("cut-one-way " + link(from, to)); }
void Faults::delay(int node, int other, Millis time) {
  runScenario(formatted("delay {} {}ms", link(node, other), time.count()));
}
void Faults::delayOneWay(int from, int to, Millis time) {
  runScenario(formatted("delay-one-way {} {}ms", link(from, to), time.count()));
}
void Faults::healLink(int node, int other) { runScenario("heal-link " + link(node, other)); }
void Faults::dropConnections(const ConnectionFilter& filter) { runScenario("drop-connections" + options(filter)); }

void Faults::slowDisk(int node, Millis time) { runScenario(formatted("slow-disk {} {}ms", node, time.count())); }
void Faults::fillDisk(int node) { runScenario(formatted("fill-disk {}", node)); }
void Faults::failDisk(int node) { runScenario(formatted("fail-disk {}", node)); }
void Faults::healDisk(int node) { runScenario(formatted("heal-disk {}", node)); }

int Faults::leader(std::string_view topic, int partition, Timeout timeout) {
  return std::stoi(
      runScenario(formatted("leader {} {} timeout={}ms", word(topic), partition, withinLimit(timeout).count())));
}
int Faults::coordinator(std::string_view group, Timeout timeout) {
  return std::stoi(runScenario(formatted("coordinator {} timeout={}ms", word(group), withinLimit(timeout).count())));
}
int Faults::controller(Timeout timeout) {
  return std::stoi(runScenario(formatted("controller timeout={}ms", withinLimit(timeout).count())));
}
void Faults::moveLeader(std::string_view topic, int partition, int node, Timeout timeout) {
  runScenario(
      formatted("move-leader {} {} {} timeout={}ms", word(topic), partition, node, withinLimit(timeout).count()));
}

void Faults::expireMembers(std::string_view group, std::string_view clientId, Timeout timeout) {
  runScenario(formatted("expire-members {}{} timeout={}ms", word(group), option("client", clientId),
                        withinLimit(timeout).count()));
}
void Faults::advance(Millis time, Timeout timeout) {
  runScenario(formatted("advance {}ms timeout={}ms", time.count(), withinLimit(timeout).count()));
}

void Faults::failRequests(std::string_view api, ErrorCode error, const RequestFilter& filter) {
  runScenario(formatted("fail-requests {} {} {}", word(api), errorName(error), options(filter)));
}
void Faults::failResponses(std::string_view api, ErrorCode error, const RequestFilter& filter) {
  runScenario(formatted("fail-responses {} {} {}", word(api), errorName(error), options(filter)));
}
void Faults::dropRequests(std::string_view api, const RequestFilter& filter) {
  runScenario(formatted("drop-requests {} {}", word(api), options(filter)));
}
void Faults::dropResponses(std::string_view api, const RequestFilter& filter) {
  runScenario(formatted("drop-responses {} {}", word(api), options(filter)));
}
void Faults::dropHeld(std::string_view api) { runScenario(formatted("drop-held {}", word(api))); }
void Faults::holdRequests(std::string_view api, const RequestFilter& filter) {
  runScenario(formatted("hold-requests {} {}", word(api), options(filter)));
}
void Faults::holdResponses(std::string_view api, const RequestFilter& filter) {
  runScenario(formatted("hold-responses {} {}", word(api), options(filter)));
}
int Faults::awaitHeld(std::string_view api, int count, Timeout timeout) {
  return std::stoi(
      runScenario(formatted("await-held {} count={} timeout={}ms", word(api), count, withinLimit(timeout).count())));
}
void Faults::release(std::string_view api) { runScenario(formatted("release {}", word(api))); }

std::vector<RecordedRequest> Faults::requests(std::string_view api, std::int64_t after) {
  std::istringstream lines(runScenario(formatted("requests{} after={}", option("api", api), after)));
  std::vector<RecordedRequest> found;
  for (std::string line; std::getline(lines, line);) found.push_back(parseRecordedRequest(line));
  return found;
}

void Faults::heal() { runScenario("heal"); }

std::string Faults::runScenario(std::string_view commands) {
  const klamm::detail::CancellationGuard noCancel;
  return valueOrThrow(execute(commands));
}

std::string Faults::runScenarioFile(const std::string& path) {
  const klamm::detail::CancellationGuard noCancel;
  const auto commands = faults::readScenario(path);
  if (!commands) throwError(commands.error());
  return runScenario(*commands);
}

RemoteFaults::RemoteFaults(std::string url) : url_(std::move(url)) {}
RemoteFaults::~RemoteFaults() = default;

Result<std::string> RemoteFaults::execute(std::string_view commands) { return faults::post(url_, commands); }

}  // namespace klamm::broker
