#include "system/chaos/interrupter.h"

#include <utility>

namespace klamm::chaos {

Interrupter::Interrupter(const CallCase& callCase, CallEnvironment& environment, std::function<void()> interrupt)
    : thread_([callCase, &environment, interrupt = std::move(interrupt)] {
        const TimePoint start = systemClock().now();
        const auto change = [&] {
          std::this_thread::sleep_until(start + callCase.changeAfter);
          environment.setCondition(callCase.condition, /*changed=*/true);
        };
        const bool changes = callCase.condition >= BrokerCondition::GoesDown;
        const bool changesFirst = callCase.changeAfter <= callCase.interruptAfter;
        if (changes && changesFirst) change();
        if (callCase.interrupted) {
          std::this_thread::sleep_until(start + callCase.interruptAfter);
          interrupt();
        }
        if (changes && !changesFirst) change();
      }) {}

}  // namespace klamm::chaos
