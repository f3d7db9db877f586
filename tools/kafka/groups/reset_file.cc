#include "kafka/groups/reset_file.h"

#include <algorithm>
#include <set>

#include "base/format.h"
#include "base/text.h"
#include "common/lists.h"
#include "common/styled_text.h"
#include "common/terminal.h"
#include "common/tools.h"
#include "kafka/groups/csv.h"
#include "kafka/groups/reset.h"

namespace klamm::tools {
namespace {

struct ResetRow {
  std::size_t line = 0;
  std::string group = {};
  TopicPartition partition = {};
  std::int64_t offset = 0;
};

/// Returns where a header has the group, if any, the topic, the partition and the offset. Returns nothing if the row
/// has any other field, because an unknown column could be the group's under another name.
std::vector<std::size_t> columnsInHeader(const CsvRow& row) {
  std::vector<std::string> names;
  for (const std::string& field : row.fields)
    names.push_back(lowerCase(field) == "new-offset" ? "offset" : lowerCase(field));
  std::vector<std::size_t> columns;
  for (const std::string_view name : {"group", "topic", "partition", "offset"}) {
    const auto found = std::ranges::find(names, name);
    if (found == names.end() && name != "group") return {};
    if (found != names.end()) columns.push_back(static_cast<std::size_t>(found - names.begin()));
  }
  return columns.size() == names.size() ? columns : std::vector<std::size_t>();
}

/// Does not quote a row, because the wrong file may hold records or secrets.
std::vector<ResetRow> readResetRows(const std::string& path, const std::vector<std::string>& groups) {
  const std::string text = readTextFile(path);
  std::vector<ResetRow> rows;
  std::size_t width = 0;
  std::vector<std::size_t> columns;
  CsvReader reader(text);
  while (const auto row = reader.next()) {
    const auto refusal = [&](std::string_view cause) {
      return UsageError(formatted("{}:{}: {}", path, row->line, cause));
    };
    std::vector<std::string> fields = row->fields;
    if (row->hasOpenQuote) throw refusal("a quote is not closed");
    if (fields.size() != 3 && fields.size() != 4)
      throw refusal("a line should be topic,partition,offset or group,topic,partition,offset");
    if (width != 0 && fields.size() != width)
      throw refusal(formatted("this line has {} fields, but the first has {}", fields.size(), width));
    width = fields.size();
    if (const auto named = columnsInHeader(*row); !named.empty()) {
      columns = named;
      continue;
    }
    for (std::size_t i = 0; i < columns.size(); ++i) fields[i] = row->fields[columns[i]];
    const auto partition = parseDecimal<std::int32_t>(fields[width - 2]);
    const auto offset = parseDecimal<std::int64_t>(fields[width - 1]);
    if (!partition || !offset)
      throw refusal(formatted("the {} must be an integer; a line should be {}topic,partition,offset",
                              partition ? "offset" : "partition", width == 4 ? "group," : ""));
    if (fields[width - 3].empty()) throw refusal("the topic is empty");
    if (width == 3 && groups.size() != 1)
      throw refusal("for several groups, a line should be group,topic,partition,offset");
    rows.push_back({.line = row->line,
                    .group = width == 4 ? fields.front() : groups.front(),
                    .partition = {std::string(trimmed(fields[width - 3])), *partition},
                    .offset = *offset});
  }
  return rows;
}

bool isInTopicOption(const Arguments& arguments, const TopicPartition& partition) {
  return !arguments.has("topic") || std::ranges::any_of(arguments.all("topic"), [&](const std::string& word) {
    const auto [topic, numbers] = parseTopicPartitions(word);
    return topic == partition.topic && (numbers.empty() || std::ranges::count(numbers, partition.partition) > 0);
  });
}

}  // namespace

ResetPlan readResetFile(const Arguments& arguments, const std::vector<std::string>& groups) {
  const std::string path = arguments.required("from-file");
  const std::set<std::string> selectedGroups(groups.begin(), groups.end());
  ResetPlan plan;
  std::map<std::string, std::vector<std::size_t>> skippedLines;  // by what they are about
  for (const ResetRow& row : readResetRows(path, groups)) {
    if (!selectedGroups.contains(row.group))
      skippedLines[formatted("group '{}'", row.group)].push_back(row.line);
    else if (!isInTopicOption(arguments, row.partition))
      skippedLines[formatted("partitions of '{}'", row.partition.topic)].push_back(row.line);
    else if (plan[row.group].try_emplace(row.partition, row.offset).first->second != row.offset)
      throw UsageError(formatted("{}:{}: an earlier line gives {} another offset", path, row.line,
                                 printable(row.partition.toString())));
  }
  for (const auto& [subject, lines] : skippedLines)
    say(formatted("Warning: {}:{}: skipped {} row{} for {}, which the command does not select.", path, lines.front(),
                  lines.size(), pluralSuffix(lines), printable(subject)));
  if (plan.empty()) throw UsageError(path + " has no row for the selected groups and topics");
  for (const std::string& group : arguments.all("group"))
    if (!plan.contains(group)) say(formatted("Warning: {} has no row for group '{}'.", path, printable(group)));
  return plan;
}

}  // namespace klamm::tools
