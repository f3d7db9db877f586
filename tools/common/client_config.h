#pragma once
// Configurations of the clients that the tools use.

#include <klamm/config.h>
#include <klamm/exceptions.h>

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "common/arguments.h"
#include "net/transport.h"

namespace klamm::tools {

/// The names of the options for a .properties file and for single properties. Each has its Kafka 4.4 name and a
/// deprecated name, which still works but prints a warning.
struct ConfigOptions {
  std::string_view file;
  std::string_view deprecatedFile;  ///< empty: none
  std::string_view properties;
  std::string_view deprecatedProperties;
};

using PropertyMap = std::map<std::string, std::string, std::less<>>;

/// Parses one "[NAME://]HOST:PORT" as the client does, except that the port is required.
[[nodiscard]] std::optional<net::Endpoint> parseEndpoint(std::string_view text);

/// Returns true for an IP address, and for a host name that has one.
[[nodiscard]] bool isResolvable(const std::string& host);

/// Reads a .properties file without checking its values. Throws if it cannot be read.
[[nodiscard]] PropertyMap readPropertiesFile(const std::string& path);

/// Reads both kinds of options; single properties override the file. KLAMM_CONFIG is the default of --command-config.
/// Throws UsageError if the file is given twice.
[[nodiscard]] PropertyMap readProperties(const Arguments& arguments, const ConfigOptions& options);

/// Builds a client configuration that prints warnings to standard error. Throws if no bootstrap server resolves.
[[nodiscard]] Config clientConfig(PropertyMap properties, ClientKind kind);
/// The same, without looking up any name.
[[nodiscard]] Config unresolvedConfig(PropertyMap properties, ClientKind kind);
/// Returns the addresses that a client with this configuration starts with, after client.dns.lookup.
[[nodiscard]] std::vector<std::string> bootstrapAddresses(const Config& config);

/// Sets bootstrap.servers from --bootstrap-server. Without that option, KLAMM_BOOTSTRAP applies unless `properties`
/// has the key. Throws UsageError if there is no address.
void mergeBootstrap(PropertyMap& properties, const Arguments& arguments);
/// The same, for the tools that still accept --broker-list as the option's old name.
void mergeBrokerList(PropertyMap& properties, const Arguments& arguments);

/// The connection options of the commands that Kafka does not have. quickProperties() reads them.
inline constexpr Option kQuickBootstrap = {.name = "bootstrap-server",
                                           .takes = Takes::Value,
                                           .value = "HOST:PORT,...",
                                           .help =
                                               "The brokers to connect to first. Defaults to bootstrap.servers in the "
                                               "client settings, then to KLAMM_BOOTSTRAP, "
                                               "then to localhost:9092.",
                                           .letter = 'b'};
inline constexpr Option kQuickConfig = {
    .name = "command-config",
    .takes = Takes::Value,
    .value = "FILE",
    .help = "Client settings, such as a login, as a .properties file. Defaults to KLAMM_CONFIG.",
    .letter = 'F'};
inline constexpr Option kQuickProperty = {.name = "command-property",
                                          .takes = Takes::Value,
                                          .value = "KEY=VALUE",
                                          .help = "A client setting, which overrides the file. May be repeated.",
                                          .letter = 'X'};
[[nodiscard]] PropertyMap quickProperties(const Arguments& arguments, std::string_view clientId);

/// Builds the configuration for a command that takes --command-config, and --bootstrap-server or
/// --bootstrap-controller. Throws UsageError if both addresses are given, or none.
[[nodiscard]] Config adminConfig(const Arguments& arguments, std::string_view clientId);
/// The same, with `properties` in place of --command-config.
[[nodiscard]] Config adminConfig(const Arguments& arguments, PropertyMap properties, std::string_view clientId);

/// Returns why a call failed, using the broker's message if there is one.
[[nodiscard]] std::string reasonOf(const KafkaException& error);

/// Sets `key` from the option if given. Otherwise applies the default, if any, unless `key` is already set.
void mergeOption(PropertyMap& properties, const Arguments& arguments, std::string_view option, std::string_view key,
                 std::string_view byDefault);

}  // namespace klamm::tools
