#include "net/output_queue.h"

#include <sys/socket.h>
#include <sys/uio.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstring>

#include "base/check.h"
#include "base/platform/sockets.h"

namespace klamm::net {
namespace {

constexpr std::size_t kSlicesPerWrite = 128;
/// The budget charged per system call, so that a response with many small ranges cannot starve other connections.
constexpr std::uint64_t kBytesPerCall = 1024;
/// Up to this many queued bytes leave in one write. Each sendfile would be a TCP segment, and wake the peer.
constexpr std::uint64_t kMaxCopied = std::uint64_t{32} * 1024;

/// Fills `room` from a range of a file, starting `skip` bytes into it.
Status readRange(const FileRange& range, std::uint64_t skip, std::span<std::byte> room) {
  for (std::size_t done = 0; done < room.size();) {
    const ssize_t count = ::pread(range.file->descriptor(), room.data() + done, room.size() - done,
                                  static_cast<off_t>(range.offset + skip + done));
    if (count < 0 && errno == EINTR) continue;
    if (count < 0)
      return fail(ErrorCode::IoFailed, std::string("reading a file range to send: ") + std::strerror(errno));
    if (count == 0) return fail(ErrorCode::IoFailed, "a file is shorter than the range to send");
    done += static_cast<std::size_t>(count);
  }
  return {};
}

}  // namespace

void OutputQueue::push(BufferChain chain) {
  for (const ChainPart& part : chain.parts()) {
    bytes_ += sizeOf(part);
    parts_.push_back(part);
  }
}

Result<std::uint64_t> OutputQueue::writeTo(int socket, std::uint64_t budget, bool files) {
  if (files && bytes_ + frontBytesSent_ <= kMaxCopied) KLAMM_TRY(readFiles());
  std::uint64_t total = 0;
  for (std::uint64_t spent = 0; !parts_.empty() && spent < budget; spent += kBytesPerCall) {
    const bool file = std::holds_alternative<FileRange>(parts_.front());
    if (file && !files) break;
    const std::int64_t written = file ? writeFile(socket, budget - spent) : writeSlices(socket);
    if (written < 0) {
      if (errno == EINTR) continue;
      if (errno == EAGAIN || errno == EWOULDBLOCK) break;
      return fail(ErrorCode::NetworkException, std::strerror(errno));
    }
    if (written == 0) return fail(ErrorCode::IoFailed, "a file is shorter than the range to send");
    total += static_cast<std::uint64_t>(written);
    spent += static_cast<std::uint64_t>(written);
    drop(static_cast<std::uint64_t>(written));
  }
  return total;
}

Status OutputQueue::readFiles() {
  for (ChainPart& part : parts_) {
    const auto* range = std::get_if<FileRange>(&part);
    if (range == nullptr) continue;
    const auto size = static_cast<std::size_t>(range->length);
    auto memory = allocateShared(size);
    const std::span<std::byte> bytes(memory.get(), size);
    KLAMM_TRY(readRange(*range, 0, bytes));
    part = Buffer(std::move(memory), bytes);
  }
  return {};
}

/// Gathers slices up to the next file range. Slices are never empty, so this never attempts an empty write.
std::int64_t OutputQueue::writeSlices(int socket) const {
  std::array<iovec, kSlicesPerWrite> slices;
  std::size_t count = 0;
  bool more = false;  // a file range follows: let the kernel combine it with the slices into full TCP segments
  for (const ChainPart& part : parts_) {
    const auto* buffer = std::get_if<Buffer>(&part);
    more = buffer == nullptr;
    if (buffer == nullptr || count == slices.size()) break;
    const std::uint64_t skip = count == 0 ? frontBytesSent_ : 0;
    slices[count] = {const_cast<std::byte*>(buffer->data()) + skip, buffer->size() - skip};
    ++count;
  }
  msghdr message = {};
  message.msg_iov = slices.data();
  message.msg_iovlen = count;
  return platform::sendSlices(socket, message, more);
}

std::int64_t OutputQueue::writeFile(int socket, std::uint64_t budget) const {
  const auto& range = std::get<FileRange>(parts_.front());
  const std::uint64_t count = std::min(range.length - frontBytesSent_, budget);
  return platform::sendFile(socket, range.file->descriptor(), range.offset + frontBytesSent_, count);
}

Result<std::size_t> OutputQueue::copyTo(std::span<std::byte> room, bool files) {
  std::size_t total = 0;
  while (!parts_.empty() && total < room.size()) {
    const auto wanted = static_cast<std::size_t>(
        std::min<std::uint64_t>(room.size() - total, sizeOf(parts_.front()) - frontBytesSent_));
    if (const auto* buffer = std::get_if<Buffer>(&parts_.front())) {
      std::memcpy(room.data() + total, buffer->data() + frontBytesSent_, wanted);
    } else if (files) {
      KLAMM_TRY(readRange(std::get<FileRange>(parts_.front()), frontBytesSent_, room.subspan(total, wanted)));
    } else {
      break;
    }
    total += wanted;
    drop(wanted);
  }
  return total;
}

void OutputQueue::drop(std::uint64_t written) {
  KLAMM_CHECK(written <= bytes_);
  bytes_ -= written;
  written += frontBytesSent_;
  while (!parts_.empty() && written >= sizeOf(parts_.front())) {
    written -= sizeOf(parts_.front());
    parts_.pop_front();
  }
  frontBytesSent_ = written;
}

}  // namespace klamm::net
