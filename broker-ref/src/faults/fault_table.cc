#include "faults/fault_table.h"

#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>
#include <functional>
#include <new>

#include "base/format.h"
#include "base/platform/files.h"
#include "faults/journal.h"

namespace klamm::broker::faults {
namespace {

constexpr std::size_t kSharedBytes = sizeof(FaultTable) + sizeof(Journal);

[[nodiscard]] Journal* journalAfter(FaultTable* faultTable) {
  return faultTable->hasSharedJournal ? reinterpret_cast<Journal*>(faultTable + 1) : nullptr;
}

[[nodiscard]] std::unexpected<Error> sharedMemoryError() {
  return fail(ErrorCode::IoFailed, formatted("cannot share memory for faults: {}", std::strerror(errno)));
}

[[nodiscard]] Result<void*> map(int descriptor) {
  void* memory = ::mmap(nullptr, kSharedBytes, PROT_READ | PROT_WRITE, MAP_SHARED, descriptor, 0);
  if (memory == MAP_FAILED) return sharedMemoryError();
  return memory;
}

}  // namespace

std::uint64_t nameHash(std::string_view name) { return name.empty() ? 0 : std::hash<std::string_view>()(name) | 1U; }

FaultTable::FaultTable(const std::vector<std::int32_t>& nodeIds) {
  for (const std::int32_t id : nodeIds) {
    ++nodes;
    ids.at(nodes) = id;
  }
}

std::optional<Slot> FaultTable::slotOf(std::int32_t nodeId) const {
  for (Slot slot = 1; slot <= nodes; ++slot)
    if (ids[slot] == nodeId) return slot;
  return std::nullopt;
}

Slot FaultTable::senderOf(std::string_view clientId) const {
  for (Slot slot = 1; slot <= nodes; ++slot)
    if (clientId == formatted("node-{}", ids[slot])) return slot;
  return kClientSlot;
}

Result<SharedFaultTable> makeSharedFaultTable(const std::vector<std::int32_t>& nodeIds, bool hasJournal) {
  if (nodeIds.size() >= kSlots)
    return fail(ErrorCode::InvalidConfig, formatted("faults need a cluster of at most {} nodes", kSlots - 1));
  const int descriptor = platform::openAnonymousFile("klamm-faults");
  if (descriptor < 0 || ::ftruncate(descriptor, kSharedBytes) != 0) return sharedMemoryError();
  KLAMM_TRY_ASSIGN(void* memory, map(descriptor));
  auto* faultTable = new (memory) FaultTable(nodeIds);
  faultTable->hasSharedJournal = hasJournal;
  return SharedFaultTable{faultTable, descriptor, journalAfter(faultTable)};
}

Result<FaultContext> attachToInheritedFaultTable(Slot slot) {
  struct stat file = {};
  if (slot >= kSlots || ::fstat(kFaultTableDescriptor, &file) != 0 || file.st_size != static_cast<off_t>(kSharedBytes))
    return fail(ErrorCode::InvalidConfig, "--fault-slot only works under 'klamm cluster start' of the same version");
  KLAMM_TRY_ASSIGN(void* memory, map(kFaultTableDescriptor));
  return FaultContext{static_cast<FaultTable*>(memory), slot, journalAfter(static_cast<FaultTable*>(memory))};
}

}  // namespace klamm::broker::faults
