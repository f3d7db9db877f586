// Feeds the input to a proxy handshake as the proxy's bytes. The first byte chooses the protocol and the login.

#include <string>

#include "fuzz/targets/fuzz.h"
#include "net/proxy_handshake.h"

void klamm::fuzz::run(BytesView input) {
  Input fields(input);
  const unsigned choice = fields.byte();
  net::Proxy proxy{(choice & 1U) != 0 ? net::Proxy::Protocol::Http : net::Proxy::Protocol::Socks5, {"proxy", 1}};
  if ((choice & 2U) != 0) proxy.user = "user";
  proxy.password = "hunter2";
  auto handshake = net::ProxyHandshake::start(proxy, {"kafka", 9092});
  demand(handshake.has_value(), "a valid destination was refused");
  for (std::size_t count = 1; !fields.empty() && !handshake->isDone(); ++count) {
    const Status taken = handshake->onReceived(static_cast<char>(fields.byte()));
    demand(handshake->toSend().size() < 200, "the requests keep growing");
    demand(!taken || count <= net::ProxyHandshake::kMaxResponse, "the response has no limit");
    if (taken) continue;
    demand(taken.error().retriable(), "a proxy caused a lasting failure");
    demand(taken.error().message().find(proxy.password) == std::string::npos, "an error has the password");
    return;
  }
}
