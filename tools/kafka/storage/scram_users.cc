#include "kafka/storage/scram_users.h"

#include <algorithm>

#include "base/encoding.h"
#include "base/format.h"
#include "base/text.h"
#include "common/client_config.h"
#include "common/tools.h"
#include "raft/scram_record.h"

namespace klamm::tools {
namespace {

constexpr std::int16_t kFirstLevelWithScram = 11;  // 3.5-IV2
constexpr std::string_view kScramKeys[] = {"name", "password", "saltedpassword", "salt", "iterations"};

/// Parses "[key=value,...]". A value may be in double quotes, but cannot contain a comma.
PropertyMap parseScramFields(std::string_view text) {
  if (!text.starts_with('[')) throw ToolError("Expected configuration string to start with [");
  if (!text.ends_with(']')) throw ToolError("Expected configuration string to end with ]");
  text = text.substr(1, text.size() - 2);
  PropertyMap fields;
  while (!text.empty()) {
    const std::string_view field = text.substr(0, text.find(','));
    text.remove_prefix(std::min(field.size() + 1, text.size()));
    const std::size_t equals = field.find('=');
    if (equals == std::string_view::npos)
      throw ToolError("No equals sign found in SCRAM component. A value cannot contain a comma.");
    const std::string_view key = field.substr(0, equals);
    if (std::find(std::begin(kScramKeys), std::end(kScramKeys), key) == std::end(kScramKeys))
      throw ToolError(formatted("Unknown SCRAM configurations. Use {}, without spaces.", joinedWith(kScramKeys, ", ")));
    std::string_view value = field.substr(equals + 1);
    if (value.size() >= 2 && value.starts_with('"') && value.ends_with('"')) value = value.substr(1, value.size() - 2);
    fields[std::string(key)] = value;
  }
  return fields;
}

std::string base64Field(const PropertyMap& fields, const std::string& key) {
  const auto bytes = fromBase64(fields.at(key));
  if (!bytes) throw ToolError("Failed to decode given " + key + ": it must be in base64");
  return *bytes;
}

std::int32_t iterationsIn(const PropertyMap& fields) {
  if (!fields.contains("iterations")) return security::kMinScramIterations;
  const auto iterations = parseDecimal<std::int32_t>(fields.at("iterations"));
  if (!iterations) throw ToolError("Failed to parse iterations count");
  if (*iterations < security::kMinScramIterations)
    throw ToolError(formatted("The 'iterations' value must be >= {} for add-scram", security::kMinScramIterations));
  if (*iterations > security::kMaxScramIterations)
    throw ToolError(formatted("The 'iterations' value must be <= {} for add-scram", security::kMaxScramIterations));
  return *iterations;
}

protocol::UserScramCredentialRecord parseScramUser(std::string_view text) {
  const std::size_t equals = text.find('=');
  if (equals == std::string_view::npos) throw ToolError("Failed to find equals sign in SCRAM argument");
  const auto hash = security::scramHashOf(text.substr(0, equals));
  if (!hash) throw ToolError("The add-scram mechanism is not supported. Use SCRAM-SHA-256 or SCRAM-SHA-512.");
  const PropertyMap fields = parseScramFields(text.substr(equals + 1));
  const bool hasPassword = fields.contains("password");
  if (!fields.contains("name")) throw ToolError("You must supply 'name' to add-scram");
  if (!hasPassword && !fields.contains("saltedpassword"))
    throw ToolError("You must supply one of 'password' or 'saltedpassword' to add-scram");
  if (!hasPassword && !fields.contains("salt"))
    throw ToolError("You must supply 'salt' with 'saltedpassword' to add-scram");
  const std::string secret = hasPassword ? fields.at("password") : base64Field(fields, "saltedpassword");
  if (secret.empty()) throw ToolError("The password for add-scram must not be empty");
  const std::string salt = fields.contains("salt") ? base64Field(fields, "salt") : security::randomNonce();
  const std::int32_t iterations = iterationsIn(fields);
  const std::string salted = hasPassword ? security::saltedPassword(*hash, secret, salt, iterations) : secret;
  return broker::raft::scramRecord(fields.at("name"), *hash, security::credentialOf(*hash, salted, salt, iterations));
}

}  // namespace

std::vector<protocol::UserScramCredentialRecord> planUsers(const Arguments& arguments, std::int16_t metadataLevel) {
  if (arguments.has("add-scram") && metadataLevel < kFirstLevelWithScram)
    throw ToolError("SCRAM is only supported in metadata.version 3.5-IV2 or later.");
  std::vector<protocol::UserScramCredentialRecord> users;
  for (const std::string& text : arguments.all("add-scram")) users.push_back(parseScramUser(trimmed(text)));
  return users;
}

}  // namespace klamm::tools
