#include "net/tls/settings.h"

#include <algorithm>

#include "base/format.h"
#include "base/problems.h"
#include "base/read_file.h"
#include "base/text.h"
#include "net/tls/java_store.h"

namespace klamm::net {
namespace {

/// Old settings list these beside TLSv1.2. As in Java, they stay off.
bool isRetiredProtocol(std::string_view name) noexcept {
  return name == "TLSv1.1" || name == "TLSv1" || name == "SSLv3" || name == "SSLv2" || name == "SSLv2Hello";
}

/// A larger file cannot be a real store.
constexpr std::size_t kMaxStoreMiB = 16;

/// Restores the line breaks that OpenSSL needs in PEM text. Kafka accepts any whitespace, and a key from an environment
/// variable or a web form often arrives as one line, or with \n spelled out:
///
///     -----BEGIN CERTIFICATE----- MIIB...64 and more... -----END CERTIFICATE----- -----BEGIN ...
///
/// Leaves non-PEM text and blocks with headers ("Proc-Type: 4,ENCRYPTED") unchanged.
[[nodiscard]] std::string withLines(const std::string& text) {
  constexpr std::string_view kBegin = "-----BEGIN ";
  constexpr std::string_view kDashes = "-----";
  constexpr std::size_t kLine = 64;
  std::string result;
  std::size_t at = 0;
  for (;;) {
    const std::size_t begin = text.find(kBegin, at);
    const std::size_t named = begin == std::string::npos ? begin : text.find(kDashes, begin + kBegin.size());
    if (named == std::string::npos) return result + text.substr(at);
    const std::string label = text.substr(begin + kBegin.size(), named - begin - kBegin.size());
    const std::string ending = formatted("-----END {}-----", label);
    const std::size_t body = named + kDashes.size();
    const std::size_t end = text.find(ending, body);
    if (end == std::string::npos) return result + text.substr(at);
    std::string base64 = text.substr(body, end - body);
    const bool headers = base64.find(':') != std::string::npos;
    result += text.substr(at, begin - at);
    if (!result.empty() && result.back() != '\n') result += '\n';
    if (headers) {
      result += text.substr(begin, body - begin) + base64;
    } else {
      for (std::size_t slash = 0; (slash = base64.find('\\', slash)) != std::string::npos; ++slash) {
        if (base64[slash + 1] == 'n' || base64[slash + 1] == 'r') base64[slash] = base64[slash + 1] = ' ';
      }
      std::erase_if(base64, [](char c) { return c == ' ' || (c >= '\t' && c <= '\r'); });
      result += formatted("-----BEGIN {}-----\n", label);
      for (std::size_t i = 0; i < base64.size(); i += kLine) result += base64.substr(i, kLine) + '\n';
    }
    result += ending + '\n';
    at = end + ending.size();
  }
}

/// Reads the ssl.* settings of a client or a server. Reports every failure with the given ErrorCode.
class TlsSettingsReader {
 public:
  TlsSettingsReader(const TlsLookUp& lookUp, TlsRole role, ErrorCode code)
      : lookUp_(lookUp), role_(role), code_(code) {}

  [[nodiscard]] Result<TlsSettings> read() {
    TlsSettings settings;
    Problems problems;
    problems.add(readVersions(settings));
    problems.add(readTrustStore(settings));
    problems.add(readKeyStore(settings));
    KLAMM_TRY(problems.status());
    settings.cipherSuites = list("ssl.cipher.suites");
    settings.keyPassword = text("ssl.key.password");
    return role_ == TlsRole::Server ? readServer(std::move(settings)) : readClient(std::move(settings));
  }

 private:
  template <class... Args>
  [[nodiscard]] auto refuse(std::format_string<Args...> format, Args&&... args) const {
    return fail(code_, formatted(format, std::forward<Args>(args)...));
  }
  /// Kafka trims every value, even a password.
  [[nodiscard]] std::string text(std::string_view key, std::string_view fallback = {}) const {
    return std::string(trimmed(lookUp_(key).value_or(std::string(fallback))));
  }
  [[nodiscard]] bool has(std::string_view key) const { return !text(key).empty(); }
  [[nodiscard]] std::vector<std::string> list(std::string_view key) const { return splitList(text(key)); }

  /// As in Java, ssl.protocol limits a client's versions. It limits a server only if ssl.enabled.protocols is empty.
  [[nodiscard]] Status readVersions(TlsSettings& settings) const {
    const std::string protocol = text("ssl.protocol");
    if (protocol != "TLSv1.3" && protocol != "TLSv1.2" && protocol != "TLS" && protocol != "SSL" && !protocol.empty()) {
      return refuse("Invalid value {} for configuration ssl.protocol: TLSv1.3 and TLSv1.2 are supported", protocol);
    }
    const auto enabled = list("ssl.enabled.protocols");
    if (enabled.empty()) {
      settings.tls13 = protocol != "TLSv1.2";
      return {};
    }
    constexpr std::string_view kBadProtocols =
        "Invalid value {} for configuration ssl.enabled.protocols: TLSv1.3 and TLSv1.2 are supported";
    settings.tls12 = false;
    settings.tls13 = false;
    for (const std::string& name : enabled) {
      if (name == "TLSv1.2")
        settings.tls12 = true;
      else if (name == "TLSv1.3")
        settings.tls13 = true;
      else if (!isRetiredProtocol(name))
        return refuse(kBadProtocols, name);
    }
    if (!settings.tls12 && !settings.tls13) return refuse(kBadProtocols, text("ssl.enabled.protocols"));
    if (role_ == TlsRole::Server || protocol != "TLSv1.2") return {};
    if (!settings.tls12)
      return refuse("ssl.protocol is TLSv1.2, but ssl.enabled.protocols allows only TLSv1.3: change one of them");
    settings.tls13 = false;
    return {};
  }

  /// The bytes decide among the three formats. Other types, such as PKCS11, mean that the store is not in the file.
  [[nodiscard]] Status checkType(std::string_view key) const {
    const std::string type = lowerCase(text(key));
    if (type.empty() || type == "pem" || type == "pkcs12" || type == "jks") return {};
    return refuse("Invalid value {} for configuration {}: PEM, PKCS12 and JKS are supported", text(key), key);
  }

  [[nodiscard]] Result<std::string> contents(std::string_view key) const {
    KLAMM_TRY(refusePemAsPath(key, text(key), code_));
    auto bytes = readFile(text(key), ErrorCode::IoFailed, kMaxStoreMiB);
    if (!bytes) return refuse("{}: {}", key, bytes.error().context());
    return bytes;
  }

  [[nodiscard]] Status checkNoPassword(std::string_view key) const {
    if (!has(key)) return {};
    return refuse("{} is set, but a PEM store has no password: {}", key,
                  key == "ssl.keystore.password" ? "use ssl.key.password for an encrypted key" : "remove the setting");
  }

  [[nodiscard]] Result<StoreContents> readStore(std::string_view locationKey, std::string_view passwordKey) const {
    KLAMM_TRY_ASSIGN(const std::string bytes, contents(locationKey));
    if (!isJavaStore(bytes) && bytes.find("-----BEGIN ") != std::string::npos) {
      KLAMM_TRY(checkNoPassword(passwordKey));
      const std::string pem = withLines(bytes);
      return StoreContents{.privateKey = pem, .certificateChain = pem, .trusted = pem};
    }
    auto store = readJavaStore(bytes, {.needsKey = locationKey == "ssl.keystore.location",
                                       .password = text(passwordKey),
                                       .keyPassword = text("ssl.key.password")});
    if (!store) return refuse("{}={}: {}", locationKey, text(locationKey), store.error().context());
    return store;
  }

  [[nodiscard]] Status readTrustStore(TlsSettings& settings) const {
    const bool inlined = has("ssl.truststore.certificates");
    const bool file = has("ssl.truststore.location");
    if (!inlined && !file) {
      if (has("ssl.truststore.password"))
        return refuse("ssl.truststore.password is set without a trust store: set ssl.truststore.location");
      return {};
    }
    KLAMM_TRY(checkType("ssl.truststore.type"));
    if (inlined && file)
      return refuse("ssl.truststore.location and ssl.truststore.certificates are both set: remove one");
    if (inlined) {
      KLAMM_TRY(checkNoPassword("ssl.truststore.password"));
      settings.trusted = withLines(text("ssl.truststore.certificates"));
      settings.trustedFrom = "ssl.truststore.certificates";
      return {};
    }
    KLAMM_TRY_ASSIGN(StoreContents store, readStore("ssl.truststore.location", "ssl.truststore.password"));
    settings.trusted = std::move(store.trusted);
    settings.trustedFrom = formatted("ssl.truststore.location={}", text("ssl.truststore.location"));
    return {};
  }

  [[nodiscard]] Status readKeyStore(TlsSettings& settings) const {
    const bool key = has("ssl.keystore.key");
    const bool chain = has("ssl.keystore.certificate.chain");
    const bool file = has("ssl.keystore.location");
    if (!key && !chain && !file) {
      if (has("ssl.keystore.password"))
        return refuse("ssl.keystore.password is set without a key store: set ssl.keystore.location");
      return {};
    }
    KLAMM_TRY(checkType("ssl.keystore.type"));
    if (file && (key || chain))
      return refuse(
          "ssl.keystore.location is set together with ssl.keystore.key or ssl.keystore.certificate.chain: remove one");
    if (key != chain)
      return refuse("ssl.keystore.{} is set and ssl.keystore.{} is not: set both", key ? "key" : "certificate.chain",
                    key ? "certificate.chain" : "key");
    if (key) {
      KLAMM_TRY(checkNoPassword("ssl.keystore.password"));
      settings.privateKey = withLines(text("ssl.keystore.key"));
      settings.certificateChain = withLines(text("ssl.keystore.certificate.chain"));
      settings.keyFrom = "ssl.keystore.key";
      return {};
    }
    KLAMM_TRY_ASSIGN(StoreContents store, readStore("ssl.keystore.location", "ssl.keystore.password"));
    settings.privateKey = std::move(store.privateKey);
    settings.certificateChain = std::move(store.certificateChain);
    settings.keyFrom = formatted("ssl.keystore.location={}", text("ssl.keystore.location"));
    return {};
  }

  [[nodiscard]] Result<TlsSettings> readClient(TlsSettings settings) const {
    // Only an explicitly empty value disables the check.
    const std::string algorithm = lowerCase(text("ssl.endpoint.identification.algorithm", "https"));
    if (!algorithm.empty() && algorithm != "https") {
      return refuse(
          "Invalid value {} for configuration ssl.endpoint.identification.algorithm: use https, or leave it empty to "
          "disable the check",
          algorithm);
    }
    settings.checkHost = !algorithm.empty();
    return settings;
  }

  [[nodiscard]] Result<TlsSettings> readServer(TlsSettings settings) const {
    settings.checkHost = false;
    if (!settings.privateKey) return refuse("a TLS listener needs a certificate: set ssl.keystore.location");
    const std::string auth = text("ssl.client.auth");
    if (auth == "required")
      settings.clientAuth = TlsSettings::ClientAuth::Required;
    else if (auth == "requested")
      settings.clientAuth = TlsSettings::ClientAuth::Requested;
    else if (!auth.empty() && auth != "none")
      return refuse("Invalid value {} for configuration ssl.client.auth: use required, requested or none", auth);
    return settings;
  }

  const TlsLookUp& lookUp_;
  const TlsRole role_;
  const ErrorCode code_;
};

}  // namespace

Status refusePemAsPath(std::string_view key, std::string_view path, ErrorCode code) {
  // Without its first line, a key starts with M. Encoded once more, as in a Kubernetes secret, it starts with LS0t.
  const bool isBase64 = path.size() >= 64 && (path.starts_with('M') || path.starts_with("LS0t")) &&
                        path.substr(0, 64).find_first_of(".-_") == std::string_view::npos;
  if (!isBase64 && path.find("-----BEGIN ") == std::string_view::npos) return {};
  return fail(code, formatted("{} has PEM text in place of a path", key));
}

Result<TlsSettings> tlsSettings(const TlsLookUp& lookUp, TlsRole role, ErrorCode code) {
  return TlsSettingsReader(lookUp, role, code).read();
}

}  // namespace klamm::net
