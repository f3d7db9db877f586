// klamm completion: generates shell completions from the tools' option tables.

#include "completion.h"

#include <string>
#include <utility>
#include <vector>

#include "base/format.h"
#include "catalogue.h"
#include "common/terminal.h"

namespace klamm::tools {
namespace {

constexpr std::string_view kShells[] = {"bash", "zsh", "fish"};

/// In a name such as "cluster start", the second word is completed as a verb of the first.
bool hasTwoWords(const Tool& tool) { return tool.name.find(' ') != std::string_view::npos; }

/// The kind of value that an option takes.
enum class OptionValueKind { None, Anything, Files, Directories };

OptionValueKind valueKindOf(const Option& option) {
  if (option.takes == Takes::Nothing) return OptionValueKind::None;
  if (option.value.starts_with("FILE")) return OptionValueKind::Files;
  return option.value == "DIRECTORY" ? OptionValueKind::Directories : OptionValueKind::Anything;
}

std::string_view zshActionFor(OptionValueKind kind) {
  if (kind == OptionValueKind::Files) return "_files";
  if (kind == OptionValueKind::Directories) return "_files -/";
  return " ";
}

std::string_view fishFlagsFor(OptionValueKind kind) {
  if (kind == OptionValueKind::None) return "";
  if (kind == OptionValueKind::Anything) return " -x";
  return " -r -F";
}

bool takesServerProperties(const Tool& tool) { return tool.name == "broker" || tool.name == "server-start"; }

/// Returns the long form of an option, and the short one if it has one.
std::vector<std::string> flagsOf(const Option& option) {
  std::vector<std::string> flags = {formatted("--{}", option.name)};
  if (option.letter != 0) flags.push_back(formatted("-{}", option.letter));
  return flags;
}

/// Returns the programs other than klamm that get completions.
std::vector<std::string> otherPrograms() {
  std::vector<std::string> programs;
  for (const Tool& tool : allTools())
    if (std::string program = programOf(tool); !program.empty()) programs.push_back(std::move(program));
  return programs;
}

std::string toolNames() {
  std::string names;
  for (const Tool& tool : allTools())
    if (!hasTwoWords(tool)) names.append(names.empty() ? "" : " ").append(tool.name);
  return names;
}

/// Returns the patterns "'a'/--x | 'a'/--y" (command and option) for the options that take this kind of value.
std::string casePatterns(OptionValueKind values) {
  std::string patterns;
  for (const Tool& tool : allTools())
    for (const Option& option : shownOptions(tool.command))
      if (valueKindOf(option) == values && option.takes == Takes::Value)
        for (const std::string& flag : flagsOf(option))
          patterns += formatted("{}'{}'/{}", patterns.empty() ? "" : " | ", tool.name, flag);
  return patterns;
}

std::string bashScript() {
  std::string script = "# Made by: klamm completion bash\n_klamm_options() {\n  case $1 in\n";
  for (const Tool& tool : allTools()) {
    std::string names;
    for (const Option& option : shownOptions(tool.command))
      names.append(names.empty() ? "--" : " --").append(option.name);
    std::string verbs;
    for (const Verb& verb : tool.command.verbs) verbs.append(verb.name).append(" ");
    script += formatted("    '{}') echo '{}{}' ;;\n", tool.name, verbs, names);
  }
  script += formatted(
      "  esac\n}}\n"
      "_klamm() {{\n"
      "  local current=${{COMP_WORDS[COMP_CWORD]}} before=${{COMP_WORDS[COMP_CWORD-1]}} command=${{COMP_WORDS[0]##*/}} "
      "words='' verb=1\n"
      "  COMPREPLY=()\n"
      "  command=${{command%.sh}}\n"
      "  if [[ $command == klamm ]]; then\n"
      "    if ((COMP_CWORD == 1)); then\n"
      "      mapfile -t COMPREPLY < <(compgen -W '{0} help --help --version' -- \"$current\")\n"
      "      return\n"
      "    fi\n"
      "    command=${{COMP_WORDS[1]}} verb=2\n"
      "  else\n"
      "    command=${{command#*-}}\n"
      "  fi\n"
      "  if ((COMP_CWORD > verb)) && [[ -n $(_klamm_options \"$command ${{COMP_WORDS[verb]}}\") ]]; then\n"
      "    command+=\" ${{COMP_WORDS[verb]}}\"\n"
      "  fi\n"
      "  case $command/$before in\n"
      "    help/*) words='{0} --all' ;;\n"
      "    completion/*) words='{1}' ;;\n"
      "    {2})\n"
      "      compopt -o filenames 2>/dev/null\n"
      "      mapfile -t COMPREPLY < <(compgen -f -- \"$current\")\n"
      "      return ;;\n"
      "    {3})\n"
      "      compopt -o filenames 2>/dev/null\n"
      "      mapfile -t COMPREPLY < <(compgen -d -- \"$current\")\n"
      "      return ;;\n"
      "    {4}) return ;;\n"
      "    broker/* | server-start/*)\n"
      "      [[ $current == -* ]] || mapfile -t COMPREPLY < <(compgen -f -- \"$current\")\n"
      "      [[ -z $current || $current == -* ]] || return 0 ;;\n"
      "  esac\n"
      "  [[ -n $words ]] || words=$(_klamm_options \"$command\")\n"
      "  [[ -z $words ]] || mapfile -t COMPREPLY < <(compgen -W \"$words\" -- \"$current\")\n"
      "}}\n"
      "complete -F _klamm klamm {5}\n",
      toolNames(), joinedWith(kShells, " "), casePatterns(OptionValueKind::Files),
      casePatterns(OptionValueKind::Directories), casePatterns(OptionValueKind::Anything),
      joinedWith(otherPrograms(), " "));
  return script;
}

/// Returns `text` in single quotes, with a backslash before each character in `special`.
std::string inQuotes(std::string_view text, std::string_view special = "") {
  std::string result = "'";
  for (const char c : text) {
    if (special.find(c) != std::string_view::npos) result += '\\';
    if (c == '\'')
      result += "'\\''";
    else
      result += c == '\n' ? ' ' : c;
  }
  return result + "'";
}

std::string zshScript() {
  std::string script = formatted("#compdef klamm {}\n# Made by: klamm completion zsh\nlocal -a klamm_commands=(\n",
                                 joinedWith(otherPrograms(), " "));
  for (const Tool& tool : allTools())
    if (!hasTwoWords(tool)) script += "  " + inQuotes(formatted("{}:{}", tool.name, tool.summary)) + "\n";
  script +=
      ")\n"
      "local klamm_command=${service#klamm-}\n"
      "if [[ $service == klamm ]]; then\n"
      "  if (( CURRENT == 2 )); then\n"
      "    _describe -t commands command klamm_commands\n"
      "    return\n"
      "  fi\n"
      "  klamm_command=$words[2]\n"
      "  shift words\n"
      "  (( CURRENT-- ))\n"
      "fi\n";
  for (const Tool& tool : allTools())
    if (hasTwoWords(tool))
      script += formatted(
          "if (( CURRENT > 2 )) && [[ \"$klamm_command $words[2]\" == '{0}' ]]; then\n"
          "  klamm_command='{0}'\n"
          "  shift words\n"
          "  (( CURRENT-- ))\n"
          "fi\n",
          tool.name);
  script +=
      "case $klamm_command in\n"
      "  help) _describe -t commands command klamm_commands; compadd -- --all ;;\n";
  for (const Tool& tool : allTools()) {
    script += formatted("  '{}')\n    _arguments", tool.name);
    for (const Option& option : shownOptions(tool.command)) {
      const std::string_view action = zshActionFor(valueKindOf(option));
      std::string value;
      if (option.takes != Takes::Nothing) {
        for (const char c : option.value) value.append(c == ':' ? "\\:" : std::string(1, c));
        value = formatted("{}{}:{}", option.takes == Takes::OptionalValue ? "::" : ":", value.empty() ? "value" : value,
                          action);
      }
      std::string help = inQuotes(option.help, "[]:\\");
      for (const std::string& flag : flagsOf(option))
        script += formatted(" \\\n      {}", inQuotes("*" + flag + "[") + help + inQuotes("]" + value));
    }
    if (!tool.command.verbs.empty()) {
      std::string verbs;
      for (const Verb& verb : tool.command.verbs) verbs.append(verbs.empty() ? "" : " ").append(verb.name);
      script += formatted(" \\\n      '1:command:({})'", verbs);
    }
    if (tool.name == "completion") script += formatted(" \\\n      '1:shell:({})'", joinedWith(kShells, " "));
    if (takesServerProperties(tool)) script += " \\\n      '1:server.properties:_files'";
    script += " ;;\n";
  }
  return script + "esac\n";
}

std::string fishScript() {
  std::string script = "# Made by: klamm completion fish\ncomplete -c klamm -f\n";
  for (const Tool& tool : allTools()) {
    if (!hasTwoWords(tool))
      script += formatted("complete -c klamm -n __fish_use_subcommand -a {} -d {}\n", tool.name,
                          inQuotes(tool.summary, "\\"));
    std::string seen(tool.name);
    if (hasTwoWords(tool)) seen.replace(seen.find(' '), 1, "; and __fish_seen_subcommand_from ");
    const std::string within = formatted("complete -c klamm -n '__fish_seen_subcommand_from {}'", seen);
    const std::string program = programOf(tool);
    const std::string alone = formatted("complete -c {}", program);
    if (!program.empty()) script += alone + (takesServerProperties(tool) ? "\n" : " -f\n");
    if (takesServerProperties(tool)) script += within + " -F\n";
    for (const Verb& verb : tool.command.verbs) {
      const std::string words = formatted(" -a {} -d {}\n", verb.name, inQuotes(verb.summary, "\\"));
      script += within + words + alone + words;
    }
    for (const Option& option : shownOptions(tool.command)) {
      const std::string_view value = fishFlagsFor(valueKindOf(option));
      const std::string letter = option.letter != 0 ? formatted(" -s {}", option.letter) : "";
      const std::string words =
          formatted("{} -l {}{} -d {}\n", letter, option.name, value, inQuotes(option.help, "\\"));
      script += within + words;
      if (!program.empty()) script += alone + words;
    }
  }
  script += formatted("complete -c klamm -n '__fish_seen_subcommand_from help' -a '{} --all'\n", toolNames());
  return script +
         formatted("complete -c klamm -n '__fish_seen_subcommand_from completion' -a '{}'\n", joinedWith(kShells, " "));
}

int runCompletion(const Arguments& arguments) {
  if (arguments.words().size() != 1) throw UsageError("Specify one shell: bash, zsh or fish");
  print(completionScript(arguments.words().front()));
  return 0;
}

}  // namespace

std::string completionScript(std::string_view shell) {
  if (shell == "bash") return bashScript();
  if (shell == "zsh") return zshScript();
  if (shell == "fish") return fishScript();
  throw UsageError(formatted("'{}' is not a supported shell (bash, zsh or fish){}", shell, didYouMean(shell, kShells)));
}

extern const Command kCompletionCommand = {
    .summary = "Prints a shell completion script for klamm.",
    .usage = "bash | zsh | fish",
    .examples =
        "  eval \"$(klamm completion bash)\"                                  in ~/.bashrc\n"
        "  klamm completion zsh > ~/.zfunc/_klamm                          a directory in $fpath\n"
        "  klamm completion fish > ~/.config/fish/completions/klamm.fish\n",
    .takesWords = true,
    .run = runCompletion};

}  // namespace klamm::tools
