#include "support/net/fault_proxy/fault_profile.h"

#include "base/format.h"

namespace klamm::test {

std::string FaultProfile::toString() const {
  std::string text;
  const auto add = [&](const char* name, double value) {
    if (value > 0) text += formatted("{}{}={:g}", text.empty() ? "" : " ", name, value);
  };
  add("delay", static_cast<double>(delay.count()));
  add("jitter", static_cast<double>(jitter.count()));
  add("bandwidth", static_cast<double>(bytesPerSecond));
  add("sliced", sliced);
  add("cut", cut);
  add("reset", reset);
  add("black-hole", blackHole);
  return text.empty() ? "clean" : text;
}

}  // namespace klamm::test
