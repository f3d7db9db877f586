#include "client/config/tls_files.h"

#include <dirent.h>

#include <filesystem>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <system_error>
#include <utility>

#include "base/config_providers.h"
#include "base/format.h"
#include "base/problems.h"
#include "base/read_file.h"
#include "base/text.h"
#include "client/config/config_table.h"
#include "net/tls/java_store.h"

namespace klamm::client {
namespace {

constexpr std::size_t kMaxTlsFileMiB = 16;
constexpr std::string_view kCaLocation = "ssl.ca.location";
constexpr std::string_view kLocationKeys[] = {"ssl.truststore.location", "ssl.keystore.location", kCaLocation,
                                              "ssl.certificate.location", "ssl.key.location"};

std::string locationIn(const ConfigEntries& keys, std::string_view key) {
  const auto found = keys.find(key);
  return found == keys.end() ? "" : std::string(trimmed(found->second));
}

/// Like OpenSSL, trusts only the files that `openssl rehash` has named, such as 5ed36f99.0.
Result<std::string> readHashedDirectory(const std::string& path) {
  std::set<std::string> names;
  if (const std::unique_ptr<DIR, int (*)(DIR*)> directory{::opendir(path.c_str()),
                                                          [](DIR* d) { return ::closedir(d); }}) {
    while (const dirent* entry = ::readdir(directory.get())) {
      const std::string_view name = entry->d_name;
      if (name.find_first_not_of("0123456789abcdef") == 8 && name[8] == '.' && parseDecimal<unsigned>(name.substr(9)))
        names.emplace(name);
    }
  }
  std::string all;
  for (const std::string& name : names) {
    const std::string file = formatted("{}/{}", path, name);
    std::error_code error;
    if (!std::filesystem::is_regular_file(file, error)) continue;  // such as the link to a removed certificate
    KLAMM_TRY_ASSIGN(const std::string text, readFile(file, ErrorCode::InvalidClientConfig, kMaxTlsFileMiB));
    all.append(text).append("\n");
  }
  if (!all.empty()) return all;
  return fail(ErrorCode::InvalidClientConfig, formatted("{} has no hashed certificates: run openssl rehash", path));
}

Result<std::string> readLocation(std::string_view key, const std::string& path) {
  KLAMM_TRY(net::refusePemAsPath(key, path, ErrorCode::InvalidClientConfig));
  std::error_code error;
  auto text = key == kCaLocation && std::filesystem::is_directory(path, error)
                  ? readHashedDirectory(path)
                  : readFile(path, ErrorCode::InvalidClientConfig, kMaxTlsFileMiB);
  if (text && trimmed(*text).empty()) text = fail(ErrorCode::InvalidClientConfig, path + " is empty");
  if (text && text->find("-----BEGIN ") == std::string::npos)
    text = fail(ErrorCode::InvalidClientConfig, formatted("{} is not PEM text; {}", path, net::kPemAdvice));
  if (text) return text;
  return fail(ErrorCode::InvalidClientConfig, formatted("{}: {}", key, text.error().context()));
}

/// Returns the bytes of all files. Never opens a pipe, which would block or take someone else's data.
Result<std::string> readAllLocations(const ConfigEntries& keys) {
  std::string all;
  for (const std::string_view key : kLocationKeys) {
    const std::string path = locationIn(keys, key);
    if (path.empty()) continue;
    std::error_code error;
    if (std::filesystem::is_other(path, error))
      return fail(ErrorCode::InvalidClientConfig, formatted("{}: {} is not a regular file", key, path));
    KLAMM_TRY_ASSIGN(const std::string bytes, readLocation(key, path));
    all += bytes;
  }
  return all;
}

/// Passes the contents of librdkafka's files as Kafka's keys for PEM text.
Result<net::TlsSettings> readTlsSettings(ConfigEntries keys) {
  Problems problems;
  const auto inlineFile = [&](std::string_view key, const char* kafkas) -> std::string {
    const std::string path = locationIn(keys, key);
    if (path.empty()) return {};
    problems.take(readLocation(key, path), keys[kafkas]);
    return formatted("{}={}", key, path);
  };
  const std::string authority = inlineFile(kCaLocation, "ssl.truststore.certificates");
  const std::string certificate = inlineFile("ssl.certificate.location", "ssl.keystore.certificate.chain");
  const std::string key = inlineFile("ssl.key.location", "ssl.keystore.key");
  if (certificate.empty() != key.empty() &&
      !keys.contains(key.empty() ? "ssl.keystore.key" : "ssl.keystore.certificate.chain"))
    problems.add("ssl.certificate.location and ssl.key.location need each other: set both");
  KLAMM_TRY(problems.status());
  const auto lookUp = [&keys](std::string_view name) {
    const auto found = keys.find(name);
    return found == keys.end() ? std::nullopt : std::optional(found->second);
  };
  KLAMM_TRY_ASSIGN(net::TlsSettings settings,
                   net::tlsSettings(lookUp, net::TlsRole::Client, ErrorCode::InvalidClientConfig));
  if (!authority.empty()) settings.trustedFrom = authority;
  if (!certificate.empty() || !key.empty()) {
    settings.keyFrom = formatted("{}, {}", certificate.empty() ? "ssl.keystore.certificate.chain" : certificate,
                                 key.empty() ? "ssl.keystore.key" : key);
  }
  return settings;
}

/// Returns an empty source if there are no files to read again.
net::TlsSource sourceOf(ConfigEntries keys) {
  for (const std::string_view key : kLocationKeys) {  // the application may change its directory
    std::error_code error;
    if (const std::string path = locationIn(keys, key); !path.empty())
      keys[std::string(key)] = std::filesystem::absolute(path, error).string();
  }
  auto bytes = readAllLocations(keys);
  if (!bytes || bytes->empty()) return {};
  const auto reload = [keys = std::move(keys)](std::string& known) -> Result<std::shared_ptr<const net::TlsContext>> {
    const auto hidden = [&keys](const Error& error) { return fail(hideExpanded(keys, error)); };
    auto now = readAllLocations(keys);
    if (!now) return hidden(now.error());
    if (*now == known) return nullptr;
    const auto settings = readTlsSettings(keys);
    if (!settings) return hidden(settings.error());
    auto context = net::TlsContext::make(*settings, net::TlsRole::Client, ErrorCode::InvalidClientConfig);
    if (!context) return hidden(context.error());
    known = *std::move(now);
    return context;
  };
  return net::TlsSource{*std::move(bytes), reload};
}

}  // namespace

Result<std::shared_ptr<const net::TlsContext>> clientTlsContext(const Config& config, ClientKind client) {
  ConfigEntries keys;
  for (const auto& [name, value] : config.properties()) {
    if (name.starts_with("ssl.") || name == kExpandedKeys) keys.emplace(name, value);
  }
  for (const ConfigRow& row : configRows()) {
    if (row.name.starts_with("ssl.") && row.defaultValue != nullptr && findConfig(row.name, client) == &row)
      keys.emplace(row.name, row.defaultValue);
  }
  net::TlsSource source = sourceOf(keys);  // first, so that no change goes unnoticed
  KLAMM_TRY_ASSIGN(const net::TlsSettings settings, readTlsSettings(std::move(keys)));
  return net::TlsContext::make(settings, net::TlsRole::Client, ErrorCode::InvalidClientConfig, std::move(source));
}

}  // namespace klamm::client
