#pragma once
// The tables of kafka-consumer-groups, kafka-share-groups and kafka-groups, column by column as Kafka prints them.

#include <klamm/admin.h>

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace klamm::tools {

/// A text table. Each column fits its widest cell and has a minimum width. Threading: value type.
class Table {
 public:
  struct Column {
    std::string_view title;
    std::size_t minWidth;  ///< 0: no padding (the last column)
  };
  explicit Table(std::vector<Column> columns) : columns_(std::move(columns)) {}
  void add(std::vector<std::string> cells) { rows_.push_back(std::move(cells)); }
  /// Removes the column with this title, after all rows were added.
  void drop(std::string_view title);
  [[nodiscard]] bool empty() const noexcept { return rows_.empty(); }
  /// Returns the title and rows, each ending in \n. `padLast` also pads the last column and appends `after`.
  [[nodiscard]] std::string text(bool padLast = false, std::string_view after = "") const;

 private:
  std::vector<Column> columns_;
  std::vector<std::vector<std::string>> rows_;
};

/// A group's consumer and progress for one partition.
struct GroupPartition {
  std::string topic = {};
  std::int32_t partition = 0;
  std::optional<std::int64_t> committed = {};
  std::optional<std::int32_t> leaderEpoch = {};
  std::optional<std::int64_t> end = {};
  std::string consumerId = "-";
  std::string host = "-";
  std::string clientId = "-";
};

[[nodiscard]] std::string offsetsTable(const std::string& group, const std::vector<GroupPartition>& partitions,
                                       bool verbose);
[[nodiscard]] std::string membersTable(const ConsumerGroupDescription& group, bool verbose);
[[nodiscard]] std::string stateTable(const ConsumerGroupDescription& group, bool verbose);

struct GroupListColumns {
  bool type = false;
  bool state = false;
};
/// Without further columns, lists only the names.
[[nodiscard]] std::string listTable(const std::vector<GroupListing>& groups, GroupListColumns shown = {});

[[nodiscard]] std::string shareOffsetsTable(const std::string& group, const ShareGroupOffsets& offsets, bool verbose);
[[nodiscard]] std::string shareMembersTable(ShareGroupDescription group, bool verbose);
[[nodiscard]] std::string shareStateTable(const ShareGroupDescription& group, bool verbose);

/// Returns the table of kafka-groups.
[[nodiscard]] std::string groupsTable(const std::vector<GroupListing>& groups);

/// Sorts members by descending partition count, as Kafka does for the table of offsets.
[[nodiscard]] std::vector<MemberDescription> byPartitions(std::vector<MemberDescription> members);

}  // namespace klamm::tools
