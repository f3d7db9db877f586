#include "faults/command.h"

#include <algorithm>
#include <charconv>
#include <iterator>
#include <span>
#include <utility>

#include "base/format.h"
#include "base/peer_text.h"
#include "base/read_text.h"
#include "base/text.h"
#include "base/time_text.h"
#include "faults/request_summary.h"
#include "protocol/api_table.h"

namespace klamm::broker::faults {
namespace {

using Words = std::vector<std::string_view>;

struct CommandSpec {
  std::string_view syntax;
  std::string_view summary;
  [[nodiscard]] std::string_view verb() const { return syntax.substr(0, syntax.find(' ')); }
};

constexpr CommandSpec kCommandSpecs[] = {
#define KLAMM_COMMAND(method, syntax, summary) {syntax, summary},
#include "faults/commands.def"
#undef KLAMM_COMMAND
};

constexpr std::string_view kServedApis[] = {
#define KLAMM_SERVED(Name) #Name,
#include "handlers/controllers.def"
#include "handlers/handlers.def"
#undef KLAMM_SERVED
};

[[nodiscard]] std::unexpected<Error> expected(std::string_view expectation, std::string_view word) {
  return fail(ErrorCode::IllegalArgument, formatted("expected {}, got '{}'", expectation, shortened(word)));
}

/// Splits a line at white space. A word that starts with '#' begins a comment.
[[nodiscard]] Words wordsOf(std::string_view line) {
  constexpr std::string_view kSpace = " \t\r";
  Words words;
  for (std::size_t at = line.find_first_not_of(kSpace); at < line.size() && line[at] != '#';) {
    const std::size_t end = line.find_first_of(kSpace, at);
    words.push_back(line.substr(at, end - at));
    at = line.find_first_not_of(kSpace, end);
  }
  return words;
}

[[nodiscard]] Result<std::int32_t> parseNumber(std::string_view word, std::int32_t minimum = 0) {
  std::int32_t number = 0;
  const char* end = word.data() + word.size();
  if (std::from_chars(word.data(), end, number) == std::from_chars_result{end, {}} && number >= minimum) return number;
  return expected(formatted("an integer, {} or more", minimum), word);
}

[[nodiscard]] Result<Slot> parseNode(std::string_view word, const FaultTable& faultTable, bool allowsClients) {
  if (allowsClients && word == "clients") return kClientSlot;
  if (const auto slot = faultTable.slotOf(parseNumber(word).value_or(-1))) return *slot;
  const auto ids = std::span(faultTable.ids).subspan(1, faultTable.nodes);
  return expected(formatted("a node ({}){}", joinedWith(ids, ", "), allowsClients ? " or 'clients'" : ""), word);
}

[[nodiscard]] Result<std::int32_t> parseReplicas(std::string_view word, const FaultTable& faultTable) {
  const auto replicas = parseNumber(word, 1);
  if (replicas && std::cmp_less_equal(*replicas, faultTable.nodes)) return replicas;
  return expected(formatted("1 to {} replicas, one for each node at most", faultTable.nodes), word);
}

[[nodiscard]] Result<Millis> parseTime(std::string_view word) {
  const auto time = word.ends_with('s') && !word.starts_with('+') ? parseShortDuration(word) : std::nullopt;
  if (time && *time <= std::chrono::hours(1)) return *time;
  return expected("a duration of at most an hour, such as 250ms or 5s", word);
}

[[nodiscard]] Result<Millis> parseDuration(std::string_view word) {
  // parseShortDuration() takes only 49 days in milliseconds, which is the unit that the C++ and Python methods send.
  const auto millis = word.ends_with("ms") ? parseDecimal<Millis::rep>(word.substr(0, word.size() - 2)) : std::nullopt;
  const Millis time = millis ? Millis(*millis) : parseShortDuration(word).value_or(Millis(-1));
  if (time >= Millis(0) && time <= std::chrono::days(36'500)) return time;
  return expected("a duration of at most 36500d, such as 250ms, 5s, 10m, 2h or 8d", word);
}

[[nodiscard]] Result<protocol::ApiKey> parseApi(std::string_view word) {
  const bool isServed = std::find(std::begin(kServedApis), std::end(kServedApis), word) != std::end(kServedApis);
  for (const protocol::ApiInfo& api : protocol::allApis())
    if (isServed && api.name == word) return api.key;
  return expected("an API that the broker serves, such as Produce or OffsetCommit", word);
}

[[nodiscard]] Result<ErrorCode> parseError(std::string_view word) {
  for (std::int16_t number = -1; errorFromWire(number) == static_cast<ErrorCode>(number); ++number)
    if (number != 0 && errorName(errorFromWire(number)) == word) return errorFromWire(number);
  return expected("an error of the Kafka protocol, such as NOT_LEADER_OR_FOLLOWER", word);
}

[[nodiscard]] Result<std::string> parseName(std::string_view word) {
  if (word.empty() || word.size() > 255) return expected("a name of 1 to 255 characters", word);
  return std::string(word);
}

template <class Field, class Value>
[[nodiscard]] Status store(Field& field, const Result<Value>& value) {
  if (!value) return fail(value.error());
  field = static_cast<Field>(*value);
  return {};
}

[[nodiscard]] Status parseValue(std::string_view kind, std::string_view word, const FaultTable& faultTable,
                                Command& command) {
  if (kind == "NODE") return store(command.node, parseNode(word, faultTable, /*allowsClients=*/false));
  if (kind == "FROM") return store(command.from, parseNode(word, faultTable, /*allowsClients=*/true));
  if (kind == "TO") {
    KLAMM_TRY(store(command.to, parseNode(word, faultTable, /*allowsClients=*/true)));
    return command.to != command.from ? Status() : expected("a different node for the other end of the link", word);
  }
  if (kind == "TIME") return store(command.time, parseTime(word));
  if (kind == "DURATION") return store(command.duration, parseDuration(word));
  if (kind == "TOPIC") return store(command.topic, parseName(word));
  if (kind == "GROUP") return store(command.group, parseName(word));
  if (kind == "SKIP") return store(command.skip, parseNumber(word));
  if (kind == "NUMBER") return store(command.after, parseNumber(word));
  if (kind == "PARTITION") return store(command.partition, parseNumber(word));
  if (kind == "PARTITIONS") return store(command.partitions, parseNumber(word, 1));
  if (kind == "REPLICAS") return store(command.replicas, parseReplicas(word, faultTable));
  if (kind == "API") {
    command.hasApi = true;
    return store(command.api, parseApi(word));
  }
  if (kind == "ERROR") return store(command.error, parseError(word));
  if (kind == "ID") return store(command.clientId, parseName(word));
  if (kind == "COUNT" && word == "all") return store(command.count, Result<std::uint32_t>(kUnlimited));
  return store(command.count, parseNumber(word, 1));
}

[[nodiscard]] Result<Command> parseCommand(const Words& words, const FaultTable& faultTable) {
  const CommandSpec* row = std::find_if(std::begin(kCommandSpecs), std::end(kCommandSpecs),
                                        [&](const CommandSpec& r) { return r.verb() == words[0]; });
  if (row == std::end(kCommandSpecs)) {
    Words verbs;
    for (const CommandSpec& known : kCommandSpecs) verbs.push_back(known.verb());
    return expected(formatted("a command ({})", joinedWith(verbs, ", ")), words[0]);
  }
  const auto misuse = [&] { return expected(formatted("'{}'", row->syntax), joinedWith(words, " ")); };
  Command command{.row = static_cast<std::size_t>(row - kCommandSpecs)};
  Words syntax = wordsOf(row->syntax);
  std::size_t at = 1;
  for (; at < syntax.size() && !syntax[at].starts_with('['); ++at) {
    if (at == words.size()) return misuse();
    KLAMM_TRY(parseValue(syntax[at], words[at], faultTable, command));
  }
  for (; at < words.size(); ++at) {
    const std::size_t equals = words[at].find('=');
    const std::string prefix = formatted("[{}=", words[at].substr(0, equals));
    const auto option = std::find_if(syntax.begin(), syntax.end(), [&](auto part) { return part.starts_with(prefix); });
    if (equals == std::string_view::npos || option == syntax.end()) return misuse();
    const std::string_view kind = option->substr(prefix.size(), option->size() - prefix.size() - 1);
    KLAMM_TRY(parseValue(kind, words[at].substr(equals + 1), faultTable, command));
    if ((kind == "TOPIC" && !namesTopics(command.api)) || (kind == "GROUP" && !namesGroups(command.api)))
      return expected(formatted("an API whose requests name a {}", words[at].substr(0, equals)), words[1]);
    syntax.erase(option);  // each option may appear once
  }
  return command;
}

}  // namespace

Result<std::vector<Command>> parseScenario(std::string_view text, const FaultTable& faultTable) {
  if (text.size() > kMaxScenarioBytes) return fail(ErrorCode::IllegalArgument, "a scenario must not exceed 1 MiB");
  text = withoutByteOrderMark(text);  // a file that was posted as it is
  const bool isOneLine = text.find('\n') == std::string_view::npos;
  std::vector<Command> commands;
  for (std::size_t at = 0, number = 1; at < text.size(); ++number) {
    const std::string_view line = text.substr(at, text.find('\n', at) - at);
    at += line.size() + 1;
    const Words words = wordsOf(line);
    if (words.empty()) continue;
    const std::string place = isOneLine ? "" : formatted("line {}: ", number);
    auto command = parseCommand(words, faultTable);
    if (!command) return fail(command.error().code(), place + command.error().context());
    command->place = place;
    command->text = joinedWith(words, " ");
    commands.push_back(*std::move(command));
  }
  if (commands.empty()) return fail(ErrorCode::IllegalArgument, "the scenario contains no command");
  return commands;
}

Result<std::string> readScenario(const std::string& path) {
  return readText(path, ErrorCode::IllegalArgument, kMaxScenarioBytes >> 20U);
}

std::string describeCommands() {
  std::string text;
  for (const CommandSpec& row : kCommandSpecs) text += formatted("{}\n    {}\n", row.syntax, row.summary);
  return text;
}

}  // namespace klamm::broker::faults
