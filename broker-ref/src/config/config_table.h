#pragma once
// The rows of config.def as constant data.

#include <algorithm>
#include <array>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "base/config_spec.h"
#include "base/result.h"

namespace klamm::broker::config {

using klamm::ConfigType;
using klamm::plainValue;

/// What Klamm does with a key.
enum class Support : std::uint8_t {
  Yes,        ///< implemented
  FileOnly,   ///< implemented, but a dynamic value has no effect
  NotYet,     ///< accepted, stored and described, but has no effect yet; the log says so
  NotNeeded,  ///< tunes a part of Kafka that Klamm does not have, such as a thread pool; no warning
  Rejected,   ///< would protect the cluster but does not work yet, so only the default is accepted
};

/// How a broker key may change at run time.
enum class Update : std::uint8_t { ReadOnly, PerBroker, Cluster };

/// A broker key or a topic key. Threading: immutable.
struct ConfigRow : ConfigSpec {
  Support support = Support::NotYet;
  Update update = Update::ReadOnly;
  std::string_view synonym = {};  ///< for a topic key: the broker key that provides its default
};

namespace detail {
using namespace config_ranges;

inline constexpr ConfigRow kBrokerRows[] = {
#define KLAMM_BROKER(name, type, defaultValue, range, support, update, doc) \
  {{name, ConfigType::type, defaultValue, range, doc}, Support::support, Update::update, {}},
#define KLAMM_TOPIC(name, type, defaultValue, range, support, synonym, doc)
#include "config/config.def"
#undef KLAMM_BROKER
#undef KLAMM_TOPIC
};
inline constexpr ConfigRow kTopicRows[] = {
#define KLAMM_BROKER(name, type, defaultValue, range, support, update, doc)
#define KLAMM_TOPIC(name, type, defaultValue, range, support, synonym, doc) \
  {{name, ConfigType::type, defaultValue, range, doc}, Support::support, Update::Cluster, synonym},
#include "config/config.def"
#undef KLAMM_BROKER
#undef KLAMM_TOPIC
};

template <std::size_t N>
constexpr const ConfigRow* findRow(const ConfigRow (&rows)[N], std::string_view name) {
  const ConfigRow* at =
      std::lower_bound(std::begin(rows), std::end(rows), name,
                       [](const ConfigRow& row, std::string_view wanted) { return row.name < wanted; });
  return at != std::end(rows) && at->name == name ? at : nullptr;
}
}  // namespace detail

/// Return all broker keys and all topic keys, sorted by name.
[[nodiscard]] constexpr std::span<const ConfigRow> brokerRows() noexcept { return detail::kBrokerRows; }
[[nodiscard]] constexpr std::span<const ConfigRow> topicRows() noexcept { return detail::kTopicRows; }
[[nodiscard]] constexpr const ConfigRow* findBrokerRow(std::string_view name) noexcept {
  return detail::findRow(detail::kBrokerRows, name);
}
[[nodiscard]] constexpr const ConfigRow* findTopicRow(std::string_view name) noexcept {
  return detail::findRow(detail::kTopicRows, name);
}

/// A broker key, looked up at compile time.
class BrokerKey {
 public:
  consteval BrokerKey(const char* name) : row_(findBrokerRow(name)) {  // NOLINT(google-explicit-constructor)
    if (row_ == nullptr) throw "the table has no such key";
  }
  [[nodiscard]] const ConfigRow& row() const noexcept { return *row_; }

 private:
  const ConfigRow* row_;
};

/// A topic key, looked up at compile time.
class TopicKey {
 public:
  consteval TopicKey(const char* name) : row_(findTopicRow(name)) {  // NOLINT(google-explicit-constructor)
    if (row_ == nullptr) throw "the table has no such key";
  }
  [[nodiscard]] const ConfigRow& row() const noexcept { return *row_; }

 private:
  const ConfigRow* row_;
};

/// Validates a value from a request. The InvalidConfig error uses Kafka's wording: "Invalid value zero for
/// configuration segment.bytes: Not a number of type INT".
[[nodiscard]] Status checkValue(const ConfigRow& row, std::string_view value);
/// Returns the likely correction of a misspelled `name`, or an empty string.
[[nodiscard]] std::string_view nearestName(std::span<const ConfigRow> rows, std::string_view name);

}  // namespace klamm::broker::config
