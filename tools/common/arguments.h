#pragma once
// Parses command lines the way Kafka's tools do.

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <span>
#include <stdexcept>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace klamm::tools {

/// An invalid command line. what() is one sentence for the user. Threading: value type.
class UsageError : public std::runtime_error {
 public:
  using std::runtime_error::runtime_error;
};

/// What follows an option's name.
enum class Takes { Nothing, Value, OptionalValue };

/// One option of a command.
struct Option {
  std::string_view name;  ///< without the dashes
  Takes takes = Takes::Nothing;
  std::string_view value;  ///< placeholder in the help, e.g. "HOST:PORT,..."
  std::string_view help;   ///< one sentence; empty hides a deprecated or script-only option
  char letter = 0;         ///< the short form, as in "-t"; 0: none
};

/// Every tool that connects to a cluster has this option. mergeBootstrap() reads it.
inline constexpr Option kBootstrapServer = {.name = "bootstrap-server",
                                            .takes = Takes::Value,
                                            .value = "HOST:PORT,...",
                                            .help =
                                                "The brokers to connect to first. Defaults to bootstrap.servers in the "
                                                "client settings, then to the environment "
                                                "variable KLAMM_BOOTSTRAP.",
                                            .letter = 'b'};

/// adminConfig() reads this option.
inline constexpr Option kAdminConfigFile = {.name = "command-config",
                                            .takes = Takes::Value,
                                            .value = "FILE",
                                            .help = "A .properties file with admin client settings."};

/// An action of a command, such as "describe".
struct Verb {
  std::string_view name;
  std::string_view summary;  ///< a sentence
  std::string_view options;  ///< space-separated names, except those that all verbs accept
};

/// An option of older Kafka versions that people still type, and the message for it.
struct RetiredOption {
  std::string_view name;
  std::string_view message;
};

class Arguments;

/// How a command was called.
struct Call {
  std::string name;                ///< for the help, e.g. "klamm topics" or "kafka-topics.sh"
  std::vector<std::string> words;  ///< arguments after the name
};

/// A command's help text, options and function. Its row in commands.def gives it a name. Threading: immutable.
struct Command {
  std::string_view summary = {};   ///< one line
  std::string_view usage = {};     ///< text that follows the command's name
  std::string_view examples = {};  ///< lines, each ending in \n
  std::span<const Option> options = {};
  std::span<const RetiredOption> retired = {};
  bool takesWords = false;            ///< accepts positional arguments
  std::span<const Verb> verbs = {};   ///< the first word is one of these
  bool helpsIfEmpty = false;          ///< prints the help if there are no arguments
  std::string_view countOption = {};  ///< the option that "-5" sets to 5
  /// Comma-separated. With one of these, a stray word is an error, because it may have been meant to limit the action.
  std::string_view destructiveOptions = {};
  /// Returns the exit code. Throws UsageError for a bad command line, and another exception for a failure.
  int (*run)(const Arguments& arguments) = nullptr;
  /// Replaces `run` in a command that passes its words on to another command or program.
  int (*runUnparsed)(const Command& command, const Call& call) = nullptr;
};

/// The options that were given. Threading: value type.
class Arguments {
 public:
  [[nodiscard]] bool has(std::string_view option) const { return values_.find(option) != values_.end(); }
  /// Returns how many of `options` were given.
  [[nodiscard]] std::size_t countOf(std::span<const std::string_view> options) const;
  /// Returns all values of an option, in order. An omitted optional value is "".
  [[nodiscard]] const std::vector<std::string>& all(std::string_view option) const;
  /// Returns the value of an option. Throws UsageError if it was given more than once.
  [[nodiscard]] std::optional<std::string> text(std::string_view option) const;
  [[nodiscard]] std::string textOr(std::string_view option, std::string_view fallback) const;
  /// Return a 32-bit or 64-bit integer. Throw UsageError for any other value.
  [[nodiscard]] std::optional<std::int32_t> int32(std::string_view option) const;
  [[nodiscard]] std::optional<std::int64_t> int64(std::string_view option) const;
  /// Returns a TCP port, or 0. Throws UsageError for any other value.
  [[nodiscard]] std::optional<std::uint16_t> port(std::string_view option) const;
  /// Throws UsageError if the option is missing.
  [[nodiscard]] std::string required(std::string_view option) const;
  /// Throws UsageError if `option` was given together with any of `others`.
  void rejectTogether(std::string_view option, const std::vector<std::string_view>& others) const;
  /// Returns the positional arguments.
  [[nodiscard]] const std::vector<std::string>& words() const noexcept { return words_; }
  /// Returns the verb of a command that has verbs.
  [[nodiscard]] std::string_view verb() const { return words_.at(0); }
  /// Returns the names of the options, in the order of the command line.
  [[nodiscard]] const std::vector<std::string>& order() const noexcept { return order_; }
  /// Quotes a stray word for a message. Hides it if it could be a part of a password that the shell has split.
  [[nodiscard]] std::string quoted(const std::string& word) const {
    return hasPassword_ ? "[hidden]" : "'" + word + "'";
  }

 private:
  friend Arguments parseArguments(const Command& command, std::vector<std::string> words);
  std::map<std::string, std::vector<std::string>, std::less<>> values_;
  std::vector<std::string> words_;
  std::vector<std::string> order_;
  bool hasPassword_ = false;
};

/// Parses the arguments after a command's name. Accepts `--name value`, `--name=value`, `-n20`, `-K:`, unambiguous
/// prefixes, and one dash instead of two. Words after `--` are positional. Every command has --help and --version.
/// Throws UsageError for invalid input.
[[nodiscard]] Arguments parseArguments(const Command& command, std::vector<std::string> words);

/// Throws UsageError if the verb is missing or unknown, or if an option belongs to another verb.
void checkVerb(const Command& command, const Arguments& arguments);

/// Returns the documented options, including the common ones, sorted by name.
[[nodiscard]] std::vector<Option> shownOptions(const Command& command);

/// Returns the --help text, wrapped at `width` columns.
[[nodiscard]] std::string helpText(const Command& command, std::string_view calledAs, std::size_t width);

/// Returns ". Did you mean NEAREST?", with `prefix` before that word, or an empty string if no candidate is close.
[[nodiscard]] std::string didYouMean(std::string_view word, std::span<const std::string_view> candidates,
                                     std::string_view prefix = "");

/// Parses "key=value" words into pairs; a word without "=" has an empty value.
[[nodiscard]] std::vector<std::pair<std::string, std::string>> parsePairs(const std::vector<std::string>& words);

}  // namespace klamm::tools
