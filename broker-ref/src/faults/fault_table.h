#pragma once
// The link, disk and request faults that are in effect in one cluster.

#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string_view>
#include <vector>

#include "base/clock.h"
#include "base/result.h"
#include "protocol/api_key.h"
#include "work/age_calculator.h"

namespace klamm::broker::faults {

/// The position of a node in its cluster, from 1. Node ids need not be consecutive, but slots are.
using Slot = std::size_t;
inline constexpr Slot kClientSlot = 0;
inline constexpr Slot kAnySlot = 0;
inline constexpr std::size_t kSlots = 10;

/// How often an operation stalled by a fault rechecks the fault table.
inline constexpr Millis kPollInterval{2};
/// The client id of the injector and the test kit. No link or request fault applies to them.
inline constexpr std::string_view kInjectorClientId = "klamm-fault-injector";

/// One direction of a link.
struct LinkFault {
  std::atomic<bool> isCut = false;
  std::atomic<Millis::rep> delayMs = 0;
  void heal() {
    isCut = false;
    delayMs = 0;
  }
};

struct DiskFault {
  std::atomic<bool> isFull = false;
  std::atomic<bool> isFailing = false;
  std::atomic<Millis::rep> delayMs = 0;
  void heal() {
    isFull = false;
    isFailing = false;
    delayMs = 0;
  }
};

enum class Action : std::uint8_t { FailRequest, FailResponse, HoldRequest, HoldResponse, DropRequest, DropResponse };
/// Exceeds every count, and leaves room to add the requests to skip.
inline constexpr std::uint32_t kUnlimited = 0x80000000;

/// A node reads `countdown`, then the other fields, and claims a request by compare-and-swap on `countdown`. The swap
/// fails if another node got there first, or if the entry was reused in between.
struct RequestFault {
  struct alignas(8) Countdown {
    std::uint32_t serial;     ///< rises with each fault; 0 once the fault has ended
    std::uint32_t remaining;  ///< requests are skipped while it exceeds `count`
  };
  std::atomic<Countdown> countdown = Countdown{0, 0};
  std::atomic<Action> action = {};
  std::atomic<protocol::ApiKey> api = {};
  std::atomic<ErrorCode> error = {};
  std::atomic<Slot> node = kAnySlot;
  std::atomic<std::uint64_t> client = 0;  ///< nameHash()
  std::atomic<std::uint64_t> topic = 0;   ///< nameHash()
  std::atomic<std::uint64_t> group = 0;   ///< nameHash()
  std::atomic<std::uint32_t> count = 0;
  std::array<std::atomic<std::uint32_t>, kSlots> held = {};
  std::atomic<bool> dropsHeld = false;  ///< set when the fault ends
};
static_assert(std::atomic<RequestFault::Countdown>::is_always_lock_free);

/// Returns 0 for an empty name, and an odd number for any other.
[[nodiscard]] std::uint64_t nameHash(std::string_view name);
inline constexpr std::uint64_t kEveryClient = 2;

/// What `advance` expects of a node. The others will soon replace a node that is FailingOver, but not one that is
/// Unavailable.
enum class NodeAvailability : std::uint8_t { Serving, FailingOver, Unavailable };

/// The injector writes the fault table and the nodes read it. It contains no pointers or locks, so processes can share
/// it, and a node that is killed or paused blocks nobody. A fault is in effect as soon as it is stored.
///
/// Threading: any thread of any process.
struct FaultTable {
  /// Takes at most kSlots - 1 ids.
  explicit FaultTable(const std::vector<std::int32_t>& nodeIds);

  [[nodiscard]] std::optional<Slot> slotOf(std::int32_t nodeId) const;
  /// Returns the node that uses this client id, or kClientSlot.
  [[nodiscard]] Slot senderOf(std::string_view clientId) const;

  std::size_t nodes = 0;
  std::array<std::int32_t, kSlots> ids = {};
  std::array<std::array<LinkFault, kSlots>, kSlots> links = {};  ///< [from][to]
  std::array<DiskFault, kSlots> disks = {};
  /// The client whose connections a node must close: its nameHash(), kEveryClient, or 0. The node takes the value when
  /// the injector next connects, so that an idle node need not poll.
  std::array<std::atomic<std::uint64_t>, kSlots> drops = {};
  /// The key of the FaultRequest that a node may execute, or 0.
  std::array<std::atomic<std::int64_t>, kSlots> oneTimeKeys = {};
  TimeAdvances advances = {};
  /// These two are valid only during `advance`. It does not wait for transactions that begin after this wall time.
  std::atomic<std::int64_t> advanceBegan = 0;
  std::array<std::atomic<NodeAvailability>, kSlots> availability = {};
  std::array<RequestFault, 64> requests = {};
  std::atomic<bool> hasRequestFaults = false;
  bool hasSharedJournal = false;
};

class Journal;

/// Connects one node to a fault table. Without a fault table, the node runs no fault code.
struct FaultContext {
  FaultTable* faultTable = nullptr;
  Slot slot = 0;
  Journal* journal = nullptr;  ///< null if requests are not recorded
};

/// The file descriptor on which a node's process inherits the fault table.
inline constexpr int kFaultTableDescriptor = 3;

/// A fault table in shared memory. The mapping and the descriptor last until the process ends.
struct SharedFaultTable {
  FaultTable* faultTable = nullptr;
  int descriptor = -1;
  Journal* journal = nullptr;
};
[[nodiscard]] Result<SharedFaultTable> makeSharedFaultTable(const std::vector<std::int32_t>& nodeIds, bool hasJournal);
[[nodiscard]] Result<FaultContext> attachToInheritedFaultTable(Slot slot);

}  // namespace klamm::broker::faults
