#include "kafka/dump_log/decoders.h"

#include <algorithm>

#include "base/format.h"
#include "base/utf8.h"
#include "json/json_text.h"
#include "kafka/stored_records/coordinator_json.h"
#include "kafka/stored_records/message.h"
#include "protocol/records/consumer_protocol_assignment.h"
#include "protocol/records/consumer_protocol_subscription.h"
#include "protocol/records/group_metadata_value.h"
#include "protocol/records/k_raft_version_record.h"
#include "protocol/records/leader_change_message.h"
#include "protocol/records/snapshot_footer_record.h"
#include "protocol/records/snapshot_header_record.h"
#include "protocol/records/voters_record.h"
#include "protocol/stored_record.h"
#include "record/control_record.h"

namespace klamm::tools::dump {
namespace {

using protocol::MessageInfo;
using protocol::MessageKind;
using record::ControlRecordType;

/// Returns the topic whose records a decoder reads.
CoordinatorLog decodedLog(Decoder decoder) {
  if (decoder == Decoder::TransactionLog) return CoordinatorLog::Transactions;
  return decoder == Decoder::ShareGroupState ? CoordinatorLog::ShareState : CoordinatorLog::Groups;
}

const MessageInfo* findMetadata(std::int16_t type) {
  for (const MessageInfo* info : protocol::allMessages())
    if (info->kind == MessageKind::Metadata && info->key == type) return info;
  return nullptr;
}

/// Converts a name to the style of Kafka's enum constants: TopicRecord -> TOPIC_RECORD.
std::string constantCase(std::string_view name) {
  std::string text;
  for (std::size_t i = 0; i < name.size(); ++i) {
    const bool upper = name[i] >= 'A' && name[i] <= 'Z';
    if (upper && i > 0) text += '_';
    text += upper ? name[i] : static_cast<char>(name[i] - 'a' + 'A');
  }
  return text;
}

/// Replaces the Base64 text in `field` with the message in `bytes`. Keeps the text if they hold no such message.
template <class M>
void expand(JsonTree& field, const Buffer& bytes) {
  const auto version = protocol::storedPrefix(bytes);
  const auto message = protocol::decodeVersioned<M>(bytes, protocol::NewerVersions::ReadAsNewest);
  if (!version || !message) return;

  JsonTree expanded = JsonTree::parse(protocol::toJson(*message, std::min(*version, M::kVersions.last))).value();
  expanded.key = std::move(field.key);
  field = std::move(expanded);
}

/// For consumer groups, decodes the subscription and assignment messages nested in each member.
void expandMembers(std::string& json, const Buffer& body, std::int16_t version) {
  const auto group = protocol::decode<protocol::GroupMetadataValue>(body, version);
  if (!group || group->protocolType != "consumer") return;

  editJson(json, [&](JsonTree& value) {
    std::vector<JsonTree>& members = fieldOf(value, "members").items;
    for (std::size_t i = 0; i < members.size(); ++i) {
      const auto& member = group->members[i];
      expand<protocol::ConsumerProtocolSubscription>(fieldOf(members[i], "subscription"), member.subscription);
      expand<protocol::ConsumerProtocolAssignment>(fieldOf(members[i], "assignment"), member.assignment);
    }
  });
}

RecordContents unreadable(const record::RecordView& record, std::string_view reason) {
  return {formatted("Error at offset {}, skipping. {}", record.offset, reason), {}};
}

RecordContents coordinatorRecord(Decoder decoder, const record::RecordView& record) {
  if (!record.key)
    return unreadable(record, "Failed to decode message using offset topic decoder (message had a missing key)");
  const Buffer key = Buffer::unowned(*record.key);
  const auto type = protocol::storedPrefix(key);
  if (!type) return unreadable(record, type.error().context());
  const MessageInfo* keyInfo = findRecord(decodedLog(decoder), MessageKind::CoordinatorKey, *type);
  if (keyInfo == nullptr)
    return {formatted("Unknown record type {} at offset {}, skipping.", *type, record.offset), {}};
  StoredMessage keyMessage(*keyInfo);
  if (auto status = keyMessage.read(key.slice(2), /*version=*/0); !status)
    return unreadable(record, status.error().context());
  RecordContents contents;
  contents.key =
      JsonText::object({{"type", std::to_string(*type)}, {"data", JsonText::verbatim(keyMessage.json(/*version=*/0))}})
          .text();
  if (!record.value) {
    contents.payload = "<DELETE>";
    return contents;
  }
  const Buffer value = Buffer::unowned(*record.value);
  const auto version = protocol::storedPrefix(value);
  const MessageInfo* valueInfo = findRecord(decodedLog(decoder), MessageKind::CoordinatorValue, *type);
  if (!version || valueInfo == nullptr) return unreadable(record, "the value has no version");
  StoredMessage valueMessage(*valueInfo);
  if (auto status = valueMessage.read(value.slice(2), *version); !status)
    return unreadable(record, status.error().context());
  std::string json = valueMessage.json(*version);
  if (valueInfo == &protocol::GroupMetadataValue::kInfo) expandMembers(json, value.slice(2), *version);
  if (decoder == Decoder::TransactionLog) nameTransactionState(json);
  contents.payload =
      JsonText::object({{"version", std::to_string(*version)}, {"data", JsonText::verbatim(std::move(json))}}).text();
  return contents;
}

RecordContents metadataRecord(const record::RecordView& record) {
  if (record.value && !record.value->empty() && record.value->front() != std::byte{protocol::kMetadataFrameVersion}) {
    return {{},
            formatted("Error at {}, skipping. Could not deserialize metadata record due to unknown frame version "
                      "{}(only frame version {} is "
                      "supported)",
                      record.offset, static_cast<int>(record.value->front()), protocol::kMetadataFrameVersion)};
  }
  const auto frame =
      record.value ? protocol::parseMetadataFrame(Buffer::unowned(*record.value))
                   : Result<protocol::MetadataFrame>(fail(ErrorCode::MalformedResponse, "the record has no value"));
  if (!frame) return {{}, formatted("Error at {}, skipping. {}", record.offset, frame.error().context())};
  const MessageInfo* info = findMetadata(frame->type);
  if (info == nullptr)
    return {{}, formatted("Error at {}, skipping. Unknown metadata id {}", record.offset, frame->type)};
  StoredMessage message(*info);
  if (auto status = message.read(frame->body, frame->version); !status)
    return {{}, formatted("Error at {}, skipping. {}", record.offset, status.error().context())};
  return {{},
          JsonText::object({{"type", constantCase(info->name)},
                            {"version", frame->version},
                            {"data", JsonText::verbatim(message.json(frame->version))}})
              .text()};
}

/// The message in a control record starts with its version.
template <class M>
std::string controlJson(const record::RecordView& record) {
  const Buffer value = Buffer::unowned(record.value.value_or(BytesView()));
  const auto version = protocol::storedPrefix(value);
  if (!version) return "unreadable";
  const std::int16_t readAs = std::min(*version, M::kVersions.last);
  const auto message = protocol::decode<M>(value, readAs);
  return message ? protocol::toJson(*message, readAs) : "unreadable";
}

}  // namespace

RecordContents decodeContents(Decoder decoder, const record::RecordView& record) {
  if (decoder == Decoder::ClusterMetadata) return metadataRecord(record);
  if (decoder != Decoder::Text) return coordinatorRecord(decoder, record);
  RecordContents contents;
  if (record.key) contents.key = javaText(*record.key);
  if (record.value) contents.payload = javaText(*record.value);
  return contents;
}

std::string describeControlRecord(const record::RecordView& record) {
  const auto key = record.key ? record::ControlRecordKey::parse(*record.key) : std::nullopt;
  if (!key) return " controlType: UNKNOWN(-1)";
  switch (key->type) {
    case ControlRecordType::Abort:
    case ControlRecordType::Commit: {
      const auto marker = record.value ? record::EndTransactionMarker::parse(*record.value) : std::nullopt;
      return formatted(" endTxnMarker: {} coordinatorEpoch: {}", record::controlRecordName(key->type),
                       marker ? marker->coordinatorEpoch : -1);
    }
    case ControlRecordType::LeaderChange:
      return " LeaderChange: " + controlJson<protocol::LeaderChangeMessage>(record);
    case ControlRecordType::SnapshotHeader:
      return " SnapshotHeader " + controlJson<protocol::SnapshotHeaderRecord>(record);
    case ControlRecordType::SnapshotFooter:
      return " SnapshotFooter " + controlJson<protocol::SnapshotFooterRecord>(record);
    case ControlRecordType::KRaftVersion:
      return " KRaftVersion " + controlJson<protocol::KRaftVersionRecord>(record);
    case ControlRecordType::KRaftVoters:
      return " KRaftVoters " + controlJson<protocol::VotersRecord>(record);
  }
  return formatted(" controlType: {}({})", record::controlRecordName(key->type), static_cast<int>(key->type));
}

std::string javaText(BytesView bytes) { return readUtf8(asText(bytes)); }

}  // namespace klamm::tools::dump
