#include "common/arguments.h"

#include <CLI/CLI.hpp>
#include <algorithm>
#include <limits>
#include <utility>

#include "base/text.h"

namespace klamm::tools {
namespace {

constexpr Option kCommon[] = {
    {"help", Takes::Nothing, "", "Print this help."},
    {"version", Takes::Nothing, "", "Print the version."},
};

std::vector<const Option*> optionsOf(const Command& command) {
  std::vector<const Option*> options;
  for (const Option& option : command.options) options.push_back(&option);
  for (const Option& option : kCommon) options.push_back(&option);
  return options;
}

/// The parts of "--name=value" or "-name". The name is empty if the word is not an option.
struct Token {
  std::string name;
  std::optional<std::string> value;
};

Token tokenOf(const std::string& word) {
  if (word.size() < 2 || word[0] != '-') return {};
  const std::size_t dashes = word[1] == '-' ? 2 : 1;
  const std::size_t equals = word.find('=');
  if (equals == std::string::npos) return {word.substr(dashes), {}};
  return {word.substr(dashes, equals - dashes), word.substr(equals + 1)};
}

/// Returns the option with this name or unambiguous prefix.
const Option& resolve(const Command& command, const std::string& name) {
  std::vector<const Option*> beginWith;
  const auto options = optionsOf(command);
  for (const Option* option : options) {
    if (option->name == name) return *option;
    if (option->name.starts_with(name)) beginWith.push_back(option);
  }
  for (const Option* option : options)
    if (option->letter != 0 && name == std::string_view(&option->letter, 1)) return *option;
  for (const RetiredOption& retired : command.retired)
    if (retired.name == name) throw UsageError(std::string(retired.message));
  if (beginWith.size() == 1 && !name.empty()) return *beginWith.front();
  if (beginWith.size() > 1 && !name.empty()) {
    std::string sentence = "--" + name + " is ambiguous: it may be";
    for (std::size_t i = 0; i < beginWith.size(); ++i)
      sentence.append(i == 0 ? " --" : i + 1 == beginWith.size() ? " or --" : ", --").append(beginWith[i]->name);
    throw UsageError(sentence);
  }
  std::vector<std::string_view> names;
  for (const Option* option : options) names.push_back(option->name);
  const std::string_view guess = nearest(name, names);
  throw UsageError(name + " is not a recognized option" +
                   (guess.empty() ? "" : ". Did you mean --" + std::string(guess) + "?"));
}

/// Precedes each value, because CLI11 gives "" and, in some versions, "{}" a meaning of their own.
constexpr char kValueMark = '\1';

/// Expands each option's name and attaches its value. CLI11 does not support prefixes, and would mistake a value such
/// as "-1" or "--x" for an option.
std::vector<std::string> normalised(const Command& command, const std::vector<std::string>& words) {
  std::vector<std::string> result;
  for (std::size_t i = 0; i < words.size(); ++i) {
    if (words[i] == "--") {
      result.insert(result.end(), words.begin() + static_cast<std::ptrdiff_t>(i), words.end());
      break;
    }
    Token token = tokenOf(words[i]);
    if (token.name.empty()) {
      result.push_back(words[i]);
      continue;
    }
    const Option& option = resolve(command, token.name);
    const std::string name = "--" + std::string(option.name);
    if (option.takes == Takes::Nothing) {
      if (token.value) throw UsageError(name + " takes no value");
      result.push_back(name);
      continue;
    }
    const bool more = i + 1 < words.size();
    if (!token.value && more && (option.takes == Takes::Value || tokenOf(words[i + 1]).name.empty()))
      token.value = words[++i];
    if (!token.value && option.takes == Takes::Value)
      throw UsageError("Option " + std::string(option.name) + " requires an argument");
    result.push_back(name + "=" + kValueMark + token.value.value_or(""));
  }
  return result;
}

template <class Number>
std::optional<Number> numberOf(const Arguments& arguments, std::string_view option) {
  const auto text = arguments.text(option);
  if (!text) return std::nullopt;
  const auto number = parseDecimal<Number>(*text);
  if (!number) throw UsageError("Cannot parse argument '" + *text + "' of option " + std::string(option));
  return number;
}

/// Breaks `text` at blanks into lines of at most `width` columns; "\n" forces a break.
std::vector<std::string> wrapped(std::string_view text, std::size_t width) {
  std::vector<std::string> lines(1);
  while (!text.empty()) {
    const std::size_t end = std::min(text.find_first_of(" \n"), text.size());
    const std::string_view word = text.substr(0, end);
    if (!lines.back().empty() && lines.back().size() + 1 + word.size() > width) lines.emplace_back();
    if (!lines.back().empty()) lines.back() += ' ';
    lines.back() += word;
    if (end < text.size() && text[end] == '\n') lines.emplace_back();
    text.remove_prefix(std::min(end + 1, text.size()));
  }
  return lines;
}

}  // namespace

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

void Arguments::rejectTogether(std::string_view option, std::span<const std::string_view> others) const {
  if (!has(option)) return;
  for (const std::string_view other : others)
    if (has(other))
      throw UsageError("Option \"[" + std::string(option) + "]\" can't be used with option \"[" + std::string(other) +
                       "]\"");
}

Arguments parseArguments(const Command& command, std::vector<std::string> words) {
  Arguments arguments;
  CLI::App app;
  app.set_help_flag();
  app.allow_extras();
  const auto options = optionsOf(command);
  std::map<std::string_view, std::vector<std::string>> collected;
  for (const Option* option : options) {
    const std::string name = "--" + std::string(option->name);
    if (option->takes == Takes::Nothing)
      app.add_flag(name);
    else
      app.add_option(name, collected[option->name])->allow_extra_args(false);
  }
  for (const std::string& word : words) arguments.hasPassword_ |= word.find("password=") != std::string::npos;
  std::vector<std::string> complete;
  try {
    complete = normalised(command, words);
  } catch (const UsageError&) {
    if (!arguments.hasPassword_) throw;
    throw UsageError("an option is unknown or incomplete. It is not shown, because it may be part of the password");
  }
  std::reverse(complete.begin(), complete.end());
  try {
    app.parse(std::move(complete));
  } catch (const CLI::ParseError& error) {
    throw UsageError(error.what());
  }
  for (const Option* option : options) {
    if (app.count("--" + std::string(option->name)) == 0) continue;
    auto& values = arguments.values_[std::string(option->name)];
    values = std::move(collected[option->name]);
    for (std::string& value : values) value.erase(0, 1);
  }
  arguments.words_ = app.remaining();
  for (const CLI::Option* option : app.parse_order()) arguments.order_.push_back(option->get_lnames().front());
  return arguments;
}

namespace {

const Verb& findVerb(std::span<const Verb> verbs, const std::vector<std::string>& words) {
  std::string list;
  std::vector<std::string_view> names;
  for (const Verb& verb : verbs) {
    if (!words.empty() && verb.name == words.front()) return verb;
    names.push_back(verb.name);
    list.append(list.empty() ? "" : ", ").append(verb.name);
  }
  if (words.empty()) throw UsageError("Specify one of the commands " + list);
  const std::string_view guess = nearest(words.front(), names);
  throw UsageError("invalid choice: '" + words.front() + "' (choose from " + list + ")" +
                   (guess.empty() ? "" : ". Did you mean " + std::string(guess) + "?"));
}

}  // namespace

std::string_view verbOf(const Command& command, const Arguments& arguments) {
  const Verb& verb = findVerb(command.verbs, arguments.words());
  if (arguments.words().size() > 1)
    throw UsageError("unrecognized arguments: " + arguments.quoted(arguments.words()[1]));
  const auto takes = [](const Verb& one, std::string_view option) {
    return (" " + std::string(one.options) + " ").find(" " + std::string(option) + " ") != std::string::npos;
  };
  for (const Option& option : command.options) {
    const bool belongsToOtherVerb = std::any_of(command.verbs.begin(), command.verbs.end(),
                                                [&](const Verb& other) { return takes(other, option.name); });
    if (arguments.has(option.name) && belongsToOtherVerb && !takes(verb, option.name))
      throw UsageError("--" + std::string(option.name) + " is not an option of " + std::string(verb.name));
  }
  return verb.name;
}

std::vector<Option> shownOptions(const Command& command) {
  std::vector<Option> options;
  for (const Option* option : optionsOf(command))
    if (!option->help.empty()) options.push_back(*option);
  std::sort(options.begin(), options.end(), [](const Option& a, const Option& b) { return a.name < b.name; });
  return options;
}

std::string helpText(const Command& command, std::string_view calledAs, std::size_t width) {
  constexpr std::size_t column = 34;
  std::string text(command.summary);
  text.append("\n\nUsage: ").append(calledAs).append(" ").append(command.usage).append("\n\n");
  for (const Verb& verb : command.verbs) {
    std::string left = "  " + std::string(verb.name);
    left.resize(std::max(column, left.size() + 2), ' ');
    for (const std::string& line : wrapped(verb.summary, std::max<std::size_t>(width, column + 30) - column)) {
      text.append(left).append(line).append("\n");
      left.assign(column, ' ');
    }
  }
  if (!command.verbs.empty()) text.append("\n");
  for (const Option& option : shownOptions(command)) {
    std::string left = "  --" + std::string(option.name);
    if (option.letter != 0) left.append(", -").append(1, option.letter);
    if (option.takes == Takes::Value) left.append(" ").append(option.value);
    if (option.takes == Takes::OptionalValue) left.append(" [").append(option.value).append("]");
    bool first = true;
    for (const std::string& line : wrapped(option.help, std::max<std::size_t>(width, column + 30) - column)) {
      if (first && left.size() + 2 > column)
        text.append(left).append("\n").append(column, ' ');
      else if (first)
        text.append(left).append(column - left.size(), ' ');
      else
        text.append(column, ' ');
      text.append(line).append("\n");
      first = false;
    }
  }
  if (!command.examples.empty()) text.append("\nExamples:\n").append(command.examples);
  return text;
}

std::string_view nearest(std::string_view word, std::span<const std::string_view> candidates) {
  return nearestWord(word, candidates, std::max<std::size_t>(2, word.size() / 3));
}

std::vector<std::pair<std::string, std::string>> parsePairs(const std::vector<std::string>& words) {
  std::vector<std::pair<std::string, std::string>> pairs;
  for (const std::string& word : words) {
    const std::size_t equals = word.find('=');
    if (equals == 0 || word.empty())
      throw UsageError("Invalid command line properties: '" + word + "' should be key=value");
    pairs.emplace_back(word.substr(0, equals), equals == std::string::npos ? "" : word.substr(equals + 1));
  }
  return pairs;
}

}  // namespace klamm::tools
