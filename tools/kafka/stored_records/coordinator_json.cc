#include "kafka/stored_records/coordinator_json.h"

#include <fmt/format.h>
#include <klamm/exceptions.h>

#include "kafka/stored_records/message.h"
#include "protocol/stored_record.h"

namespace klamm::tools {
namespace {

using protocol::MessageKind;

struct Range {
  CoordinatorLog log;
  std::int16_t first;
  std::int16_t last;
};

/// Returns the record types that Kafka's formatter prints.
Range typesOf(CoordinatorRecords shown) {
  switch (shown) {
    case CoordinatorRecords::Offsets:
      return {CoordinatorLog::Groups, 0, 1};
    case CoordinatorRecords::GroupMetadata:
      return {CoordinatorLog::Groups, 2, 2};
    case CoordinatorRecords::ShareGroups:
      return {CoordinatorLog::Groups, 10, 15};
    case CoordinatorRecords::Transactions:
      return {CoordinatorLog::Transactions, 0, 0};
    case CoordinatorRecords::ShareGroupState:
      return {CoordinatorLog::ShareState, 0, 1};
  }
  return {CoordinatorLog::Groups, 0, -1};
}

template <class T>
T need(Result<T> result) {
  if (!result) throw KafkaException(Error(ErrorCode::SerializationFailed, result.error().context()));
  return std::move(*result);
}

/// Returns the JSON of a message that is prefixed with its type or version.
std::string fields(const protocol::MessageInfo& info, BytesView bytes, std::int16_t version) {
  StoredMessage message(info);
  if (const auto status = message.read(Buffer::unowned(bytes.subspan(sizeof(std::int16_t))), version); !status)
    throw KafkaException(Error(ErrorCode::SerializationFailed, status.error().context()));
  return message.json(version);
}

}  // namespace

void nameTransactionState(std::string& json) {
  constexpr std::string_view names[] = {"Empty",          "Ongoing",       "PrepareCommit", "PrepareAbort",
                                        "CompleteCommit", "CompleteAbort", "Dead",          "PrepareEpochFence"};
  constexpr std::string_view field = "\"transactionStatus\":";
  const std::size_t begin = json.find(field) + field.size();
  const std::string number = json.substr(begin, json.find(',', begin) - begin);
  const bool known = number.size() == 1 && number[0] >= '0' && number[0] <= '7';
  json.replace(begin, number.size(), fmt::format("\"{}\"", known ? names[number[0] - '0'] : std::string_view(number)));
}

std::string coordinatorJson(CoordinatorRecords shown, std::optional<BytesView> key, std::optional<BytesView> value) {
  if (!key) return {};
  const Range range = typesOf(shown);
  const std::int16_t type = need(protocol::storedPrefix(*key));
  if (type < range.first || type > range.last) return {};
  const auto* keyInfo = findRecord(range.log, MessageKind::CoordinatorKey, type);
  const auto* valueInfo = findRecord(range.log, MessageKind::CoordinatorValue, type);
  if (keyInfo == nullptr || valueInfo == nullptr) return {};
  std::string text =
      fmt::format(R"({{"key":{{"type":{},"data":{}}},"value":)", type, fields(*keyInfo, *key, /*version=*/0));
  if (!value) return text + "null}";
  const std::int16_t version = need(protocol::storedPrefix(*value));
  std::string data = fields(*valueInfo, *value, version);
  if (shown == CoordinatorRecords::Transactions) nameTransactionState(data);
  return text + fmt::format(R"({{"version":{},"data":{}}}}})", version, data);
}

}  // namespace klamm::tools
