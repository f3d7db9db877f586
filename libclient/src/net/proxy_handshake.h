#pragma once
// Asks a proxy for a tunnel, with SOCKS5 (RFC 1928 and 1929) or HTTP CONNECT (RFC 9110).

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "base/result.h"
#include "net/route.h"

namespace klamm::net {

/// Does no I/O. The owner sends toSend(), and feeds in the proxy's bytes until isDone(). It takes one byte at a time,
/// so that the owner cannot read past the response into the broker's data.
///
///     SOCKS5   > | 5 | count | methods |                           < | 5 | method |
///              > | 1 | length | user | length | password |         < | 1 | status |        only for method 2
///              > | 5 | 1 | 0 | type | address | port |             < | 5 | status | 0 | type | address | port |
///     HTTP     > CONNECT HOST:PORT HTTP/1.1, headers, empty line   < HTTP/1.1 200 ..., headers, empty line
///
/// Every failure is a NetworkException. No message repeats text from the proxy, which might quote the password.
///
/// Threading: one thread at a time.
class ProxyHandshake {
 public:
  /// The handshake fails if the proxy sends more than this.
  static constexpr std::size_t kMaxResponse = 16 * 1024;

  /// Fails if `destination` cannot be put into a request. It may come from a broker.
  [[nodiscard]] static Result<ProxyHandshake> start(Proxy proxy, Endpoint destination);

  [[nodiscard]] std::string_view toSend() const noexcept { return output_; }
  void onSent(std::size_t count) { output_.erase(0, count); }
  /// Requires !isDone(). Do not call it again after a failure.
  [[nodiscard]] Status onReceived(char byte);
  [[nodiscard]] bool isDone() const noexcept { return awaited_ == Awaited::Nothing; }
  /// Explains a proxy that stops here. `event` is "closed the connection", for example.
  [[nodiscard]] std::string stoppedText(std::string_view event) const;

 private:
  enum class Awaited : std::uint8_t { SocksMethod, SocksLogin, SocksReply, HttpResponse, Nothing };

  ProxyHandshake(Proxy proxy, Endpoint destination);
  void send(std::string_view request, Awaited response);
  [[nodiscard]] Status onSocksMethod();
  [[nodiscard]] Status onSocksLogin();
  [[nodiscard]] Status onSocksReply();
  [[nodiscard]] Status onHttpResponse();
  [[nodiscard]] Status wrongProtocol() const;
  [[nodiscard]] Status loginRefused() const;
  [[nodiscard]] unsigned byteAt(std::size_t index) const { return static_cast<unsigned char>(input_[index]); }

  Proxy proxy_;
  Endpoint destination_;
  Awaited awaited_ = Awaited::Nothing;
  std::string output_;
  std::string input_;  ///< the awaited response so far
  std::size_t receivedBytes_ = 0;
};

}  // namespace klamm::net
