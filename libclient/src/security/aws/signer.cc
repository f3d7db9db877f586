#include "security/aws/signer.h"

#include "base/encoding.h"
#include "base/format.h"
#include "base/time_text.h"
#include "base/url.h"
#include "security/crypto.h"

namespace klamm::security {
namespace {

std::string hexOf(const std::string& bytes) { return toHex(asBytes(bytes)); }
std::string hexDigest(std::string_view text) { return hexOf(digest(Hash::Sha256, text)); }

/// Signs for one service, region and time.
class Signer {
 public:
  Signer(const AwsCredentials& credentials, std::string_view service, std::string_view region, std::int64_t now) {
    time_ = dateTimeText(now, 3).value_or("").substr(0, 19) + 'Z';
    std::erase_if(time_, [](char c) { return c == '-' || c == ':'; });  // 20260131T120000Z
    const std::string day = time_.substr(0, 8);
    scope_ = formatted("{}/{}/{}/aws4_request", day, region, service);
    credential_ = credentials.accessKeyId + '/' + scope_;
    key_ = "AWS4" + credentials.secretAccessKey;
    for (const std::string_view part : {std::string_view(day), region, service, std::string_view("aws4_request")})
      key_ = hmac(Hash::Sha256, key_, part);
  }

  [[nodiscard]] const std::string& time() const noexcept { return time_; }
  [[nodiscard]] const std::string& credential() const noexcept { return credential_; }
  [[nodiscard]] std::string sign(std::string_view canonicalRequest) const {
    return hexOf(hmac(Hash::Sha256, key_,
                      formatted("AWS4-HMAC-SHA256\n{}\n{}\n{}", time_, scope_, hexDigest(canonicalRequest))));
  }

 private:
  std::string time_;
  std::string scope_;
  std::string credential_;
  std::string key_;
};

}  // namespace

std::string mskToken(const AwsCredentials& credentials, std::string_view region, std::int64_t now) {
  const Signer signer(credentials, "kafka-cluster", region, now);
  const std::string host = formatted("kafka.{}.amazonaws.com", region);
  const std::string query = formatted(
      "Action=kafka-cluster%3AConnect&X-Amz-Algorithm=AWS4-HMAC-SHA256&X-Amz-Credential={}&X-Amz-Date={}"
      "&X-Amz-Expires=900",
      urlEncoded(signer.credential()), signer.time());
  const std::string session =
      credentials.sessionToken.empty() ? "" : "&X-Amz-Security-Token=" + urlEncoded(credentials.sessionToken);
  // The signature covers the sorted parameters. The URL has them in the order of AWS's signer.
  const std::string signature = signer.sign(
      formatted("GET\n/\n{}{}&X-Amz-SignedHeaders=host\nhost:{}\n\nhost\n{}", query, session, host, hexDigest("")));
  return toBase64Url(formatted("https://{}/?{}&X-Amz-SignedHeaders=host{}&X-Amz-Signature={}&User-Agent=klamm", host,
                               query, session, signature));
}

void signStsRequest(HttpRequest& request, const AwsCredentials& credentials, std::string_view region,
                    std::int64_t now) {
  const Signer signer(credentials, "sts", region, now);
  const Url url = Url::parse(request.url);
  const std::string path = url.path.empty() ? "/" : url.path;
  std::string names;
  std::string lines;
  const auto add = [&](std::string_view name, std::string_view value) {
    names.append(names.empty() ? "" : ";").append(name);
    lines += formatted("{}:{}\n", name, value);
    request.headers.push_back(formatted("{}: {}", name, value));
  };
  add("host", url.address());
  add("x-amz-date", signer.time());
  if (!credentials.sessionToken.empty()) add("x-amz-security-token", credentials.sessionToken);
  const std::string signature =
      signer.sign(formatted("{}\n{}\n\n{}\n{}\n{}", request.method, path, lines, names, hexDigest(request.body)));
  request.headers.push_back(formatted("Authorization: AWS4-HMAC-SHA256 Credential={}, SignedHeaders={}, Signature={}",
                                      signer.credential(), names, signature));
}

}  // namespace klamm::security
