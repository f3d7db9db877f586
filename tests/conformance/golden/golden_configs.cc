// Compares our configuration keys with Kafka's.
//
//     golden_configs < configs.txt       prints each difference as a line, then "N keys, M values, K differences"
//     golden_configs FILE...             prints "accepted", "warned" or "rejected" for each server.properties
//     golden_configs --expand FILE...    prints each file's values after the config providers have run, or "rejected"
//
// The input comes from java/ConfigRows.java. test_configs.py decides whether a difference is intended.

#include <klamm/config.h>

#include <iostream>
#include <map>
#include <optional>
#include <set>

#include "base/format.h"
#include "base/properties.h"
#include "client/config/checked_config.h"
#include "client/config/config_table.h"
#include "config/config_table.h"
#include "config/file_check.h"
#include "config/group_keys.h"
#include "conformance/golden/columns.h"

namespace {

using namespace klamm;

/// One of our keys in the format of Kafka's lines. Threading: value type.
struct Key {
  std::string type = {};
  std::string defaultValue = {};
  std::string importance = "-";
  std::string update = "-";
  std::string synonym = "-";
  const broker::config::ConfigRow* brokerRow = nullptr;  ///< Null for a client key.
};

std::string defaultText(const char* value) { return value == nullptr ? "-" : "=" + std::string(value); }

std::string typeName(ConfigType type) { return std::string(configTypeName(type)); }

using Keys = std::map<std::string, std::map<std::string, Key>>;

Keys ourKeys() {
  static constexpr const char* kImportances[] = {"HIGH", "MEDIUM", "LOW"};
  static constexpr const char* kUpdates[] = {"read-only", "per-broker", "cluster-wide"};
  Keys keys;
  for (const auto& [scope, client] : {std::pair("producer", ClientKind::Producer),
                                      {"consumer", ClientKind::Consumer},
                                      {"admin", ClientKind::Admin}}) {
    for (const client::ConfigRow& row : client::configRows()) {
      if ((row.clients & static_cast<unsigned>(client)) == 0 || row.name.starts_with("klamm.")) continue;
      keys[scope][std::string(row.name)] = {.type = typeName(row.type),
                                            .defaultValue = defaultText(row.defaultValue),
                                            .importance = kImportances[static_cast<std::size_t>(row.importance)]};
    }
  }
  for (const auto& row : broker::config::brokerRows()) {
    keys["broker"][std::string(row.name)] = {.type = typeName(row.type),
                                             .defaultValue = defaultText(row.defaultValue),
                                             .update = kUpdates[static_cast<std::size_t>(row.update)],
                                             .brokerRow = &row};
  }
  for (const auto& [scope, rows] :
       {std::pair("topic", broker::config::topicRows()), {"group", broker::config::groupRows()}}) {
    for (const auto& row : rows) {
      keys[scope][std::string(row.name)] = {.type = typeName(row.type),
                                            .defaultValue = defaultText(row.defaultValue),
                                            .synonym = row.synonym.empty() ? "-" : std::string(row.synonym),
                                            .brokerRow = &row};
    }
  }
  return keys;
}

bool takes(const std::string& name, const Key& key, const std::string& text) {
  if (key.brokerRow != nullptr && key.brokerRow == broker::config::findGroupRow(name))
    return broker::config::checkGroupConfig(name, text).has_value();
  if (key.brokerRow != nullptr) return broker::config::checkValue(*key.brokerRow, text).has_value();
  try {
    Config config;
    config.set(name, text);
    return true;
  } catch (const std::exception&) {
    return false;
  }
}

/// Threading: one thread.
class Comparison {
 public:
  void line(const std::vector<std::string>& columns) {
    if (columns[0] == "key")
      key(columns);
    else if (columns[0] == "value")
      value(columns);
    else if (columns[0] == "end")
      ended_ = std::stoul(columns.at(1)) == count_;
  }

  int finish() {
    endOfKey();
    for (const auto& [scope, keys] : ours_) {
      for (const auto& [name, key] : keys) {
        if (!seen_.contains(scope + " " + name)) difference(scope + " " + name, "Kafka has no such key");
      }
    }
    if (!ended_) difference("-", "the last line is missing, or does not count the keys before it");
    std::cout << count_ << " keys, " << values_ << " values, " << differences_ << " differences\n";
    return 0;
  }

 private:
  void key(const std::vector<std::string>& columns) {
    endOfKey();
    ++count_;
    const std::string& scope = columns.at(1);
    name_ = columns.at(2);
    label_ = scope + " " + name_;
    seen_.insert(label_);
    const auto found = ours_[scope].find(name_);
    key_ = found == ours_[scope].end() ? nullptr : &found->second;
    if (key_ == nullptr) {
      difference(label_, "Klamm has no such key");
      return;
    }
    compare("type", columns.at(3), key_->type);
    compare("default", columns.at(4), key_->defaultValue);
    if (key_->brokerRow == nullptr) compare("importance", columns.at(5), key_->importance);
    compare("update", columns.at(6), key_->update);
    compare("synonym", columns.at(7), key_->synonym);
  }

  void value(const std::vector<std::string>& columns) {
    ++values_;
    if (key_ == nullptr) return;
    const bool kafka = columns.at(3) == "yes";
    if (takes(name_, *key_, columns.at(4)) != kafka) (kafka ? onlyKafka_ : onlyKlamm_) += " '" + columns[4] + "'";
  }

  void endOfKey() {
    if (!onlyKafka_.empty()) difference(label_, "only Kafka takes" + onlyKafka_);
    if (!onlyKlamm_.empty()) difference(label_, "only Klamm takes" + onlyKlamm_);
    onlyKafka_.clear();
    onlyKlamm_.clear();
  }

  void compare(const char* what, const std::string& kafka, const std::string& klamm) {
    if (kafka != klamm) difference(label_, formatted("{}: Kafka {}, Klamm {}", what, kafka, klamm));
  }
  void difference(const std::string& label, const std::string& text) {
    ++differences_;
    std::cout << label << ": " << text << "\n";
  }

  Keys ours_ = ourKeys();
  std::set<std::string> seen_;
  std::string name_;
  std::string label_;
  const Key* key_ = nullptr;
  std::string onlyKafka_;
  std::string onlyKlamm_;
  std::size_t count_ = 0;
  std::size_t values_ = 0;
  std::size_t differences_ = 0;
  bool ended_ = false;
};

std::string verdictOn(const std::string& file) {
  const auto properties = Properties::load(file).value();
  broker::config::BrokerConfig::Entries entries;
  for (const auto& entry : properties.entries()) entries.emplace_back(entry.key, entry.value);
  std::vector<std::string> warnings;
  const auto config = broker::config::makeChecked(entries, warnings);
  if (!config) return "rejected\t" + config.error().context();
  return warnings.empty() ? "accepted" : "warned\t" + warnings.front();
}

std::string expandedValuesOf(const std::string& file) {
  const auto config = client::withVariablesExpanded(Config::fromFile(file).setLogger(nullptr));
  if (!config) return "\trejected";
  std::string text;
  for (const auto& [key, value] : config->properties()) {
    if (key.starts_with("config.providers")) continue;
    text += "\t" + key + "=";
    for (const char c : value) text += c == '\n' ? '|' : c;
  }
  return text;
}

}  // namespace

int main(int argc, char** argv) {
  if (argc > 1 && std::string_view(argv[1]) == "--expand") {
    for (int i = 2; i < argc; ++i) std::cout << "values" << expandedValuesOf(argv[i]) << "\n";
    return 0;
  }
  for (int i = 1; i < argc; ++i) std::cout << verdictOn(argv[i]) << "\n";
  if (argc > 1) return 0;
  Comparison comparison;
  for (std::string line; std::getline(std::cin, line);) comparison.line(golden::columnsOf(line));
  return comparison.finish();
}
