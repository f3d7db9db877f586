#pragma once
// Reads the keys of client/config/serdes_keys.h. Errors have the code InvalidClientConfig and contain no secrets.
// Threading: value types.

#include <klamm/config.h>
#include <klamm/serializer.h>

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/backoff.h"
#include "base/result.h"
#include "http/client.h"
#include "serdes/wire_format.h"

namespace klamm::serdes {

struct RegistrySettings {
  std::vector<HttpRequest> servers = {};  ///< each with its base URL, headers, timeouts and TLS settings
  std::optional<HttpRequest> tokenRequest = {};
  std::string clientSecret = {};
  std::vector<std::string> secrets = {};  ///< a server's message is dropped if it repeats one
  Duration tokenExpiryBuffer = {};
  Duration callTimeout = {};
  std::int64_t maxRetries = 0;
  ExponentialBackoff backoff = {};
  std::size_t cacheSize = 0;
  std::size_t missCacheSize = 0;
  Duration missTtl = {};

  [[nodiscard]] static Result<RegistrySettings> from(const Config& config);
};

/// Returns true for a key of which Klamm supports only Confluent's default value. Fails if it has another value.
[[nodiscard]] Result<bool> checkFixedKey(std::string_view name, std::string_view value);

/// Returns TOPIC-key or TOPIC-value.
[[nodiscard]] std::string topicSubject(std::string_view topic, SerializationRole role);

enum class SubjectStrategy : std::uint8_t { TopicName, RecordName, TopicRecordName };

/// How a writer of keys, or one of values, chooses its schema.
struct WriterSettings {
  enum class Choice : std::uint8_t { Register, LookUp, Latest, Id };

  SerializationRole role = SerializationRole::Value;
  SubjectStrategy strategy = SubjectStrategy::TopicName;
  WireForm form = WireForm::Prefix;
  Choice choice = Choice::Register;
  std::int32_t id = -1;  ///< for Choice::Id
  bool normalize = false;
  bool strict = true;                      ///< latest.compatibility.strict or id.compatibility.strict
  std::optional<Duration> latestTtl = {};  ///< only for Choice::Latest
  bool validateJson = false;

  [[nodiscard]] static Result<WriterSettings> from(const Config& config, SerializationRole role);
  /// Fails if the strategy needs `recordName` and that is empty.
  [[nodiscard]] Result<std::string> subject(std::string_view topic, std::string_view recordName) const;
  [[nodiscard]] bool usesOwnSchema() const noexcept { return choice == Choice::Register || choice == Choice::LookUp; }
};

}  // namespace klamm::serdes
