#include "kafka/console/record_formatter.h"

#include <utility>

#include "base/float_text.h"
#include "base/format.h"
#include "base/text.h"
#include "base/utf8.h"
#include "common/console_properties.h"
#include "common/java_text.h"

namespace klamm::tools {
namespace {

using FieldFormat = RecordFormatter::FieldFormat;

struct DeserializerRow {
  std::string_view javaClass;
  FieldFormat format;
};
constexpr DeserializerRow kDeserializers[] = {
    {"ByteArrayDeserializer", FieldFormat::Bytes},  {"BytesDeserializer", FieldFormat::Escaped},
    {"ByteBufferDeserializer", FieldFormat::Bytes}, {"StringDeserializer", FieldFormat::Text},
    {"ShortDeserializer", FieldFormat::Short},      {"IntegerDeserializer", FieldFormat::Int},
    {"LongDeserializer", FieldFormat::Long},        {"FloatDeserializer", FieldFormat::Float},
    {"DoubleDeserializer", FieldFormat::Double},    {"BooleanDeserializer", FieldFormat::Boolean},
    {"UUIDDeserializer", FieldFormat::Uuid},        {"VoidDeserializer", FieldFormat::Nothing},
};

FieldFormat fieldFormatOf(ConsoleProperties& properties, std::string_view key) {
  const std::string className(trimmed(properties.text(key).value_or("")));
  if (className.empty()) return FieldFormat::Bytes;
  for (const DeserializerRow& row : kDeserializers)
    if (row.javaClass == className.substr(className.rfind('.') + 1)) return row.format;
  throw UsageError(
      formatted("{}: {} is not a built-in deserializer, and Java classes cannot be loaded", key, className));
}

[[noreturn]] void throwUnprintable(std::string reason) {
  throw KafkaException(Error(ErrorCode::SerializationFailed, std::move(reason)));
}

std::string deserializedUuid(BytesView bytes) {
  const auto uuid = javaUuid(asText(bytes));
  if (!uuid) throwUnprintable("a field is not a UUID");
  return *uuid;
}

template <class T>
std::string numberText(BytesView bytes) {
  const auto value = detail::builtInValue<T>(bytes);
  if (bytes.size() != sizeof(T))
    throwUnprintable(formatted("a field has {} bytes instead of {}", bytes.size(), sizeof(T)));
  if (!value) throwUnprintable("a boolean field is neither 0 nor 1");
  if constexpr (std::floating_point<T>)
    return floatText(*value);
  else
    return formatted("{}", *value);
}

}  // namespace

RecordFormatter::RecordFormatter(const PropertyMap& properties, schemas::Decoder* decoder, bool requiresSchema)
    : decoder_(decoder), requiresSchema_(requiresSchema) {
  ConsoleProperties given(properties);
  timestamp_ = given.flag("print.timestamp");
  partition_ = given.flag("print.partition");
  offset_ = given.flag("print.offset");
  delivery_ = given.flag("print.delivery");
  epoch_ = given.flag("print.epoch");
  headers_ = given.flag("print.headers");
  key_ = given.flag("print.key");
  value_ = given.flag("print.value", /*byDefault=*/true);
  keySeparator_ = given.text("key.separator").value_or("\t");
  lineSeparator_ = given.text("line.separator").value_or("\n");
  headersSeparator_ = given.text("headers.separator").value_or(",");
  nullLiteral_ = given.text("null.literal").value_or("null");
  keyFormat_ = fieldFormatOf(given, "key.deserializer");
  valueFormat_ = fieldFormatOf(given, "value.deserializer");
  headerFormat_ = fieldFormatOf(given, "headers.deserializer");
  if (decoder != nullptr) {
    decodesKey_ = key_ && !properties.contains("key.deserializer");
    decodesValue_ = value_ && !properties.contains("value.deserializer");
    schemaIds_ = given.flag("print.schema.ids");
    schemaIdSeparator_ = given.text("schema.id.separator").value_or("\t");
  }
  given.warnAboutUnknown("formatter");
}

std::string RecordFormatter::decode(const Record& record, SerializationRole role) const {
  const auto raw = schemas::RawField::of(record, role);
  schemas::DecodedField field = decoder_->decode(raw);
  if (raw.data && !field.json && (requiresSchema_ || !field.problem.empty())) {
    // If we cannot parse the schema, the record may be good, and must not be skipped.
    throwError(
        {field.schema && !field.schema->parsed ? ErrorCode::RegistryAccessFailed : ErrorCode::SerializationFailed,
         formatted("cannot decode the {0} of {1}-{2} at offset {3}: {4}; if {0}s have no schema, set the formatter "
                   "property {0}.deserializer, for example to LongDeserializer",
                   role == SerializationRole::Key ? "key" : "value", record.topic, record.partition, record.offset,
                   field.problem.empty() ? "it has no schema id" : field.problem)});
  }
  if (!field.warning.empty() && !std::exchange(hasWarned_, true))
    say(formatted("Warning: the record of {}-{} at offset {} is ambiguous: {}", record.topic, record.partition,
                  record.offset, field.warning));
  std::string text;
  if (field.json)
    text = *std::move(field.json);
  else if (raw.data)
    text = asText(*raw.data);
  else
    text = nullLiteral_;
  if (schemaIds_) text.append(schemaIdSeparator_).append(field.schema ? field.schema->id : nullLiteral_);
  return text;
}

/// Decodes first, so that a failure leaves no partial line.
void RecordFormatter::print(const Record& record, Output& out) const {
  if (decoder_ == nullptr) {
    printFields(record, out);
    return;
  }
  const std::string key = decodesKey_ ? decode(record, SerializationRole::Key) : "";
  const std::string value = decodesValue_ ? decode(record, SerializationRole::Value) : "";
  Record shown = record;
  if (decodesKey_) shown.key = asBytes(key);
  if (decodesValue_) shown.value = asBytes(value);
  printFields(shown, out);
}

void RecordFormatter::printFields(const Record& record, Output& out) const {
  if (value_ && !(timestamp_ || partition_ || offset_ || delivery_ || epoch_ || headers_ || key_)) {
    printField(valueFormat_, record.value, out);
    out.write(lineSeparator_);
    return;
  }
  bool any = false;
  const auto beginField = [&] {
    if (std::exchange(any, true)) out.write(keySeparator_);
  };
  if (timestamp_) {
    beginField();
    if (record.timestampType == TimestampType::NoTimestampType)
      out.write("NO_TIMESTAMP");
    else
      out.write(formatted("{}:{}", record.timestampType == TimestampType::CreateTime ? "CreateTime" : "LogAppendTime",
                          record.timestamp));
  }
  if (partition_) {
    beginField();
    out.write(formatted("Partition:{}", record.partition));
  }
  if (offset_) {
    beginField();
    out.write(formatted("Offset:{}", record.offset));
  }
  if (delivery_) {
    beginField();
    out.write(record.deliveryCount ? formatted("Delivery:{}", *record.deliveryCount) : "Delivery:NOT_PRESENT");
  }
  // Kafka's console consumers do not pass the epoch to their formatter.
  if (epoch_) {
    beginField();
    out.write("Epoch:NOT_PRESENT");
  }
  if (headers_) {
    beginField();
    printHeaders(record.headers, out);
  }
  if (key_) {
    beginField();
    printField(keyFormat_, record.key, out);
  }
  if (value_) {
    beginField();
    printField(valueFormat_, record.value, out);
  }
  if (any) out.write(lineSeparator_);
}

void RecordFormatter::printHeaders(const HeadersView& headers, Output& out) const {
  if (headers.empty()) {
    out.write("NO_HEADERS");
    return;
  }
  bool first = true;
  for (const Header& header : headers) {
    if (!std::exchange(first, false)) out.write(headersSeparator_);
    out.write(header.key);
    out.write(":");
    printField(headerFormat_, header.value, out);
  }
}

void RecordFormatter::printField(FieldFormat format, std::optional<BytesView> bytes, Output& out) const {
  if (!bytes) {
    out.write(nullLiteral_);
    return;
  }
  switch (format) {
    case FieldFormat::Bytes:
      out.write(asText(*bytes));
      return;
    case FieldFormat::Escaped:
      out.write(escapedBytes(asText(*bytes)));
      return;
    case FieldFormat::Text:
      out.write(readUtf8(asText(*bytes)));
      return;
    case FieldFormat::Uuid:
      out.write(deserializedUuid(*bytes));
      return;
    case FieldFormat::Short:
      out.write(numberText<std::int16_t>(*bytes));
      return;
    case FieldFormat::Int:
      out.write(numberText<std::int32_t>(*bytes));
      return;
    case FieldFormat::Long:
      out.write(numberText<std::int64_t>(*bytes));
      return;
    case FieldFormat::Float:
      out.write(numberText<float>(*bytes));
      return;
    case FieldFormat::Double:
      out.write(numberText<double>(*bytes));
      return;
    case FieldFormat::Boolean:
      out.write(numberText<bool>(*bytes));
      return;
    case FieldFormat::Nothing:
      throwUnprintable("VoidDeserializer accepts only null fields");
  }
}

}  // namespace klamm::tools
