#include "base/health_board.h"

#include <algorithm>
#include <new>
#include <utility>

namespace klamm {

void HealthBoard::report(const void* source, std::string_view problem, TimePoint now, TimePoint until) noexcept {
  const std::scoped_lock lock(mutex_);
  // A problem that returns after it has ended must not keep its old place.
  std::erase_if(problems_, [now](const Problem& known) { return known.until <= now; });
  try {
    Problem reported{.source = source, .text = std::string(problem), .until = until};
    if (const auto known = std::ranges::find(problems_, source, &Problem::source); known != problems_.end())
      *known = std::move(reported);
    else
      problems_.push_back(std::move(reported));
  } catch (const std::bad_alloc&) {  // the next failure reports it again
  }
}

void HealthBoard::clear(const void* source) noexcept {
  const std::scoped_lock lock(mutex_);
  std::erase_if(problems_, [source](const Problem& known) { return known.source == source; });
}

void HealthBoard::reportEnd(std::string_view problem) noexcept {
  // A forked child may close its copy of the client, and a thread of the parent may have held the lock.
  if (!owningProcess_.isCurrent()) return;
  const std::scoped_lock lock(mutex_);
  if (std::exchange(hasEnded_, true)) return;
  try {
    end_ = problem;
  } catch (const std::bad_alloc&) {  // health() has a general text
  }
}

Health HealthBoard::health(TimePoint now) const {
  if (!owningProcess_.isCurrent()) return {"cannot use the client in a forked child: create a new one there"};
  const std::scoped_lock lock(mutex_);
  if (hasEnded_) return {end_.empty() ? "the client has failed or is closed" : end_};
  const auto oldest = std::ranges::find_if(problems_, [now](const Problem& known) { return now < known.until; });
  return oldest == problems_.end() ? Health() : Health{oldest->text};
}

void reportProblem(const Log& log, const void* source, std::string_view problem, TimePoint now) noexcept {
  if (HealthBoard* board = log.healthBoard()) board->report(source, problem, now, now + HealthBoard::kMemory);
}

void reportLastingProblem(const Log& log, const void* source, std::string_view problem) noexcept {
  if (HealthBoard* board = log.healthBoard()) board->report(source, problem, systemClock().now(), TimePoint::max());
}

void clearProblem(const Log& log, const void* source) noexcept {
  if (HealthBoard* board = log.healthBoard()) board->clear(source);
}

void reportEnd(const Log& log, std::string_view problem) noexcept {
  if (HealthBoard* board = log.healthBoard()) board->reportEnd(problem);
}

Health healthOf(const Log& log) {
  const HealthBoard* board = log.healthBoard();
  return board == nullptr ? Health() : board->health(systemClock().now());
}

}  // namespace klamm
