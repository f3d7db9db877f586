#pragma once
// Finds hanging transactions: those that are open on a partition although no coordinator will end them.

#include <klamm/admin.h>

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

namespace klamm::tools {

/// Limits the search. Threading: value type.
struct HangingSearch {
  std::optional<std::int32_t> broker = {};
  std::optional<std::string> topic = {};
  std::optional<std::int32_t> partition = {};  ///< requires `topic`
  std::int64_t idleSince = 0;                  ///< skip producers that wrote at or after this timestamp
};

struct OpenTransaction {
  TopicPartition partition = {};
  ProducerState producer = {};
};

/// Returns the hanging transactions, ordered by partition. Throws the errors of the admin client.
[[nodiscard]] std::vector<OpenTransaction> findHanging(Admin& admin, const HangingSearch& search);

}  // namespace klamm::tools
