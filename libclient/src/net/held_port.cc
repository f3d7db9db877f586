#include "net/held_port.h"

#include <netinet/in.h>
#include <sys/socket.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>

#include "base/format.h"
#include "base/platform/sockets.h"
#include "net/address.h"

namespace klamm::net {
namespace {

/// All interfaces, and port 0.
SocketAddress anyAddress(int family) {
  SocketAddress address;
  address.storage.ss_family = static_cast<sa_family_t>(family);
  address.length = family == AF_INET6 ? sizeof(sockaddr_in6) : sizeof(sockaddr_in);
  return address;
}

}  // namespace

Result<std::unique_ptr<HeldPort>> HeldPort::open() {
  const int on = 1;
  const int off = 0;
  int error = 0;
  for (const int family : {AF_INET6, AF_INET}) {  // the second is for systems without IPv6
    const int socket = platform::openSocket(family);
    if (socket < 0) {
      error = errno;
      continue;
    }
    std::unique_ptr<HeldPort> port(new HeldPort(socket));
    if (family == AF_INET6) (void)::setsockopt(socket, IPPROTO_IPV6, IPV6_V6ONLY, &off, sizeof(off));
    (void)::setsockopt(socket, SOL_SOCKET, SO_REUSEADDR, &on, sizeof(on));
    const SocketAddress address = anyAddress(family);
    if (::bind(socket, address.get(), address.length) == 0) return port;
    error = errno;
  }
  return fail(ErrorCode::IoFailed, formatted("cannot get a free port: {}", std::strerror(error)));
}

HeldPort::~HeldPort() { ::close(socket_); }

std::uint16_t HeldPort::number() const { return SocketAddress::localOf(socket_).toEndpoint().port; }

}  // namespace klamm::net
