#include "kafka/stored_records/coordinator_json.h"

#include <klamm/exceptions.h>

#include <algorithm>
#include <iterator>

#include "base/text.h"
#include "json/json_text.h"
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

void editJson(std::string& json, const std::function<void(JsonTree&)>& edit) {
  JsonTree tree = need(JsonTree::parse(json));
  edit(tree);
  json.clear();
  tree.print(json);
}

JsonTree& fieldOf(JsonTree& object, std::string_view name) {
  const auto found = std::ranges::find(object.items, name, &JsonTree::key);
  return object.items.at(static_cast<std::size_t>(found - object.items.begin()));
}

void nameTransactionState(std::string& json) {
  constexpr std::string_view names[] = {"Empty",          "Ongoing",       "PrepareCommit", "PrepareAbort",
                                        "CompleteCommit", "CompleteAbort", "Dead",          "PrepareEpochFence"};
  editJson(json, [&](JsonTree& value) {
    JsonTree& state = fieldOf(value, "transactionStatus");
    const auto number = parseDecimal<std::size_t>(state.text);
    if (number && *number < std::size(names)) state.text = names[*number];
    state.type = JsonTree::Type::String;
  });
}

std::string coordinatorJson(CoordinatorRecords shown, std::optional<BytesView> key, std::optional<BytesView> value) {
  if (!key) return {};
  const Range range = typesOf(shown);
  const std::int16_t type = need(protocol::storedPrefix(*key));
  if (type < range.first || type > range.last) return {};
  const auto* keyInfo = findRecord(range.log, MessageKind::CoordinatorKey, type);
  const auto* valueInfo = findRecord(range.log, MessageKind::CoordinatorValue, type);
  if (keyInfo == nullptr || valueInfo == nullptr) return {};
  const JsonText keyJson =
      JsonText::object({{"type", type}, {"data", JsonText::verbatim(fields(*keyInfo, *key, /*version=*/0))}});
  JsonText valueJson;
  if (value) {
    const std::int16_t version = need(protocol::storedPrefix(*value));
    std::string data = fields(*valueInfo, *value, version);
    if (shown == CoordinatorRecords::Transactions) nameTransactionState(data);
    valueJson = JsonText::object({{"version", version}, {"data", JsonText::verbatim(std::move(data))}});
  }
  return JsonText::object({{"key", keyJson}, {"value", valueJson}}).text();
}

}  // namespace klamm::tools
