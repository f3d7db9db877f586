#include "manual.h"

#include <fmt/format.h>

#include <algorithm>

namespace klamm::tools {
namespace {

/// Escapes text so that roff prints it literally.
std::string roffText(std::string_view text) {
  std::string result;
  bool atStart = true;
  for (const char c : text) {
    if (atStart && (c == '.' || c == '\'')) result += "\\&";
    if (c == '\\')
      result += "\\e";
    else if (c == '-')
      result += "\\-";
    else
      result += c;
    atStart = c == '\n';
  }
  return result;
}

std::string heading(std::string_view page) {
  std::string title(page);
  std::transform(title.begin(), title.end(), title.begin(),
                 [](char c) { return c >= 'a' && c <= 'z' ? static_cast<char>(c - 'a' + 'A') : c; });
  return fmt::format(".\\\" Generated from the tool's option table.\n.TH {} 1 \"\" \"Klamm {}\" \"Klamm\"\n",
                     roffText(title), KLAMM_VERSION);
}

/// Marks lines as preformatted.
std::string verbatim(std::string_view text) { return ".nf\n" + roffText(text) + ".fi\n"; }

/// Formats a summary sentence for the NAME section.
std::string lowered(std::string_view sentence) {
  std::string text(sentence.ends_with('.') ? sentence.substr(0, sentence.size() - 1) : sentence);
  if (!text.empty() && text[0] >= 'A' && text[0] <= 'Z' && text.size() > 1 && text[1] >= 'a')
    text[0] = static_cast<char>(text[0] - 'A' + 'a');
  return text;
}

}  // namespace

std::string overviewPage() {
  std::string page = heading("klamm") +
                     ".SH NAME\n"
                     "klamm \\- run and use Apache Kafka clusters\n"
                     ".SH SYNOPSIS\n"
                     ".B klamm\n"
                     ".I COMMAND\n"
                     "[options]\n" +
                     ".br\n.B klamm\n.I COMMAND\n.B \\-\\-help\n.SH COMMANDS\n";
  for (const auto& [section, title] : kSectionTitles) {
    page += fmt::format(".SS {}\n", roffText(title));
    for (const Tool& tool : allTools())
      if (tool.section == section) page += fmt::format(".TP\n.B {}\n{}\n", roffText(tool.name), roffText(tool.summary));
  }
  page += ".SH DESCRIPTION\n" +
          roffText(
              "The tools' options, output and exit codes match Apache Kafka 4.4. The program can also be run as "
              "klamm-topics and so on; Kafka's\n"
              "own names, kafka-topics.sh and so on, are links in a directory that you can put first in your PATH.\n") +
          ".SH EXAMPLES\n" + verbatim(kFirstSteps) + ".SH SEE ALSO\n";
  std::string others;
  for (const Tool& tool : allTools())
    if (const std::string program = programOf(tool); !program.empty())
      others += fmt::format("{}.BR {} (1)", others.empty() ? "" : ",\n", roffText(program));
  return page + others + "\n";
}

std::string toolPage(const Tool& tool) {
  const Command& command = tool.command;
  const std::string name = programOf(tool);
  std::string page = heading(name) + fmt::format(".SH NAME\n{} \\- {}\n.SH SYNOPSIS\n.B {}\n{}\n.SH DESCRIPTION\n{}\n",
                                                 roffText(name), roffText(lowered(command.summary)), roffText(name),
                                                 roffText(command.usage), roffText(command.summary));
  if (!command.verbs.empty()) page += ".SH COMMANDS\n";
  for (const Verb& verb : command.verbs)
    page += fmt::format(".TP\n.B {}\n{}\n", roffText(verb.name), roffText(verb.summary));
  page += ".SH OPTIONS\n";
  for (const Option& option : shownOptions(command)) {
    page += fmt::format(".TP\n\\fB\\-\\-{}\\fR", roffText(option.name));
    if (option.letter != 0) page += fmt::format(", \\fB\\-{}\\fR", option.letter);
    if (option.takes == Takes::Value) page += fmt::format(" \\fI{}\\fR", roffText(option.value));
    if (option.takes == Takes::OptionalValue) page += fmt::format(" [\\fI{}\\fR]", roffText(option.value));
    page += fmt::format("\n{}\n", roffText(option.help));
  }
  if (!command.examples.empty()) page += ".SH EXAMPLES\n" + verbatim(command.examples);
  return page + ".SH SEE ALSO\n.BR klamm (1)\n";
}

}  // namespace klamm::tools
