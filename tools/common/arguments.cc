#include "common/arguments.h"

#include <CLI/CLI.hpp>
#include <algorithm>
#include <utility>

#include "base/config_spec.h"
#include "base/format.h"
#include "base/text.h"

namespace klamm::tools {
namespace {

constexpr Option kCommonOptions[] = {
    {.name = "help", .takes = Takes::Nothing, .value = "", .help = "Print this help."},
    {.name = "version", .takes = Takes::Nothing, .value = "", .help = "Print the version."},
};

/// Every command that has client settings takes their file as -F, also if Kafka's tool has another letter for it.
bool hasLetter(const Option& option, char letter) noexcept {
  return option.letter == letter || (letter == 'F' && option.name == "command-config");
}

std::vector<Option> optionsOf(const Command& command) {
  std::vector<Option> options(command.options.begin(), command.options.end());
  for (Option& option : options) {
    if (option.letter == 0 && hasLetter(option, 'F')) option.letter = 'F';
  }
  for (const Option& option : kCommonOptions) options.push_back(option);
  return options;
}

/// Returns the option with this name, letter or unambiguous prefix.
Option findOption(const Command& command, const std::string& name) {
  const std::vector<Option> options = optionsOf(command);
  std::vector<std::string_view> names;
  std::vector<Option> beginWith;
  for (const Option& option : options) {
    if (option.name == name || (name.size() == 1 && hasLetter(option, name[0]))) return option;
    if (option.name.starts_with(name)) beginWith.push_back(option);
    names.push_back(option.name);
  }
  for (const RetiredOption& retired : command.retired)
    if (retired.name == name) throw UsageError(std::string(retired.message));
  if (beginWith.empty()) throw UsageError(name + " is not a recognized option" + didYouMean(name, names, "--"));
  if (beginWith.size() == 1) return beginWith.front();
  std::string sentence = "--" + name + " is ambiguous: it may be";
  for (std::size_t i = 0; i < beginWith.size(); ++i) {
    if (i > 0) sentence += i + 1 == beginWith.size() ? " or" : ",";
    sentence.append(" --").append(beginWith[i].name);
  }
  throw UsageError(sentence);
}

/// Returns true for "-n20" and "-K:". Only a number may follow a small letter, or the typo "-tpoic" would be "-t poic".
bool hasValueAfterLetter(const Command& command, std::string_view word) {
  const auto option = std::ranges::find_if(command.options, [&](const Option& one) { return hasLetter(one, word[1]); });
  const std::string_view rest = word.substr(2);
  if (option == command.options.end() || rest.empty()) return false;
  if (parseDecimal<std::uint64_t>(rest)) return true;
  const bool isCapital = word[1] >= 'A' && word[1] <= 'Z';
  return isCapital && option->takes == Takes::Value && (rest == "=" || !rest.starts_with('='));
}

/// Rewrites the spellings that Kafka's tools and kcat accept as "--name": "-name", "--na", "-n", "-n20" and "-K:".
/// Returns the position of the "--" that ends the options, or the end.
std::vector<std::string>::iterator spellOutOptions(const Command& command, std::vector<std::string>& words) {
  auto word = words.begin();
  for (; word != words.end() && *word != "--"; ++word) {
    if (word->size() < 2 || !word->starts_with('-')) continue;
    if (!command.countOption.empty() && word->find_first_not_of("0123456789", 1) == std::string::npos)
      *word = formatted("--{}={}", command.countOption, word->substr(1));
    if (hasValueAfterLetter(command, *word)) word->insert(2, 1, '=');
    const std::size_t start = word->starts_with("--") ? 2 : 1;
    const std::size_t end = std::min(word->find('='), word->size());
    if (start == end) continue;
    const Option option = findOption(command, word->substr(start, end - start));
    const std::string attached = word->substr(end);
    // CLI11 would read "--execute=" as "--execute".
    if (option.takes == Takes::Nothing && !attached.empty())
      throw UsageError(formatted("--{} takes no value", option.name));
    *word = formatted("--{}{}", option.name, attached);
    if (attached == "=") word = words.insert(word + 1, "");  // or CLI11 would take the next word
    if (attached.empty() && option.takes == Takes::Value && word + 1 != words.end()) ++word;  // even if it is "--x"
  }
  return word;
}

/// Gives `app` the command's options and parses `words`. Read the results with c_str(), as they may end in a zero byte.
void parseWithCli11(CLI::App& app, const Command& command, std::vector<std::string> words) {
  app.set_help_flag();
  app.allow_extras();
  for (const Option& option : optionsOf(command)) {
    const std::string name = "--" + std::string(option.name);
    if (option.takes == Takes::Nothing)
      app.add_flag(name);
    else
      app.add_option(name)->expected(option.takes == Takes::Value ? 1 : 0, 1)->take_all();
  }
  for (std::string& word : words)
    if (word.ends_with("]]")) word += '\0';  // newer versions of CLI11 would read "[[11]]" as an escaped "[1]"
  try {
    app.parse(std::vector<std::string>(words.rbegin(), words.rend()));
  } catch (const CLI::ArgumentMismatch&) {  // only the last word can lack its value
    throw UsageError("Option " + words.back().substr(2) + " requires an argument");
  }
}

template <class Number>
std::optional<Number> numberOf(const Arguments& arguments, std::string_view option) {
  const auto text = arguments.text(option);
  if (!text) return std::nullopt;
  const auto number = parseDecimal<Number>(*text);
  if (!number) throw UsageError("Cannot parse argument '" + *text + "' of option " + std::string(option));
  return number;
}

/// Returns an entry of the help: `left`, and `text` in a second column that ends at `width`. "\n" forces a break.
std::string helpEntry(const std::string& left, std::string_view text, std::size_t width) {
  constexpr std::size_t kColumn = 34;
  const std::size_t room = std::max(width, kColumn + 30) - kColumn;
  std::vector<std::string> lines(1);
  while (!text.empty()) {
    const std::size_t end = std::min(text.find_first_of(" \n"), text.size());
    const std::string_view word = text.substr(0, end);
    if (!lines.back().empty() && lines.back().size() + 1 + word.size() > room) lines.emplace_back();
    if (!lines.back().empty()) lines.back() += ' ';
    lines.back() += word;
    if (end < text.size() && text[end] == '\n') lines.emplace_back();
    text.remove_prefix(std::min(end + 1, text.size()));
  }
  const std::string newLine = "\n" + std::string(kColumn, ' ');
  const std::string gap = left.size() + 2 > kColumn ? newLine : std::string(kColumn - left.size(), ' ');
  return formatted("{}{}{}\n", left, gap, joinedWith(lines, newLine));
}

}  // namespace

std::size_t Arguments::countOf(std::span<const std::string_view> options) const {
  return static_cast<std::size_t>(std::ranges::count_if(options, [&](auto option) { return has(option); }));
}

const std::vector<std::string>& Arguments::all(std::string_view option) const {
  static const std::vector<std::string> none;
  const auto found = values_.find(option);
  return found == values_.end() ? none : found->second;
}

std::optional<std::string> Arguments::text(std::string_view option) const {
  const auto& values = all(option);
  if (values.empty()) return std::nullopt;
  if (values.size() > 1)
    throw UsageError("Found multiple arguments for option " + std::string(option) + ", but you asked for only one");
  return values.front();
}

std::string Arguments::textOr(std::string_view option, std::string_view fallback) const {
  return text(option).value_or(std::string(fallback));
}

std::optional<std::int32_t> Arguments::int32(std::string_view option) const {
  return numberOf<std::int32_t>(*this, option);
}
std::optional<std::int64_t> Arguments::int64(std::string_view option) const {
  return numberOf<std::int64_t>(*this, option);
}
std::optional<std::uint16_t> Arguments::port(std::string_view option) const {
  const auto number = int32(option);
  if (!number) return std::nullopt;
  if (!std::in_range<std::uint16_t>(*number)) throw UsageError("--" + std::string(option) + " must be 0 to 65535");
  return static_cast<std::uint16_t>(*number);
}

std::string Arguments::required(std::string_view option) const {
  auto value = text(option);
  if (!value) throw UsageError("Missing required argument \"[" + std::string(option) + "]\"");
  return *value;
}

void Arguments::rejectTogether(std::string_view option, const std::vector<std::string_view>& others) const {
  if (!has(option)) return;
  for (const std::string_view other : others)
    if (has(other))
      throw UsageError("Option \"[" + std::string(option) + "]\" can't be used with option \"[" + std::string(other) +
                       "]\"");
}

Arguments parseArguments(const Command& command, std::vector<std::string> words) {
  Arguments arguments;
  for (const std::string& word : words) {
    for (const char* part : {"password=", ".password", ".secret", ".jaas."})
      arguments.hasPassword_ |= word.find(part) != std::string::npos;
  }
  CLI::App app;
  try {
    const auto dashes = spellOutOptions(command, words);
    parseWithCli11(app, command, {words.begin(), dashes});
    for (const std::string& word : app.remaining()) arguments.words_.emplace_back(word.c_str());
    if (dashes != words.end()) arguments.words_.insert(arguments.words_.end(), dashes + 1, words.end());
  } catch (const UsageError&) {
    if (!arguments.hasPassword_) throw;
    throw UsageError("an option is unknown or incomplete. It is not shown, because it may be part of the password");
  }
  for (const CLI::Option* option : app.parse_order()) {
    const std::string& name = arguments.order_.emplace_back(option->get_lnames().front());
    std::vector<std::string>& values = arguments.values_[name];
    if (option->get_expected_max() > 0) values.emplace_back(option->results().at(values.size()).c_str());
  }
  return arguments;
}

void checkVerb(const Command& command, const Arguments& arguments) {
  std::vector<std::string_view> names;
  for (const Verb& verb : command.verbs) names.push_back(verb.name);
  if (arguments.words().empty()) throw UsageError(formatted("Specify one of the commands {}", joinedWith(names, ", ")));
  const auto verb = std::ranges::find(command.verbs, arguments.verb(), &Verb::name);
  if (verb == command.verbs.end())
    throw UsageError(formatted("invalid choice: {} (choose from {}){}", arguments.quoted(arguments.words().front()),
                               joinedWith(names, ", "), didYouMean(arguments.verb(), names)));
  if (arguments.words().size() > 1)
    throw UsageError("unrecognized arguments: " + arguments.quoted(arguments.words()[1]));
  const auto takes = [](const Verb& candidate, std::string_view option) {
    return (" " + std::string(candidate.options) + " ").find(" " + std::string(option) + " ") != std::string::npos;
  };
  for (const Option& option : command.options) {
    const bool belongsToOtherVerb = std::any_of(command.verbs.begin(), command.verbs.end(),
                                                [&](const Verb& other) { return takes(other, option.name); });
    if (arguments.has(option.name) && belongsToOtherVerb && !takes(*verb, option.name))
      throw UsageError("--" + std::string(option.name) + " is not an option of " + std::string(verb->name));
  }
}

std::vector<Option> shownOptions(const Command& command) {
  std::vector<Option> options = optionsOf(command);
  std::erase_if(options, [](const Option& option) { return option.help.empty(); });
  std::sort(options.begin(), options.end(), [](const Option& a, const Option& b) { return a.name < b.name; });
  return options;
}

std::string helpText(const Command& command, std::string_view calledAs, std::size_t width) {
  std::string text = formatted("{}\n\nUsage: {} {}\n\n", command.summary, calledAs, command.usage);
  for (const Verb& verb : command.verbs) text += helpEntry("  " + std::string(verb.name), verb.summary, width);
  if (!command.verbs.empty()) text.append("\n");
  for (const Option& option : shownOptions(command)) {
    std::string left = "  --" + std::string(option.name);
    if (option.letter != 0) left.append(", -").append(1, option.letter);
    if (option.takes == Takes::Value) left.append(" ").append(option.value);
    if (option.takes == Takes::OptionalValue) left.append(" [").append(option.value).append("]");
    text += helpEntry(left, option.help, width);
  }
  if (!command.examples.empty()) text.append("\nExamples:\n").append(command.examples);
  return text;
}

std::string didYouMean(std::string_view word, std::span<const std::string_view> candidates, std::string_view prefix) {
  const std::string_view guess = nearestKey(word, candidates);
  return guess.empty() ? "" : formatted(". Did you mean {}{}?", prefix, guess);
}

std::vector<std::pair<std::string, std::string>> parsePairs(const std::vector<std::string>& words) {
  std::vector<std::pair<std::string, std::string>> pairs;
  for (const std::string& word : words) {
    const std::size_t equals = word.find('=');
    if (equals == 0 || word.empty())
      throw UsageError("Invalid command line properties: one has no key, and should be key=value");
    pairs.emplace_back(word.substr(0, equals), equals == std::string::npos ? "" : word.substr(equals + 1));
  }
  return pairs;
}

}  // namespace klamm::tools
