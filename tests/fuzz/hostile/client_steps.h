#pragma once
// The operations of the three clients, divided into steps that each terminate.

#include <chrono>
#include <string>
#include <vector>

namespace klamm::hostile {

/// A topic with records, and unique names for whatever a step creates.
struct StepContext {
  std::string bootstrap = {};  ///< the address that the step uses
  std::string direct = {};     ///< bypasses the proxy, for setup
  std::string fresh = {};      ///< an unused name
  int timeoutFactor = 1;       ///< multiplies every timeout
};

/// One use of a client, with timeouts of a second or two. Client exceptions propagate to the caller.
struct Step {
  const char* name;
  std::chrono::milliseconds limit;  ///< the sum of its timeouts, with a timeoutFactor of 1
  void (*run)(const StepContext& context);
};

/// The name of the topic that every step reads.
inline constexpr const char* kTopic = "t";

/// Creates the topic and produces some records to it.
void prepare(const std::string& bootstrap, int timeoutFactor);
[[nodiscard]] const std::vector<Step>& clientSteps();

}  // namespace klamm::hostile
