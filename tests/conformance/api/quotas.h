#pragma once
// Fixture for the quota tests. They share a broker with other tests, so each uses its own names and sets no default.

#include <algorithm>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "base/format.h"
#include "conformance/api/topics.h"
#include "protocol/48_describe_client_quotas.h"
#include "protocol/49_alter_client_quotas.h"

namespace klamm::conformance {

class Quotas : public Topics {
 protected:
  using Entry = protocol::AlterClientQuotasRequest::EntryData;
  using Entity = std::vector<protocol::AlterClientQuotasRequest::EntityData>;
  using Ops = std::vector<protocol::AlterClientQuotasRequest::OpData>;
  using Filter = std::vector<protocol::DescribeClientQuotasRequest::ComponentData>;
  using Lines = std::vector<std::string>;
  enum MatchType : std::int8_t { Exact, Default, Specified };

  ~Quotas() override {
    for (Entry& entry : stored_)
      for (auto& op : entry.ops) op.remove = true;
    for (const Entry& entry : stored_)
      (void)client_.call(protocol::AlterClientQuotasRequest{.entries = {entry}}, /*version=*/1);
  }

  /// Returns the error message, or an empty string.
  std::string alter(const Entity& entity, const Ops& ops, bool validateOnly = false, std::int16_t version = 1) {
    const protocol::AlterClientQuotasRequest request{{{entity, ops}}, validateOnly};
    const auto result = client_.call(request, version).entries.at(0);
    EXPECT_EQ(result.errorCode, result.errorMessage ? ErrorCode::InvalidRequest : ErrorCode::None);
    if (!result.errorMessage) stored_.push_back({entity, ops});
    return result.errorMessage.value_or("");
  }

  /// Returns sorted lines such as "client-id=NAME user=<default> producer_byte_rate=5". NAME stands for name_.
  Lines describe(const Filter& filter, bool strict = false, std::int16_t version = 1) {
    const auto response = client_.call(protocol::DescribeClientQuotasRequest{filter, strict}, version);
    EXPECT_EQ(response.errorCode, ErrorCode::None);
    Lines lines;
    for (const auto& entry : response.entries.value()) {
      std::map<std::string, std::string> parts;
      for (const auto& part : entry.entity)
        parts[part.entityType] = part.entityName == name_ ? "NAME" : part.entityName.value_or("<default>");
      std::string entity;
      for (const auto& [type, name] : parts) entity += type + "=" + name + " ";
      for (const auto& value : entry.values) lines.push_back(entity + formatted("{}={}", value.key, value.value));
    }
    std::sort(lines.begin(), lines.end());
    return lines;
  }

  const std::string name_ = uniqueName("quota");
  std::vector<Entry> stored_;
};

}  // namespace klamm::conformance
