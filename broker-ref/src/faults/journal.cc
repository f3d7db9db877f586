#include "faults/journal.h"

#include <algorithm>
#include <span>
#include <utility>

#include "base/peer_text.h"
#include "json/json_text.h"
#include "protocol/api_table.h"

namespace klamm::broker::faults {

std::uint64_t Journal::add(const Request& request) {
  std::string joined;
  const auto append = [&joined](const std::string& text) {
    joined += shortened(text.substr(0, text.find('\0')), 256) + '\0';
  };
  append(request.clientId);
  append(request.group);
  append(request.detail);
  append(request.fault);
  for (const std::string& topic : request.topics) append(topic);
  const std::uint64_t number = ++last_;
  Entry& entry = entries_[number % kCapacity];
  entry.number = 0;
  entry.time = systemClock().wallMillis();
  entry.node = request.node;
  entry.api = request.api;
  entry.error = ErrorCode::None;
  const std::size_t size = std::min(joined.size(), entry.texts.size());
  entry.size = size;
  std::copy_n(joined.begin(), size, entry.texts.begin());
  entry.number = number;
  return number;
}

void Journal::setError(std::uint64_t number, ErrorCode error) {
  if (Entry& entry = entries_[number % kCapacity]; entry.number == number) entry.error = error;
}

std::string Journal::Entry::json() const {
  const std::string joined(texts.begin(), texts.begin() + size);
  std::vector<std::string> parts;
  for (std::size_t at = 0; at < joined.size();) {
    const std::size_t end = joined.find('\0', at);
    if (end == std::string::npos) break;
    parts.push_back(joined.substr(at, end - at));
    at = end + 1;
  }
  if (parts.size() < 4) return {};  // it is being overwritten
  JsonText line = JsonText::object({{"number", number.load()},
                                    {"time", time.load()},
                                    {"node", node.load()},
                                    {"api", protocol::apiInfo(api).name},
                                    {"client", parts[0]},
                                    {"group", parts[1]},
                                    {"detail", parts[2]},
                                    {"fault", parts[3]},
                                    {"topics", JsonText::array(std::span(parts).subspan(4))},
                                    {"error", error == ErrorCode::None ? "" : errorName(error)}});
  return std::move(line).text() + '\n';
}

std::string Journal::print(std::uint64_t after, std::optional<protocol::ApiKey> api) const {
  const std::uint64_t last = last_;
  std::uint64_t lost = std::max(last, kCapacity) - kCapacity;
  std::string lines;
  for (std::uint64_t number = std::max(after, lost) + 1; number <= last; ++number) {
    const Entry& entry = entries_[number % kCapacity];
    const std::string line = entry.number == number && entry.api == api.value_or(entry.api) ? entry.json() : "";
    if (last_ >= number + kCapacity) lost = number;
    if (lost < number) lines += line;
  }
  return lost > after ? JsonText::object({{"lost", lost}}).text() + '\n' + lines : lines;
}

}  // namespace klamm::broker::faults
