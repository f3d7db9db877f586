#include "base/url.h"

#include "base/text.h"

namespace klamm {
namespace {

/// Removes the character at `separator` and all that follows, and returns the latter.
std::optional<std::string> takeTail(std::string_view& text, std::size_t separator) {
  if (separator >= text.size()) return std::nullopt;
  std::string tail(text.substr(separator + 1));
  text = text.substr(0, separator);
  return tail;
}

/// Moves USERINFO@HOST:PORT from the start of `text` to `url`.
void takeAuthority(std::string_view& text, Url::Password password, Url& url) {
  const std::size_t limit = password == Url::Password::Raw ? text.npos : text.find_first_of("/?#");
  if (const std::size_t at = text.rfind('@', limit); at != text.npos) {
    url.userInfo = text.substr(0, at);
    text.remove_prefix(at + 1);
  }
  std::string_view address = text.substr(0, text.find_first_of("/?#"));
  text.remove_prefix(address.size());
  if (!address.ends_with(']')) url.port = takeTail(address, address.rfind(':'));
  url.host = address;
}

}  // namespace

Url Url::parse(std::string_view text, Password password) {
  Url url;
  if (const std::size_t end = text.find_first_of(":/?#"); end != text.npos && end > 0 && text[end] == ':') {
    url.scheme = text.substr(0, end);
    text.remove_prefix(end + 1);
  }
  url.hasAuthority = text.starts_with("//");
  if (url.hasAuthority) {
    text.remove_prefix(2);
    takeAuthority(text, password, url);
  }
  url.fragment = takeTail(text, text.find('#'));
  url.query = takeTail(text, text.find('?'));
  url.path = text;
  return url;
}

std::string Url::text() const {
  std::string result = scheme.empty() ? "" : scheme + ':';
  if (hasAuthority) result += "//";
  if (userInfo) result += *userInfo + '@';
  result += address() + path;
  if (query) result += '?' + *query;
  if (fragment) result += '#' + *fragment;
  return result;
}

std::string Url::address() const { return port ? host + ':' + *port : host; }

bool Url::hasScheme(std::string_view name) const { return lowerCase(scheme) == name; }

bool Url::isHttp() const { return (hasScheme("http") || hasScheme("https")) && !host.empty(); }

std::string printableUrl(std::string_view text) {
  Url url = Url::parse(text);
  url.userInfo.reset();
  url.query.reset();
  url.fragment.reset();
  const std::string shown = url.text();
  // libcurl also finds a password in user:password@host and in http:/user:password@host.
  return url.host.empty() && !url.hasScheme("file") ? shown.substr(shown.rfind('@') + 1) : shown;
}

}  // namespace klamm
