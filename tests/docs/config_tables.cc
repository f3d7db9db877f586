// Writes the tables of docs/config from the definitions that the programs read.
//
//     klamm-config-tables DIRECTORY            writes them
//     klamm-config-tables --check DIRECTORY    lists outdated tables and exits with 1 if there are any

#include <filesystem>
#include <fstream>
#include <iostream>
#include <iterator>
#include <map>
#include <string>
#include <vector>

#include "base/format.h"
#include "base/read_file.h"
#include "base/text.h"
#include "client/config/config_table.h"
#include "client/config/foreign_keys.h"
#include "client/config/serdes_keys.h"
#include "config/config_table.h"
#include "config/group_keys.h"

namespace {

using namespace klamm;
using broker::config::Update;

std::string typeName(ConfigType type) { return lowerCase(configTypeName(type)); }

std::string escaped(std::string text) {
  for (std::size_t at = text.find_first_of("|<"); at != std::string::npos; at = text.find_first_of("|<", at + 2))
    text.insert(at, 1, '\\');
  return text;
}

/// Omits the default if the description says what happens "If unset". Such a key may carry Kafka's default, but Klamm
/// does not apply it.
std::string defaultText(const ConfigSpec& key) {
  const char* value = key.defaultValue;
  if (value == nullptr || key.doc.find("If unset") != std::string_view::npos) return "";
  return *value == '\0' ? "empty" : "`" + std::string(value) + "`";
}

std::string row(const std::vector<std::string>& cells) {
  std::string line = "|";
  for (const std::string& cell : cells) line += cell.empty() ? " |" : " " + cell + " |";
  return line + "\n";
}

std::string head(const std::vector<std::string>& cells) {
  return row(cells) + "|" + [&] {
    std::string line;
    for (std::size_t i = 0; i < cells.size(); ++i) line += "---|";
    return line + "\n";
  }();
}

std::string page(const std::string& title, const std::string& about, const std::string& source = "config.def") {
  return "# " + title + "\n\nGenerated from `" + source + "` by `./dev docs`. Do not edit.\n\n" + about + "\n\n";
}

std::string clientPage(const std::string& what, ClientKind kind, const std::string& about) {
  static constexpr const char* kImportances[] = {"high", "medium", "low"};
  std::string text = page("Configuration of the " + what, about) +
                     head({"key", "type", "default", "allowed", "importance", "meaning"});
  for (const client::ConfigRow& key : client::configRows()) {
    if ((key.clients & static_cast<unsigned>(kind)) == 0) continue;
    text += row({formatted("`{}`", key.name), typeName(key.type), defaultText(key), escaped(allowedText(key)),
                 kImportances[static_cast<std::size_t>(key.importance)], escaped(std::string(key.doc))});
  }
  return text;
}

std::string actsText(const broker::config::ConfigRow& key) {
  static constexpr const char* kSupport[] = {"yes", "at startup", "not yet", "not needed", "rejected"};
  return kSupport[static_cast<std::size_t>(key.support)];
}

std::string brokerPage() {
  static constexpr const char* kUpdates[] = {"read-only", "per broker", "cluster-wide"};
  std::string text =
      page("Configuration of the broker",
           "The broker accepts Kafka 4.4's keys. Set them in `server.properties`, with `--override KEY=VALUE` or in\n"
           "`EmbeddedOptions::config`. The effect column has these values besides \"yes\":\n\n"
           "- at startup: a value that is set while the broker runs has no effect, or is rejected for a security key.\n"
           "- not yet: the key is validated and reported to clients, and the log says that it has no effect.\n"
           "- not needed: the key tunes a part of Kafka that Klamm does not have.\n"
           "- rejected: the key would protect the cluster, so any value but the default stops the start.\n\n"
           "The change column says whether and how a key can be updated while the broker runs.") +
      head({"key", "type", "default", "allowed", "effect", "change", "meaning"});
  for (const auto& key : broker::config::brokerRows()) {
    text += row({formatted("`{}`", key.name), typeName(key.type), defaultText(key), escaped(allowedText(key)),
                 actsText(key), kUpdates[static_cast<std::size_t>(key.update)], escaped(std::string(key.doc))});
  }
  return text;
}

std::string overridesTable(std::span<const broker::config::ConfigRow> keys) {
  std::string text = head({"key", "type", "default", "allowed", "effect", "broker key", "meaning"});
  for (const auto& key : keys) {
    const auto* synonym = key.defaultValue == nullptr ? broker::config::findBrokerRow(key.synonym) : nullptr;
    text += row({formatted("`{}`", key.name), typeName(key.type), defaultText(synonym != nullptr ? *synonym : key),
                 escaped(allowedText(key)), actsText(key), key.synonym.empty() ? "" : formatted("`{}`", key.synonym),
                 escaped(std::string(key.doc))});
  }
  return text;
}

std::string topicPage() {
  return page("Configuration of a topic",
              "Set these keys when you create a topic, with `klamm topics --create --config KEY=VALUE` or "
              "`NewTopic::configs`.\n"
              "A key that is not set takes its value from the broker key. A key marked \"not yet\" is "
              "validated and reported to\n"
              "clients but has no effect yet.") +
         overridesTable(broker::config::topicRows());
}

std::string groupPage() {
  return page("Configuration of a group",
              "Set these keys with `klamm configs --alter --group ID` or `Admin::incrementalAlterConfigs`, even before "
              "the\n"
              "group exists. They do not apply to classic groups. A key that is not set takes its value from the "
              "broker key.\n"
              "Broker keys such as `group.consumer.min.session.timeout.ms` and `group.consumer.max.session.timeout.ms` "
              "limit\n"
              "the values. A key marked \"not yet\" is validated and reported to clients but has no effect yet.") +
         overridesTable(broker::config::groupRows());
}

std::string serdesPage() {
  const auto table = [](std::span<const ConfigSpec> keys) {
    std::string text = head({"key", "type", "default", "allowed", "meaning"});
    for (const ConfigSpec& key : keys) {
      text += row({formatted("`{}`", key.name), typeName(key.type), defaultText(key), escaped(allowedText(key)),
                   escaped(std::string(key.doc))});
    }
    return text;
  };
  return page("Configuration of the schema registry client",
              "Pass these keys to `SchemaRegistry::connect`. The same `klamm::Config` can configure a producer or "
              "consumer.\n"
              "`skip.known.types`, `*.schema.id.deserializer`, `reference.subject.name.strategy` and "
              "`context.name.strategy`\n"
              "may only have Confluent's default values.\n"
              "Confluent's other keys for rules, contexts and proxies are rejected. To use a proxy, set the variable "
              "`https_proxy`.",
              "serdes_keys.cc") +
         "## Connection\n\nEach key may also have the prefix `schema.registry.`. For HTTPS, put that prefix before "
         "the\n"
         "[producer's](producer.md) `ssl.*` keys for stores, protocols and the host name check, as in\n"
         "`schema.registry.ssl.truststore.location`. They also apply to the token endpoint.\n\n" +
         table(client::registryKeys()) +
         "\n## Serializers\n\nA serializer's factory can override these keys. Deserializers do not use them.\n\n" +
         table(client::serializerKeys());
}

std::string codeList(std::string_view list) { return formatted("`{}`", joinedWith(splitList(list), "`, `")); }

std::string actionText(const client::ForeignKey& key) {
  using enum client::KeyAction;
  if (key.action == Fallback) return "sets " + codeList(key.target);
  if (key.action == Alias) return "alias of " + codeList(key.target);
  if (key.action == Shared) return "as in Java";
  if (key.action == Ignore) return "ignored";
  if (key.action != Refuse) return "applied";
  if (key.isFor(ClientKind::Admin)) return "refused";
  if (!key.isFor(ClientKind::Consumer)) return "refused by producers";
  return key.isFor(ClientKind::Producer) ? "refused by producers and consumers" : "refused by consumers";
}

std::string notesText(const client::ForeignKey& key) {
  std::vector<std::string> notes;
  if (!key.advice.empty()) notes.emplace_back(key.advice);
  for (std::string pair : splitList(key.spellings))
    notes.push_back(codeList(pair.replace(pair.find('='), 1, "` becomes `")));
  return joinedWith(notes, "; ");
}

std::string librdkafkaPage() {
  std::string text =
      page("The keys of librdkafka",
           "This table says what Klamm does with each key of librdkafka. A key that it omits is "
           "[Java's key](README.md) too, with\n"
           "Java's default and range. To port a program, start with "
           "[Coming from librdkafka](../guide/from-librdkafka.md).\n\n"
           "- If a key *sets* Java's key and you give both, Java's takes precedence. So one file can serve both "
           "libraries.\n"
           "- An *alias* must agree with its key. So must two of librdkafka's names for one setting.\n"
           "- A *refused* key makes the client's constructor fail, and an *ignored* key is logged as a warning.\n"
           "- A *harmless* value asks for what Klamm does anyway, and gets neither an error nor a warning.",
           "foreign_keys.h") +
      head({"librdkafka's key", "in Klamm", "harmless values", "notes"});
  for (const client::ForeignKey& key : client::foreignKeys()) {
    if (key.action == client::KeyAction::Obsolete) continue;
    std::string harmless;
    if (!key.redundant.empty()) harmless = key.redundant == "*" ? "all" : codeList(key.redundant);
    text += row({codeList(key.names), actionText(key), harmless, notesText(key)});
  }
  return text;
}

std::map<std::string, std::string> allPages() {
  constexpr std::string_view how =
      "Klamm accepts the keys of Kafka 4.4's {}. Set them in a `klamm::Config` or load them from a `.properties` "
      "file.\n"
      "Keys for features that Klamm lacks are recognized too, so that Java and C++ clients can share one file.";
  return {{"producer.md", clientPage("producer", ClientKind::Producer, formatted(how, "producer"))},
          {"consumer.md", clientPage("consumer", ClientKind::Consumer, formatted(how, "consumer"))},
          {"admin.md", clientPage("admin client", ClientKind::Admin, formatted(how, "admin client"))},
          {"serdes.md", serdesPage()},
          {"broker.md", brokerPage()},
          {"topic.md", topicPage()},
          {"group.md", groupPage()},
          {"librdkafka.md", librdkafkaPage()}};
}

}  // namespace

int main(int argc, char** argv) {
  const std::vector<std::string> arguments(argv + 1, argv + argc);
  if (arguments.empty()) {
    std::cerr << "usage: klamm-config-tables [--check] DIRECTORY\n";
    return 2;
  }
  const std::filesystem::path directory = arguments.back();
  int differences = 0;
  for (const auto& [name, text] : allPages()) {
    if (arguments.front() != "--check") {
      std::ofstream(directory / name, std::ios::binary) << text;
    } else if (klamm::readFile(directory / name) != text) {
      std::cerr << (directory / name).string() << " is out of date: run ./dev docs and commit\n";
      ++differences;
    }
  }
  return differences == 0 ? 0 : 1;
}
