#include "serdes/wire_format.h"

#include <algorithm>

#include "base/bytes.h"
#include "base/encoding.h"
#include "base/format.h"

namespace klamm::serdes {
namespace {

constexpr std::byte kIdMagic{0};
constexpr std::byte kGuidMagic{1};
constexpr std::size_t kGuidSize = 17;

bool startsWithId(BytesView bytes) {
  return bytes.size() >= kIdSize && bytes[0] == kIdMagic && bytes[1] < std::byte{0x80};
}

}  // namespace

std::string SchemaId::text() const { return guid ? "GUID " + uuidText(*guid) : formatted("id {}", number); }

SchemaId Frame::id() const noexcept {
  if (idBytes.size() == kIdSize) return {loadBigEndian<std::int32_t>(idBytes.data() + 1)};
  Guid guid{};
  std::copy_n(idBytes.data() + 1, guid.size(), guid.data());
  return {0, guid};
}

Status Frame::takeMessagePath(std::vector<std::int32_t>* path) {
  constexpr std::int32_t kMaxNesting = 100;
  const auto invalid = [] { return fail(ErrorCode::SerializationFailed, "the Protobuf message indexes are invalid"); };
  ByteReader reader(restOfHeader.value_or(payload));
  const auto next = [&] { return static_cast<std::int32_t>(unzigzag(reader.readVarint32().value_or(zigzag(-1)))); };
  const std::int32_t count = next();
  if (count < 0 || count > kMaxNesting) return invalid();
  if (path != nullptr) path->assign(count == 0 ? 1U : 0U, 0);
  for (std::int32_t i = 0; i < count; ++i) {
    const std::int32_t index = next();
    if (index < 0) return invalid();
    if (path != nullptr) path->push_back(index);
  }
  if (!restOfHeader) payload = payload.subspan(reader.position());
  return {};
}

Result<Frame> readFrame(std::optional<BytesView> header, BytesView data) {
  if (!header) {
    if (startsWithId(data)) return Frame{data.first(kIdSize), data.subspan(kIdSize)};
    return fail(ErrorCode::SerializationFailed,
                "the data does not start with a zero byte and a schema id, and the record has no schema header");
  }
  const bool hasGuid = header->size() >= kGuidSize && header->front() == kGuidMagic;
  if (!hasGuid && !startsWithId(*header))
    return fail(ErrorCode::SerializationFailed, "the record's schema header holds neither a GUID nor an id");
  const std::size_t size = hasGuid ? kGuidSize : kIdSize;
  return Frame{header->first(size), data, header->subspan(size)};
}

Result<Frame> readFrame(const DeserializationContext& context, BytesView data) {
  if (context.headers.empty()) return readFrame(std::nullopt, data);
  return readFrame(context.headers.last(schemaHeaderName(context.role)).value_or(Header()).value, data);
}

Result<SchemaTag> SchemaTag::of(const RegisteredSchema& schema, WireForm form,
                                std::span<const std::int32_t> messagePath) {
  SchemaTag tag{form, {}};
  tag.bytes.reserve(kGuidSize);  // otherwise GCC 16 wrongly warns that the id exceeds the vector
  tag.bytes.push_back(form == WireForm::Prefix ? kIdMagic : kGuidMagic);
  ByteWriter writer(tag.bytes);
  if (form == WireForm::Prefix) {
    writer.write(schema.id);
  } else if (const auto guid = uuidBytes(schema.guid)) {
    for (const std::byte byte : *guid) tag.bytes.push_back(byte);
  } else {
    return fail(
        ErrorCode::RegistryAccessFailed,
        "the schema registry has no GUIDs; set key.schema.id.serializer and value.schema.id.serializer to prefix");
  }
  if (messagePath.empty()) return tag;
  if (messagePath.size() == 1 && messagePath[0] == 0) messagePath = {};
  writer.writeVarint(zigzag(static_cast<std::int64_t>(messagePath.size())));
  for (const std::int32_t index : messagePath) writer.writeVarint(zigzag(index));
  return tag;
}

void SchemaTag::write(SerializationRole role, HeaderList& headers, Bytes& out) const {
  if (!headers.empty()) headers.remove(schemaHeaderName(role));
  if (form == WireForm::Header)
    headers.add(schemaHeaderName(role), BytesView(bytes));
  else
    out.insert(out.end(), bytes.begin(), bytes.end());
}

}  // namespace klamm::serdes
