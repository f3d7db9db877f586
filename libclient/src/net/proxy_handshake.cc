#include "net/proxy_handshake.h"

#include <arpa/inet.h>
#include <sys/socket.h>

#include <algorithm>
#include <iterator>
#include <utility>

#include "base/encoding.h"
#include "base/format.h"
#include "base/text.h"

namespace klamm::net {
namespace {

constexpr char kSocksVersion = 5;
constexpr char kSocksNoLogin = 0;
constexpr char kSocksPassword = 2;
constexpr char kSocksIpv4 = 1;
constexpr char kSocksName = 3;
constexpr char kSocksIpv6 = 4;
constexpr std::size_t kLongestSocksField = 255;

/// Indexed by the status of a SOCKS5 reply, minus one.
constexpr std::string_view kSocksFailures[] = {
    "general failure",    "not allowed by its rules", "network unreachable",   "host unreachable",
    "connection refused", "no response in time",      "command not supported", "address type not supported"};

std::string socksField(std::string_view text) { return static_cast<char>(text.size()) + std::string(text); }

std::string socksConnect(const Endpoint& to) {
  std::string request{kSocksVersion, 1, 0};
  char address[16];
  if (::inet_pton(AF_INET, to.host.c_str(), address) == 1)
    request.append(1, kSocksIpv4).append(address, 4);
  else if (::inet_pton(AF_INET6, to.host.c_str(), address) == 1)
    request.append(1, kSocksIpv6).append(address, 16);
  else
    request.append(1, kSocksName).append(socksField(to.host));
  return request.append({static_cast<char>(to.port >> 8U), static_cast<char>(to.port & 0xFFU)});
}

std::string httpConnect(const Proxy& proxy, const Endpoint& to) {
  std::string request = formatted("CONNECT {0} HTTP/1.1\r\nHost: {0}\r\n", to.toString());
  if (!proxy.user.empty())
    request += formatted("Proxy-Authorization: Basic {}\r\n", toBase64(proxy.user + ":" + proxy.password));
  return request + "\r\n";
}

Status proxyFailure(std::string cause) { return fail(ErrorCode::NetworkException, std::move(cause)); }

}  // namespace

Result<ProxyHandshake> ProxyHandshake::start(Proxy proxy, Endpoint destination) {
  const std::string& host = destination.host;
  const bool isPrintable = std::all_of(host.begin(), host.end(), [](char c) { return c > ' ' && c <= '~'; });
  if (host.empty() || host.size() > kLongestSocksField || !isPrintable)
    return fail(ErrorCode::NetworkException, "the broker's host name is not valid");
  return ProxyHandshake(std::move(proxy), std::move(destination));
}

ProxyHandshake::ProxyHandshake(Proxy proxy, Endpoint destination)
    : proxy_(std::move(proxy)), destination_(std::move(destination)) {
  if (proxy_.protocol == Proxy::Protocol::Http)
    send(httpConnect(proxy_, destination_), Awaited::HttpResponse);
  else if (proxy_.user.empty())
    send(std::string{kSocksVersion, 1, kSocksNoLogin}, Awaited::SocksMethod);
  else
    send(std::string{kSocksVersion, 2, kSocksNoLogin, kSocksPassword}, Awaited::SocksMethod);
}

void ProxyHandshake::send(std::string_view request, Awaited response) {
  output_ += request;
  input_.clear();
  awaited_ = response;
}

Status ProxyHandshake::onReceived(char byte) {
  ++receivedBytes_;
  if (receivedBytes_ > kMaxResponse)
    return proxyFailure(formatted("its response is longer than {} bytes", kMaxResponse));
  input_ += byte;
  if (awaited_ == Awaited::HttpResponse) return onHttpResponse();
  if (input_.size() < 2) return {};
  if (awaited_ == Awaited::SocksMethod) return onSocksMethod();
  return awaited_ == Awaited::SocksLogin ? onSocksLogin() : onSocksReply();
}

Status ProxyHandshake::onSocksMethod() {
  if (input_[0] != kSocksVersion) return wrongProtocol();
  if (input_[1] == kSocksNoLogin)
    send(socksConnect(destination_), Awaited::SocksReply);
  else if (proxy_.user.empty())
    return loginRefused();
  else if (input_[1] == kSocksPassword)
    send('\1' + socksField(proxy_.user) + socksField(proxy_.password), Awaited::SocksLogin);
  else
    return proxyFailure("it requires a kind of login other than a password, which is not supported");
  return {};
}

/// Ignores the version, for which some proxies send 5 instead of 1.
Status ProxyHandshake::onSocksLogin() {
  if (input_[1] != 0) return loginRefused();
  send(socksConnect(destination_), Awaited::SocksReply);
  return {};
}

Status ProxyHandshake::onSocksReply() {
  if (input_[0] != kSocksVersion) return wrongProtocol();
  if (const unsigned status = byteAt(1); status != 0) {
    return proxyFailure(formatted("it cannot connect to {}: {}", destination_.toString(),
                                  kSocksFailures[status <= std::size(kSocksFailures) ? status - 1 : 0]));
  }
  constexpr std::size_t kHeader = 4;
  if (input_.size() <= kHeader) return {};
  const char type = input_[3];
  if (type != kSocksIpv4 && type != kSocksIpv6 && type != kSocksName) return wrongProtocol();
  std::size_t address = 1 + byteAt(kHeader);  // a name follows its length
  if (type == kSocksIpv4) address = 4;
  if (type == kSocksIpv6) address = 16;
  if (input_.size() == kHeader + address + sizeof(std::uint16_t)) awaited_ = Awaited::Nothing;
  return {};
}

Status ProxyHandshake::onHttpResponse() {
  constexpr std::string_view kStart = "HTTP/1.";
  if (!kStart.starts_with(std::string_view(input_).substr(0, kStart.size()))) return wrongProtocol();
  if (!input_.ends_with("\n\r\n") && !input_.ends_with("\n\n")) return {};
  const std::size_t space = kStart.size() + 1;
  const int status = input_[space] == ' ' ? parseDecimal<int>(input_.substr(space + 1, 4)).value_or(0) : 0;
  if (status < 100 || status > 599) return wrongProtocol();
  if (status == 401 || status == 407) return loginRefused();
  if (status >= 300) {
    return proxyFailure(formatted("it {} {}: HTTP status {}",
                                  status == 403 ? "does not allow CONNECT to" : "cannot connect to",
                                  destination_.toString(), status));
  }
  input_.clear();  // after a 1xx, the real response follows
  if (status >= 200) awaited_ = Awaited::Nothing;
  return {};
}

Status ProxyHandshake::wrongProtocol() const {
  return proxyFailure(formatted("its response is not valid {}: check the scheme and the port in klamm.proxy",
                                proxy_.protocol == Proxy::Protocol::Http ? "HTTP" : "SOCKS5"));
}

Status ProxyHandshake::loginRefused() const {
  return proxyFailure(proxy_.user.empty() ? "it requires a login: put USER:PASSWORD@ before the host in klamm.proxy"
                                          : "it refused the login: check the user and the password in klamm.proxy");
}

std::string ProxyHandshake::stoppedText(std::string_view event) const {
  if (awaited_ == Awaited::SocksMethod)
    return formatted("it {} before the SOCKS5 handshake: check the scheme and the port in klamm.proxy", event);
  return formatted("it {} after the request to connect to {}", event, destination_.toString());
}

}  // namespace klamm::net
