#pragma once
// Client setup shared by all applications.

#include <klamm/config.h>

#include "sim/clients/workload/context.h"

namespace klamm::sim {

/// Returns the configuration of an application, with the address of its cluster.
[[nodiscard]] inline Config configOf(const Context& context, const App& app) {
  Config config;
  for (const auto& [key, option] : app.config) {
    if (!option.value.empty()) config.set(key, option.value);
  }
  // Client logs go to the trace if it has a listener.
  // Watching for stalls needs timers, so a run without a log would have another schedule than its traced repeat.
  LogSink sink = [](LogLevel, std::string_view) {};
  if (Trace& trace = context.world.trace(); trace.hasListener())
    sink = [&trace, name = app.name](LogLevel, std::string_view line) { trace.logEvent("{}: {}", name, line); };
  config.setLogger(std::move(sink));
  return config.set("bootstrap.servers", context.cluster.bootstrap()).set("client.id", app.name);
}

}  // namespace klamm::sim
