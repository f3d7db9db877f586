#include "manual.h"

#include <algorithm>

#include "base/format.h"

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

std::string roffTitle(std::string_view name) {
  std::string title(name);
  std::transform(title.begin(), title.end(), title.begin(),
                 [](char c) { return c >= 'a' && c <= 'z' ? static_cast<char>(c - 'a' + 'A') : c; });
  return roffText(title);
}

std::string heading(std::string_view page) {
  return formatted(".\\\" Generated from the tool's option table.\n.TH {} 1 \"\" \"Klamm {}\" \"Klamm\"\n",
                   roffTitle(page), KLAMM_VERSION);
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

std::string optionEntries(const Command& command) {
  std::string entries;
  for (const Option& option : shownOptions(command)) {
    entries += formatted(".TP\n\\fB\\-\\-{}\\fR", roffText(option.name));
    if (option.letter != 0) entries += formatted(", \\fB\\-{}\\fR", option.letter);
    if (option.takes == Takes::Value) entries += formatted(" \\fI{}\\fR", roffText(option.value));
    if (option.takes == Takes::OptionalValue) entries += formatted(" [\\fI{}\\fR]", roffText(option.value));
    entries += formatted("\n{}\n", roffText(option.help));
  }
  return entries;
}

/// Describes a command such as "cluster start" on the page of its first word.
std::string sectionOf(const Tool& tool) {
  const Command& command = tool.command;
  return formatted(".SH {}\n.B klamm {}\n{}\n.PP\n{}\n{}.PP\n{}", roffTitle(tool.name), roffText(tool.name),
                   roffText(command.usage), roffText(command.summary), optionEntries(command),
                   verbatim(command.examples));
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
    page += formatted(".SS {}\n", roffText(title));
    for (const Tool& tool : allTools())
      if (tool.section == section) page += formatted(".TP\n.B {}\n{}\n", roffText(tool.name), roffText(tool.summary));
  }
  page += ".SH DESCRIPTION\n" +
          roffText(
              "The tools' options, output and exit codes match Apache Kafka 4.4. The program can also be run as "
              "klamm-topics and so on; Kafka's\n"
              "own names, kafka-topics.sh and so on, are links in a directory that you can put first in your PATH.\n"
              "klamm-cluster(1) describes cluster start and cluster run.\n") +
          ".SH EXAMPLES\n" + verbatim(kFirstSteps) + ".SH SEE ALSO\n";
  std::string others;
  for (const Tool& tool : allTools())
    if (const std::string program = programOf(tool); !program.empty())
      others += formatted("{}.BR {} (1)", others.empty() ? "" : ",\n", roffText(program));
  return page + others + "\n";
}

std::string toolPage(const Tool& tool) {
  const Command& command = tool.command;
  const std::string name = programOf(tool);
  std::string page = heading(name) + formatted(".SH NAME\n{} \\- {}\n.SH SYNOPSIS\n.B {}\n{}\n.SH DESCRIPTION\n{}\n",
                                               roffText(name), roffText(lowered(command.summary)), roffText(name),
                                               roffText(command.usage), roffText(command.summary));
  if (!command.verbs.empty()) page += ".SH COMMANDS\n";
  for (const Verb& verb : command.verbs)
    page += formatted(".TP\n.B {}\n{}\n", roffText(verb.name), roffText(verb.summary));
  page += ".SH OPTIONS\n" + optionEntries(command);
  if (!command.examples.empty()) page += ".SH EXAMPLES\n" + verbatim(command.examples);
  for (const Tool& longer : allTools())
    if (longer.name.starts_with(std::string(tool.name) + " ")) page += sectionOf(longer);
  return page + ".SH SEE ALSO\n.BR klamm (1)\n";
}

}  // namespace klamm::tools
