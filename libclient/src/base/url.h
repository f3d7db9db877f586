#pragma once
// Splits URLs as RFC 3986 does in appendix B. Listeners and bootstrap.servers have Kafka's own grammar, and are no
// URLs.

#include <optional>
#include <string>
#include <string_view>

namespace klamm {

/// The parts of SCHEME://USERINFO@HOST:PORT/PATH?QUERY#FRAGMENT as they were written, so nothing is decoded.
/// Threading: value type.
struct Url {
  enum class Password {
    Encoded,  ///< as the RFC and libcurl have it, the host comes before the first / ? or #
    Raw,      ///< the host follows the last @. Give such a URL to libcurl only without its `userInfo`.
  };

  std::string scheme = {};
  bool hasAuthority = false;  ///< true if the URL has the two slashes
  std::optional<std::string> userInfo = {};
  std::string host = {};  ///< an IPv6 address keeps its brackets
  std::optional<std::string> port = {};
  std::string path = {};
  std::optional<std::string> query = {};
  std::optional<std::string> fragment = {};

  /// Accepts any text, since a relative reference is only a path. The caller checks the parts that it needs.
  [[nodiscard]] static Url parse(std::string_view text, Password password = Password::Encoded);
  /// Reverses parse().
  [[nodiscard]] std::string text() const;
  /// Returns HOST or HOST:PORT.
  [[nodiscard]] std::string address() const;
  /// Ignores the case of the scheme. `name` is in lower case.
  [[nodiscard]] bool hasScheme(std::string_view name) const;
  /// Returns true for http and https with a host. Without one, libcurl would look for it in the path.
  [[nodiscard]] bool isHttp() const;
};

/// Returns the URL without its password and query, for messages.
[[nodiscard]] std::string printableUrl(std::string_view text);

}  // namespace klamm
