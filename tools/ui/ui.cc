// klamm ui: serves the web console for any cluster.

#include "base/format.h"
#include "base/read_text.h"
#include "base/text.h"
#include "common/duration_option.h"
#include "common/terminal.h"
#include "common/tools.h"
#include "config/node_config.h"
#include "schemas/registry_options.h"
#include "ui/console.h"
#include "ui/json.h"

namespace klamm::tools {
namespace {

constexpr Option kUiOptions[] = {
    kQuickBootstrap,
    kQuickConfig,
    kQuickProperty,
    schemas::kRegistryOption,
    {"port", Takes::Value, "PORT", "The port to listen on. By default, a free one, or 9308 with --metrics-only.", 'p'},
    {"listen", Takes::Value, "ADDRESS", "The address to listen on (default 127.0.0.1). The console has no TLS."},
    {"allow-host", Takes::Value, "NAME", "Also accept requests for this host name. May be repeated."},
    {"allow-writes", Takes::Nothing, "", "Allow sending records, and changing topics and groups."},
    {"metrics-only", Takes::Nothing, "", "Serve only /metrics. It needs no token unless --token-file is given."},
    {"token-file", Takes::Value, "FILE", "A fixed token for Prometheus. It opens only /metrics."},
    {"timeout", Takes::Value, "DURATION", "How long a node may take to respond, such as 500ms (default 2s)."},
    {"json", Takes::Nothing, "", "Print the address and the token as one line of JSON."},
};

constexpr std::uint16_t kExporterPort = 9308;

std::string readToken(const std::string& path) {
  constexpr std::size_t kShortest = 16;
  constexpr std::size_t kLongest = 256;
  const auto text = readText(path, ErrorCode::IoFailed, /*maxMiB=*/1);
  if (!text) throw ToolError(text.error().context());
  const std::string token(trimmed(*text));
  const bool isPlain = lowerCase(token).find_first_not_of("abcdefghijklmnopqrstuvwxyz0123456789-._~+/=") == token.npos;
  if (token.size() < kShortest || token.size() > kLongest || !isPlain)
    throw ToolError(formatted("the token in {} must have {} to {} letters, digits or characters from -._~+/=", path,
                              kShortest, kLongest));
  return token;
}

ui::ConsoleOptions consoleOptions(const Arguments& arguments) {
  if (!arguments.words().empty())
    throw UsageError(
        formatted("unexpected argument {}: pass an address with -b", arguments.quoted(arguments.words()[0])));
  arguments.rejectTogether("metrics-only", {"allow-writes", "registry"});
  ui::ConsoleOptions options{.client = quickProperties(arguments, "klamm-ui"),
                             .allowedHosts = arguments.all("allow-host"),
                             .allowsWrites = arguments.has("allow-writes"),
                             .isMetricsOnly = arguments.has("metrics-only")};
  if (!options.isMetricsOnly) schemas::mergeRegistry(options.client, arguments);
  options.host = arguments.textOr("listen", options.host);
  if (options.host.empty()) throw UsageError("--listen must not be empty");
  options.timeout = durationOption(arguments, "timeout", std::chrono::seconds(2));
  options.port = arguments.port("port").value_or(options.isMetricsOnly ? kExporterPort : 0);
  if (const auto file = arguments.text("token-file")) options.metricsToken = readToken(*file);
  return options;
}

std::string_view consoleKind(const ui::ConsoleOptions& options) {
  if (options.isMetricsOnly) return "metrics page";
  return options.allowsWrites ? "console" : "read-only console";
}

int runUi(const Arguments& arguments) {
  const ui::ConsoleOptions options = consoleOptions(arguments);
  const StopSignal stop;
  ui::Timeline timeline;
  const ui::Console console(options, timeline);
  if (!options.isMetricsOnly && !broker::config::isLoopback(options.host))
    say("Warning: the console has no TLS, so its token and your records cross the network in plain text.");
  if (arguments.has("json"))
    print(ui::textOf({{"url", console.url()}, {"token", console.token()}, {"link", console.link()}}) + "\n");
  else if (isTerminal(1))
    print(formatted("The {} for {}:\n\n  {}\n\nCtrl-C stops it.\n", consoleKind(options),
                    options.client.at("bootstrap.servers"), console.link()));
  else
    print(console.link() + "\n");
  stop.wait();
  return 0;
}

}  // namespace

extern const Command kUiCommand = {
    .summary = "Serves a web console and Prometheus metrics for a cluster; Ctrl-C stops it.",
    .usage = "[-b HOST:PORT] [options]",
    .examples =
        "  klamm ui                                 read-only, for localhost:9092\n"
        "  klamm ui -b kafka.test:9093 --command-config tls.properties --allow-writes\n"
        "  klamm ui --registry http://localhost:8081\n"
        "  klamm ui --metrics-only                  then: curl 127.0.0.1:9308/metrics\n"
        "  klamm cluster start --ui-port 0          a local cluster, with buttons for faults\n",
    .options = kUiOptions,
    .takesWords = true,
    .run = runUi};

}  // namespace klamm::tools
