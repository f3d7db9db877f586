#include "conformance/differential/requests/peer.h"

#include <poll.h>
#include <unistd.h>

#include <algorithm>
#include <cctype>

#include "base/clock.h"
#include "protocol/18_api_versions.h"

namespace klamm::differential {
namespace {

using test::Socket;

constexpr auto kResponseTimeout = std::chrono::seconds(30);
constexpr std::size_t kJavaUuid = 36;  // 8-4-4-4-12 digits

bool isJavaUuid(std::string_view text) {
  for (std::size_t i = 0; i < kJavaUuid; ++i) {
    const bool dash = i == 8 || i == 13 || i == 18 || i == 23;
    if (dash ? text[i] != '-' : std::isxdigit(static_cast<unsigned char>(text[i])) == 0) return false;
  }
  return true;
}

void replaceAll(std::string& text, const std::string& from, const std::string& to) {
  for (std::size_t at = text.find(from); at != std::string::npos; at = text.find(from, at + to.size()))
    text.replace(at, from.size(), to);
}

/// Sorts the elements by their JSON text.
void sortList(Json& list) {
  if (!list.is_array()) return;
  std::vector<std::pair<std::string, Json>> elements;
  for (Json& element : list) elements.emplace_back(element.dump(), std::move(element));
  std::sort(elements.begin(), elements.end(), [](const auto& a, const auto& b) { return a.first < b.first; });
  for (std::size_t i = 0; i < elements.size(); ++i) list[i] = std::move(elements[i].second);
}

/// Sends the frame and waits for the response. Returns nullopt if none arrives.
std::optional<Buffer> exchangeOn(Socket& connection, const BufferChain& frame) {
  if (!connection.sendChain(frame)) return std::nullopt;
  Socket::Received received = connection.receive(kResponseTimeout);
  if (received.end != Socket::End::Frame) return std::nullopt;
  return std::move(received.frame);
}

}  // namespace

std::string Peer::word(const std::string& key) const {
  const auto found = words.find(key);
  return found == words.end() ? std::string() : found->second;
}

std::int64_t Peer::number(const std::string& key, std::int64_t otherwise) const {
  const auto found = numbers.find(key);
  return found == numbers.end() ? otherwise : found->second;
}

bool Peer::isBusy(const std::string& connection) const {
  const auto found = lines_.find(connection);
  return found != lines_.end() && !found->second.pending.empty();
}

void Peer::restart(const std::function<void()>& meanwhile) {
  lines_.clear();
  broker_.kill();
  meanwhile();
  broker_.start();
}

void Peer::beginStep(std::size_t step) {
  step_ = step;
  count_ = 0;
}

void Peer::sendFrame(const std::string& connection, const BufferChain& frame, std::function<Json(const Buffer&)> read) {
  ClientConnection& line = lines_[connection];
  if (!line.connection) line.connection = connect();
  line.pending.push_back({nextLabel(), std::move(read)});
  (void)line.connection->sendChain(frame);  // reading the response detects a closed connection
}

Socket Peer::connect() const {
  Socket connection = Socket::connect(broker_.port);
  const auto frame = protocol::encodeRequest(protocol::ApiVersionsRequest{}, /*version=*/0, 0, "harness");
  if (!frame || !exchangeOn(connection, *frame)) throw std::runtime_error(broker_.name + " did not respond");
  return connection;
}

Buffer Peer::exchange(const std::string& connection, const BufferChain& frame) {
  auto& socket = lines_[connection].connection;
  if (!socket) socket = connect();
  if (auto response = exchangeOn(*socket, frame)) return *std::move(response);
  socket.reset();
  throw std::runtime_error(broker_.name + " did not respond");
}

void Peer::pollUntil(const std::string& what, const std::function<bool()>& holds) const {
  const TimePoint deadline = systemClock().now() + std::chrono::seconds(20);
  while (!holds()) {
    if (systemClock().now() > deadline) throw std::runtime_error(broker_.name + ": timed out waiting for " + what);
    ::usleep(2'000);
  }
}

void Peer::receiveOn(ClientConnection& line) {
  while (!line.pending.empty()) {
    const auto [end, frame] = line.connection->receive(Duration::zero());
    if (end == Socket::End::TimedOut) return;
    const Pending& oldest = line.pending.front();
    responses_[oldest.label] = end == Socket::End::Frame ? oldest.read(frame) : Json("the connection is closed");
    line.pending.pop_front();
    if (end == Socket::End::Closed && line.pending.empty()) line.connection.reset();
  }
}

void Peer::awaitResponses(const std::string& connection) {
  const TimePoint deadline = systemClock().now() + kResponseTimeout;
  const auto isWaiting = [&] { return connection.empty() ? !waiting().empty() : isBusy(connection); };
  while (isWaiting() && systemClock().now() < deadline) receive(100);
}

void Peer::receive(int millis) {
  std::vector<pollfd> waits;
  for (const auto& [name, line] : lines_)
    if (!line.pending.empty()) waits.push_back({.fd = line.connection->get(), .events = POLLIN, .revents = 0});
  if (waits.empty() || ::poll(waits.data(), waits.size(), millis) <= 0) return;
  for (auto& [name, line] : lines_)
    if (!line.pending.empty()) receiveOn(line);
}

std::set<Peer::RequestId> Peer::waiting() const {
  std::set<RequestId> labels;
  for (const auto& [name, line] : lines_)
    for (const Pending& pending : line.pending) labels.insert(pending.label);
  return labels;
}

std::map<Peer::RequestId, Json> Peer::takeResponses() {
  for (auto& [label, response] : responses_) symbolise(response);
  return std::exchange(responses_, {});
}

std::string Peer::symbolised(std::string text) {
  if (const auto found = aliases_.find(text); found != aliases_.end()) return found->second;
  replaceAll(text, prefix_, "");
  for (std::size_t at = 0; at + kJavaUuid <= text.size(); ++at) {
    if (!isJavaUuid(std::string_view(text).substr(at, kJavaUuid))) continue;
    const auto number = memberIds_.emplace(text.substr(at, kJavaUuid), memberIds_.size() + 1).first->second;
    text.replace(at, kJavaUuid, "#" + std::to_string(number));
  }
  return text;
}

void Peer::symbolise(Json& value) {
  if (value.is_string()) {
    value = symbolised(value.get<std::string>());
  } else if (value.is_object()) {
    value.erase("throttleTimeMs");
    for (auto& [key, part] : value.items()) symbolise(part);
  } else if (value.is_array()) {
    for (Json& part : value) symbolise(part);
  }
}

void Peer::sort(Json& list) {
  sortList(list);  // new members get their numbers in the order of their names
  symbolise(list);
  sortList(list);
}

}  // namespace klamm::differential
