#include "faults/board.h"

#include <fmt/format.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>
#include <functional>
#include <new>

#include "base/platform/files.h"

namespace klamm::broker::faults {
namespace {

[[nodiscard]] tl::unexpected<Error> sharedMemoryError() {
  return fail(ErrorCode::IoFailed, fmt::format("cannot share memory for faults: {}", std::strerror(errno)));
}

[[nodiscard]] Result<void*> map(int descriptor) {
  void* memory = ::mmap(nullptr, sizeof(Board), PROT_READ | PROT_WRITE, MAP_SHARED, descriptor, 0);
  if (memory == MAP_FAILED) return sharedMemoryError();
  return memory;
}

}  // namespace

std::uint64_t nameHash(std::string_view name) { return name.empty() ? 0 : std::hash<std::string_view>()(name) | 1U; }

Board::Board(const std::vector<std::int32_t>& nodeIds) {
  for (const std::int32_t id : nodeIds) ids.at(++nodes) = id;
}

std::optional<Slot> Board::slotOf(std::int32_t nodeId) const {
  for (Slot slot = 1; slot <= nodes; ++slot)
    if (ids[slot] == nodeId) return slot;
  return std::nullopt;
}

Slot Board::senderOf(std::string_view clientId) const {
  for (Slot slot = 1; slot <= nodes; ++slot)
    if (clientId == fmt::format("node-{}", ids[slot])) return slot;
  return kClientSlot;
}

Result<SharedBoard> makeSharedBoard(const std::vector<std::int32_t>& nodeIds) {
  if (nodeIds.size() >= kSlots)
    return fail(ErrorCode::InvalidConfig, fmt::format("faults need a cluster of at most {} nodes", kSlots - 1));
  const int descriptor = platform::openAnonymousFile("klamm-faults");
  if (descriptor < 0 || ::ftruncate(descriptor, sizeof(Board)) != 0) return sharedMemoryError();
  KLAMM_TRY_ASSIGN(void* memory, map(descriptor));
  return SharedBoard{new (memory) Board(nodeIds), descriptor};
}

Result<Attachment> attachToInheritedBoard(Slot slot) {
  struct stat file = {};
  if (slot >= kSlots || ::fstat(kBoardDescriptor, &file) != 0 || file.st_size != static_cast<off_t>(sizeof(Board)))
    return fail(ErrorCode::InvalidConfig, "--fault-slot only works under 'klamm cluster start' of the same version");
  KLAMM_TRY_ASSIGN(void* memory, map(kBoardDescriptor));
  return Attachment{static_cast<Board*>(memory), slot};
}

}  // namespace klamm::broker::faults
