#include "faults/error_response.h"

#include <algorithm>
#include <initializer_list>
#include <utility>

#include "protocol/api_key.h"

namespace klamm::broker::faults {
namespace {

using protocol::Field;

[[nodiscard]] bool isOneOf(const Field& field, std::initializer_list<std::string_view> names) {
  return std::find(names.begin(), names.end(), field.name) != names.end();
}

// Requests and responses use different field names for the same thing. An element of a plain list has no name.
[[nodiscard]] bool isName(const Field& field) {
  return isOneOf(field, {"", "name", "topic", "topicName", "groupId", "key", "resourceName", "transactionalId"});
}
[[nodiscard]] bool isPartition(const Field& field) {
  return isOneOf(field, {"", "index", "partition", "partitionIndex", "partitionId"});
}
[[nodiscard]] bool isErrorCode(const Field& field) { return isOneOf(field, {"errorCode", "partitionErrorCode"}); }
[[nodiscard]] bool isMinusOneOnError(const Field& field) {
  return isOneOf(field, {"baseOffset", "highWatermark", "lowWatermark", "committedOffset", "nodeId", "port"});
}

/// The identifying fields of a struct and of each entry in its first list.
struct EntryKeys {
  std::optional<std::string> name;
  Uuid topicId = {};
  std::int64_t partition = 0;
  std::int64_t resourceType = 0;
  std::int64_t producerId = -1;
  bool hasErrorCode = false;
  std::vector<EntryKeys> entries;
};

class EntryKeysReader final : public protocol::ConstVisitor {
 public:
  [[nodiscard]] static EntryKeys read(protocol::ConstStruct value, std::int16_t version) {
    EntryKeysReader reader(version);
    value.ops->read(value.object, reader);
    return std::move(reader.keys_);
  }

 private:
  explicit EntryKeysReader(std::int16_t version) : version_(version) {}

  void number(const Field& field, protocol::NumberKind, std::int64_t value) override {
    if (!field.versions.contains(version_)) return;
    if (isPartition(field)) keys_.partition = value;
    if (field.name == "resourceType") keys_.resourceType = value;
    if (field.name == "producerId") keys_.producerId = value;
    if (isErrorCode(field)) keys_.hasErrorCode = true;
  }
  void uuid(const Field& field, const Uuid& value) override {
    if (field.name == "topicId") keys_.topicId = value;
  }
  void text(const Field& field, const std::string* value) override {
    if (value != nullptr && isName(field)) keys_.name = *value;
  }
  void array(const Field& field, const protocol::ConstArray* list) override {
    if (!field.versions.contains(version_) || hasList_) return;
    hasList_ = true;
    if (list == nullptr) return;
    for (std::size_t i = 0; i < list->size; ++i) {
      EntryKeysReader entry(version_);
      list->element(static_cast<const std::byte*>(list->first) + i * list->stride, entry);
      keys_.entries.push_back(std::move(entry.keys_));
    }
  }
  void structure(const Field& field, const protocol::ConstStruct* value) override {
    if (field.name.empty()) value->ops->read(value->object, *this);
  }
  void float64(const Field&, double) override {}
  void bytes(const Field&, const Buffer*) override {}
  void records(const Field&, const BufferChain*) override {}

  std::int16_t version_;
  EntryKeys keys_;
  bool hasList_ = false;
};

/// Writes the struct of the response that corresponds to `requested`.
class ErrorWriter final : public protocol::Visitor {
 public:
  ErrorWriter(const EntryKeys& requested, std::int16_t version, ErrorCode error)
      : requested_(requested), version_(version), error_(error) {}

  /// Returns whether the error was stored in `value` or in a struct nested in it.
  bool write(protocol::MutableStruct value, bool prefersEntries) {
    takesError_ = !prefersEntries && EntryKeysReader::read({value.object, value.ops}, version_).hasErrorCode;
    isStored_ = takesError_;
    value.ops->write(value.object, *this);
    return isStored_;
  }

 private:
  [[nodiscard]] bool carries(const Field& field) const { return field.versions.contains(version_) && field.tag < 0; }

  std::int64_t number(const Field& field, protocol::NumberKind, std::int64_t current) override {
    if (!carries(field)) return current;
    if (isErrorCode(field) && takesError_) return static_cast<std::int64_t>(error_);
    if (field.name == "resourceType") return requested_.resourceType;
    if (field.name == "producerId" && !takesError_) return requested_.producerId;
    if (isPartition(field)) return requested_.partition;
    return isMinusOneOnError(field) ? -1 : current;
  }
  void uuid(const Field& field, Uuid& value) override {
    if (carries(field) && field.name == "topicId") value = requested_.topicId;
  }
  void text(const Field& field, std::string& value) override {
    if (carries(field) && isName(field)) value = requested_.name.value_or("");
  }
  void nullableText(const Field& field, std::optional<std::string>& value) override {
    if (!carries(field)) return;
    if (field.nullable.contains(version_)) value.reset();
    if (isName(field) && requested_.name) value = requested_.name;
  }
  Presence array(const Field& field, protocol::MutableArray list, bool) override {
    if (takesError_ || !carries(field) || field.name == "brokers") return Presence::Absent;
    list.assign(requested_.entries.size());
    for (std::size_t i = 0; i < requested_.entries.size(); ++i) {
      ErrorWriter entry(requested_.entries[i], version_, error_);
      list.visit(i, entry);
      isStored_ |= entry.isStored_;
    }
    return Presence::Present;
  }
  Presence structure(const Field& field, protocol::MutableStruct value, bool) override {
    if (!field.name.empty()) return Presence::Absent;
    write(value, /*prefersEntries=*/false);
    return Presence::Present;
  }
  void records(const Field&, std::optional<BufferChain>& value) override { value.emplace(); }
  void float64(const Field&, double&) override {}
  void bytes(const Field&, Buffer&) override {}
  void nullableBytes(const Field&, std::optional<Buffer>&) override {}

  const EntryKeys& requested_;
  std::int16_t version_;
  ErrorCode error_;
  bool takesError_ = false;
  bool isStored_ = false;
};

}  // namespace

bool concernsWholeRequest(ErrorCode error) noexcept {
  return error == ErrorCode::FetchSessionIdNotFound || error == ErrorCode::InvalidFetchSessionEpoch ||
         error == ErrorCode::FetchSessionTopicIdError || error == ErrorCode::RebootstrapRequired ||
         error == ErrorCode::ShareSessionNotFound || error == ErrorCode::InvalidShareSessionEpoch ||
         error == ErrorCode::ShareSessionLimitReached || error == ErrorCode::GroupAuthorizationFailed;
}

bool fillErrorResponse(protocol::ConstMessage request, protocol::MutableMessage response, std::int16_t version,
                       ErrorCode error) {
  EntryKeys requested = EntryKeysReader::read({request.object, request.info->ops}, version);
  const auto api = static_cast<protocol::ApiKey>(request.info->key);
  if (api == protocol::ApiKey::AlterReplicaLogDirs) {  // only the request groups its topics by directory
    for (const EntryKeys& directory : std::exchange(requested.entries, {}))
      requested.entries.insert(requested.entries.end(), directory.entries.begin(), directory.entries.end());
  }
  const bool prefersEntries =
      (api == protocol::ApiKey::Fetch || api == protocol::ApiKey::Metadata ||
       api == protocol::ApiKey::AddPartitionsToTxn || api == protocol::ApiKey::ShareAcknowledge) &&
      !requested.entries.empty() && !concernsWholeRequest(error);
  return ErrorWriter(requested, version, error).write({response.object, response.info->ops}, prefersEntries);
}

}  // namespace klamm::broker::faults
