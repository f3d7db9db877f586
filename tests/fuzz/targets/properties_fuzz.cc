// Parses the input as a .properties file, writes it out and parses it again. Then uses it to configure the clients and
// the broker.

#include <klamm/config.h>

#include "base/properties.h"
#include "client/config/client_config.h"
#include "config/file_check.h"
#include "consumer/state/settings.h"
#include "fuzz/targets/fuzz.h"
#include "producer/settings.h"

namespace {

/// Escapes text as Java does, so that it reads back unchanged.
std::string escaped(std::string_view text) {
  std::string out;
  for (const char c : text) {
    switch (c) {
      case '\n':
        out += "\\n";
        break;
      case '\r':
        out += "\\r";
        break;
      case '\t':
        out += "\\t";
        break;
      case '\f':
        out += "\\f";
        break;
      case '\\':
      case ' ':
      case '=':
      case ':':
      case '#':
      case '!':
        out += {'\\', c};
        break;
      default:
        out += c;
    }
  }
  return out;
}

}  // namespace

void klamm::fuzz::run(BytesView input) {
  const auto properties = Properties::parse(asText(input));
  if (!properties) {
    demandTyped(properties.error());
    return;
  }
  std::string text;
  broker::config::BrokerConfig::Entries entries;
  Config config;
  for (const auto& [key, value, line] : properties->entries()) {
    const std::string* found = properties->find(key);
    demand(found != nullptr && *found == value, "entries() and find() disagree on a key's value");
    text += escaped(key) + "=" + escaped(value) + "\n";
    entries.emplace_back(key, value);
    if (const Error refused = config.trySet(key, value); refused) demandTyped(refused);
  }
  const auto again = Properties::parse(text);
  demand(again && again->entries().size() == properties->entries().size(), "the entries do not round-trip");
  for (const auto& [key, value, line] : properties->entries()) {
    const std::string* found = again->find(key);
    demand(found != nullptr && *found == value, "a value does not round-trip");
  }
  if (const auto producer = producer::producerSettings(config, {}); !producer) demandTyped(producer.error());
  if (const auto consumer = consumer::ConsumerSettings::from(config); !consumer) demandTyped(consumer.error());
  if (const auto client = client::clientSettings(config, ClientKind::Admin, "fuzz"); !client)
    demandTyped(client.error());
  std::vector<std::string> warnings;
  if (const auto broker = broker::config::makeChecked(entries, warnings); !broker) demandTyped(broker.error());
}
