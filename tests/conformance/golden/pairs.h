#pragma once
// Reads the output of MessagePairs.java, which documents the columns.

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "base/buffer.h"
#include "protocol/api_table.h"

namespace klamm::golden {

/// One message as Kafka writes it.
struct Pair {
  std::string kind = {};  ///< request, response, message
  std::string javaClass = {};
  std::int16_t key = -1;
  std::int16_t version = 0;
  int seed = 0;
  Buffer front = {};
  Buffer body = {};
  std::string printed = {};
  std::string whole = {};
};

[[nodiscard]] Pair pairOf(const std::vector<std::string>& columns);
/// Returns Kafka's class name: ProduceRequest becomes ProduceRequestData, but PartitionRecord is unchanged.
[[nodiscard]] std::string javaClassOf(const protocol::MessageInfo& info);

/// Returns an empty string if our code agrees with the pair. The body must decode to the JSON's values and print as
/// that JSON. Both must encode to the same bytes, and no strict prefix may decode. The bytes before the body must be
/// read and written as Kafka does.
[[nodiscard]] std::string differenceOf(const Pair& pair, const protocol::MessageInfo& info);

/// Checks that every version of every message, ours and Kafka's, appears with every seed. Threading: one thread.
class Completeness {
 public:
  explicit Completeness(int seeds) : seeds_(seeds) {}

  void sawApi(const std::vector<std::string>& columns);
  void sawClass(const std::vector<std::string>& columns);
  void saw(const Pair& pair) { seen_[{pair.javaClass, pair.version}].insert(pair.seed); }
  /// Returns one sentence for each item that is missing or exists on only one side.
  [[nodiscard]] std::vector<std::string> faults() const;

 private:
  struct Declaration {
    std::string name;
    std::string facts;
  };
  void needPairs(const std::string& javaClass, protocol::Versions versions, std::vector<std::string>& faults) const;

  int seeds_;
  std::map<int, Declaration> apis_;
  std::map<std::string, protocol::Versions> classes_;
  std::map<std::pair<std::string, std::int16_t>, std::set<int>> seen_;
};

}  // namespace klamm::golden
