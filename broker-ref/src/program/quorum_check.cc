#include "program/quorum_check.h"

#include <cctype>
#include <string>

#include "base/format.h"

namespace klamm::broker {

Status refuseForeignQuorum(const config::BrokerConfig& config, bool usesVariables) {
  // Apache Kafka starts with a quorum, and then ignores these settings too.
  if (!config.list("controller.quorum.voters").empty() || !config.list("controller.quorum.bootstrap.servers").empty())
    return {};
  const auto name = [usesVariables](std::string key) {
    if (!usesVariables) return key;
    for (char& c : key) c = c == '.' ? '_' : static_cast<char>(std::toupper(static_cast<unsigned char>(c)));
    return "KAFKA_" + key;
  };
  for (const auto& [key, value] : config.entries()) {
    if (usesVariables && key.starts_with("cfg."))
      return fail(ErrorCode::InvalidConfig,
                  formatted("{} is for Bitnami's image: replace KAFKA_CFG_ with KAFKA_ in all variables", name(key)));
    if (key == "zookeeper.connect" && !value.empty())
      return fail(ErrorCode::InvalidConfig,
                  formatted("ZooKeeper is not supported. For a single node, remove {}. For several nodes, replace it "
                            "with {}, {}, {} and a controller listener in {}",
                            name(key), name("process.roles"), name("controller.quorum.voters"),
                            name("controller.listener.names"), name("listeners")));
  }
  return {};
}

}  // namespace klamm::broker
