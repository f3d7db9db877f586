#pragma once
// Transition tables for state machines.

#include <array>
#include <cstddef>
#include <cstdint>
#include <initializer_list>
#include <stdexcept>
#include <string_view>

namespace klamm {

/// Logs an illegal transition to standard error, because pure cores have no log sink. Only the first few in a process
/// are logged. Aborts if KLAMM_ABORT_ON_BUG is in the environment, as it is in tests. Threading: any thread.
void reportIllegalTransition(std::string_view machine, std::string_view from, std::string_view to) noexcept;

/// Lists the legal transitions of a state machine. `State` is an enum with the values 0 to Count - 1. Staying in a
/// state is always legal.
///
/// Put a chart in the comment above the table, and compare the two with `chartMatches`
/// (tests/support/fixtures/state_chart.h):
///
///     ///     Open           -> Closed    someone pushes the door
///     ///     Open, Closed   -> Broken    someone kicks it
///     inline constexpr StateTable<Door, 3> kDoorStates("Door", {{Door::Open, "Open", {Door::Closed, Door::Broken}},
///                                                               {Door::Closed, "Closed", {Door::Broken}},
///                                                               {Door::Broken, "Broken", {}}});
///     kDoorStates.move(state_, Door::Closed);
///
/// Threading: immutable.
template <class State, std::size_t Count>
class StateTable {
  static_assert(Count <= 32);

 public:
  struct Row {
    State state;
    std::string_view name;
    std::initializer_list<State> next;
  };

  /// Takes one row per state, in the order of the enum. Otherwise a constexpr table does not compile.
  constexpr StateTable(std::string_view machine, std::initializer_list<Row> rows) : machine_(machine) {
    if (rows.size() != Count) throw std::logic_error("a state table needs one row per state");
    std::size_t position = 0;
    for (const Row& row : rows) {
      if (index(row.state) != position) throw std::logic_error("the rows must be in the order of the enum");
      names_[position] = row.name;
      for (const State next : row.next) next_[position] |= 1U << index(next);
      ++position;
    }
  }

  [[nodiscard]] constexpr std::string_view name(State state) const noexcept { return names_[index(state)]; }
  [[nodiscard]] constexpr bool allows(State from, State to) const noexcept {
    return from == to || (next_[index(from)] & (1U << index(to))) != 0;
  }
  /// Reports the transition if it is illegal.
  void check(State from, State to) const noexcept {
    if (!allows(from, to)) reportIllegalTransition(machine_, name(from), name(to));
  }
  /// Checks the transition and performs it even if it is illegal, since the caller's other fields assume the new state.
  void move(State& state, State to) const noexcept {
    check(state, to);
    state = to;
  }

 private:
  [[nodiscard]] static constexpr std::size_t index(State state) noexcept { return static_cast<std::size_t>(state); }

  std::string_view machine_;
  std::array<std::string_view, Count> names_ = {};
  std::array<std::uint32_t, Count> next_ = {};  ///< one bit per state
};

}  // namespace klamm
