// klamm broker: executes the klamm-broker in the same directory as this program.

#include <unistd.h>

#include <cerrno>
#include <cstring>
#include <filesystem>

#include "common/terminal.h"
#include "common/tools.h"

namespace klamm::tools {
namespace {

constexpr Option kBrokerOptions[] = {
    {"override", Takes::Value, "KEY=VALUE", "Override a setting from the file. May be repeated."},
    {"port", Takes::Value, "N", "Listen on 127.0.0.1 and ::1 at this port instead of listeners; 0 picks a free one."},
    {"data", Takes::Value, "DIRECTORY", "Data directory, instead of log.dirs."},
    {"cluster-id", Takes::Value, "ID",
     "Format empty data directories for this cluster; all its nodes need the same id."},
    {"log-requests", Takes::Nothing, "", "Log each request to standard error."},
};

constexpr Command kBrokerCommand = {
    "broker",
    "Runs a Kafka-compatible broker.",
    "[server.properties] [options]",
    "  klamm-broker                                      data in a temporary directory, removed at exit\n"
    "  klamm-broker --port 9092 --data ./data            127.0.0.1 and ::1, data kept in ./data\n"
    "  klamm-broker server.properties --override num.partitions=3\n",
    kBrokerOptions,
    {},
    true};

}  // namespace

const Command& brokerCommand() noexcept { return kBrokerCommand; }

int runBroker(const Call& call) {
  static_cast<void>(parseArguments(kBrokerCommand, call.words));  // suggests corrections for mistyped options
  std::error_code error;
  std::filesystem::path directory = std::filesystem::read_symlink("/proc/self/exe", error).parent_path();
  const std::string program = (directory / "klamm-broker").string();
  std::vector<char*> words{const_cast<char*>(program.c_str())};
  for (const std::string& word : call.words)
    words.push_back(const_cast<char*>(word.c_str()));  // execv does not modify them
  words.push_back(nullptr);
  ::execv(program.c_str(), words.data());
  const std::string why =
      errno == ENOENT ? "it was not found; install the Debian package klamm-broker" : std::strerror(errno);
  reportError("cannot start " + program + ": " + why);
  return 1;
}

}  // namespace klamm::tools
