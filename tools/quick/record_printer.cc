#include "quick/record_printer.h"

#include <algorithm>
#include <charconv>
#include <cstdlib>
#include <cstring>

#include "base/format.h"
#include "base/time_text.h"
#include "common/arguments.h"
#include "common/styled_text.h"
#include "quick/json_stream.h"

namespace klamm::tools {
namespace {

constexpr std::size_t kMaxKeyWidth = 36;  // a UUID

std::optional<std::string_view> headerText(const std::optional<std::string>& value) { return value; }
std::optional<std::string_view> headerText(const std::optional<BytesView>& value) {
  return value ? std::optional(asText(*value)) : std::nullopt;
}

/// A record whose key and value are the decoded text, where there is one.
template <class Record>
struct ShownRecord {
  const Record& stored;
  const schemas::DecodedRecord& decoded;
  std::string_view topic = stored.topic;
  std::int32_t partition = stored.partition;
  std::int64_t offset = stored.offset;
  std::int64_t timestamp = stored.timestamp;
  std::optional<std::string_view> key = decoded.key.textOr(stored.key);
  std::optional<std::string_view> value = decoded.value.textOr(stored.value);
  const decltype(Record::headers)& headers = stored.headers;
};

/// Returns null unless the field was decoded.
template <class Record>
const schemas::DecodedField* decodedField([[maybe_unused]] const Record& record,
                                          [[maybe_unused]] SerializationRole role) {
  if constexpr (requires { record.decoded; }) {
    const auto& field = role == SerializationRole::Key ? record.decoded.key : record.decoded.value;
    if (field.json) return &field;
  }
  return nullptr;
}

/// Writes a decoded key or value, and then the member that names its schema.
void writeDecoded(JsonStream& json, std::string_view schemaKey, const schemas::DecodedField& decoded) {
  const schemas::KnownSchema& schema = *decoded.schema;
  json.verbatim(*decoded.json);
  json.key(schemaKey).open('{');
  json.key("type").word(serdes::schemaTypeName(schema.type));
  if (schema.hasGuid)
    json.key("guid").word(schema.id);
  else
    json.key("id").verbatim(schema.id);
  if (schema.type == SchemaType::Avro && !schema.isAvroJson) json.key("readable").verbatim("true");
  if (!decoded.message.empty()) json.key("message").field(decoded.message);
  json.close('}');
}

/// Reads what follows a backslash. As in kcat, a number takes all of its digits, and a leading 0 makes it octal.
char takeEscape(const char*& at) {
  const char letter = *at++;
  if (letter == 'n') return '\n';
  if (letter == 't') return '\t';
  if (letter == 'r') return '\r';
  if (letter != 'x' && (letter < '0' || letter > '9')) return letter;
  const char* const digits = letter == 'x' ? at : at - 1;
  char* end = nullptr;
  const auto code = std::strtoul(digits, &end, letter == 'x' ? 16 : 0);
  if (end == digits) throw UsageError("--format: \\x must be followed by hexadecimal digits");
  at = end;
  return static_cast<char>(code);
}

std::string utcTimeOf(std::int64_t millis) {
  const auto text = millis < 0 ? std::nullopt : dateTimeText(millis, 3);
  return text ? *text + 'Z' : formatted("{:<24}", millis);
}

}  // namespace

RecordPrinter::RecordPrinter(RecordLayout layout) : layout_(std::move(layout)), pieces_(1) {
  for (const char* at = layout_.format.c_str(); *at != 0;) {
    const char next = *at++;
    if (next == '\\' && *at != 0 && *at != '%') {
      pieces_.back().text += takeEscape(at);
    } else if (next != '%') {
      pieces_.back().text += next;
    } else if (*at == '%') {
      pieces_.back().text += '%';
      ++at;
    } else if (*at != 0 && std::strchr("sSRkKThtpo", *at) != nullptr) {
      pieces_.back().letter = *at;
      ++at;
      pieces_.emplace_back();
    } else {
      throw UsageError(formatted("--format: '%{:.1}' is not one of %s %S %R %k %K %T %h %t %p %o %%", at));
    }
  }
}

inline char* RecordPrinter::reserve(std::size_t bytes) {
  if (size_ + bytes > buffer_.size()) [[unlikely]]
    buffer_.resize(2 * size_ + bytes);
  return buffer_.data() + size_;
}

inline void RecordPrinter::append(std::string_view text) {
  if (text.size() == 1)
    *reserve(1) = text[0];
  else if (!text.empty())
    std::memcpy(reserve(text.size()), text.data(), text.size());
  size_ += text.size();
}

void RecordPrinter::appendNumber(std::int64_t number) {
  constexpr std::size_t kMaxLength = 20;
  char* const to = reserve(kMaxLength);
  size_ += static_cast<std::size_t>(std::to_chars(to, to + kMaxLength, number).ptr - to);
}

void RecordPrinter::appendData(std::string_view data) {
  if (layout_.isTerminal)
    append(printable(data));
  else
    append(data);
}

template <class Record>
void RecordPrinter::addLetter(char letter, const Record& record) {
  const auto lengthOf = [](const auto& field) { return field ? static_cast<std::int64_t>(field->size()) : -1; };
  switch (letter) {
    case 's':
      appendData(Field(record.value).value_or(""));
      return;
    case 'k':
      appendData(Field(record.key).value_or(""));
      return;
    case 'S':
      appendNumber(lengthOf(record.value));
      return;
    case 'K':
      appendNumber(lengthOf(record.key));
      return;
    case 'T':
      appendNumber(record.timestamp);
      return;
    case 't':
      appendData(record.topic);
      return;
    case 'p':
      appendNumber(record.partition);
      return;
    case 'o':
      appendNumber(record.offset);
      return;
    case 'R':
      for (const int shift : {24, 16, 8, 0}) {
        const auto byte = static_cast<char>(lengthOf(record.value) >> shift);
        appendData({&byte, 1});
      }
      return;
    case 'h':
      for (std::string_view separator; const auto& [key, value] : record.headers) {
        append(std::exchange(separator, ","));
        appendData(key);
        append("=");
        appendData(headerText(value).value_or("NULL"));
      }
      return;
    default:
      return;
  }
}

template <class Record>
void RecordPrinter::addJson(const Record& record) {
  JsonStream json(buffer_, size_);
  json.open('{');
  json.key("topic").word(record.topic);
  json.key("partition").number(record.partition);
  json.key("offset").number(record.offset);
  json.key("timestamp").number(record.timestamp);
  if (const auto* decoded = decodedField(record, SerializationRole::Key))
    writeDecoded(json.key("key"), "keySchema", *decoded);
  else
    json.key("key").field(record.key);
  if (const auto* decoded = decodedField(record, SerializationRole::Value))
    writeDecoded(json.key("value"), "valueSchema", *decoded);
  else
    json.key("value").field(record.value);
  json.key("headers").open('[');
  for (const auto& [key, value] : record.headers) {
    json.open('[').field(key);
    json.field(headerText(value));
    json.close(']');
  }
  json.close(']');
  if (const auto count = partitionCounts_.find(record.topic); count != partitionCounts_.end())
    json.key("partitionCount").number(count->second);
  json.close('}');
  if (layout_.isTerminal)
    append(printable({buffer_.data() + size_, json.size() - size_}));  // adds only \uXXXX, so the JSON means the same
  else
    size_ = json.size();
  append("\n");
}

void RecordPrinter::widenColumns(std::int32_t partition, std::int64_t offset, Field key) {
  partitionWidth_ = std::max(partitionWidth_, std::to_string(partition).size());
  offsetWidth_ = std::max(offsetWidth_, std::to_string(offset).size());
  keyWidth_ = std::clamp(printable(key.value_or("").substr(0, kMaxKeyWidth)).size(), keyWidth_, kMaxKeyWidth);
}

template <class Record>
void RecordPrinter::addColumns(const Record& record) {
  const auto cell = [this](const std::string& text, Style style) {
    append(styled(text, layout_.hasColor ? style : Style::Plain));
  };
  widenColumns(record.partition, record.offset, record.key);
  cell(utcTimeOf(record.timestamp), Style::Dim);
  if (layout_.topicWidth > 0) cell(formatted("  {:<{}}", printable(record.topic), layout_.topicWidth), Style::Green);
  cell(formatted("  {:>{}}:{:<{}}  ", record.partition, partitionWidth_, record.offset, offsetWidth_), Style::Green);
  cell(formatted("{:<{}}  ", printable(Field(record.key).value_or("-")), keyWidth_),
       record.key ? Style::Cyan : Style::Dim);
  cell(printable(Field(record.value).value_or("(null)")), record.value ? Style::Plain : Style::Dim);
  for (const auto& [key, value] : record.headers) {
    const auto role = key.starts_with("__key") ? SerializationRole::Key : SerializationRole::Value;
    if (decodedField(record, role) != nullptr && key == serdes::schemaHeaderName(role)) continue;
    cell(printable(formatted("  [{}={}]", key, headerText(value).value_or("(null)"))), Style::Yellow);
  }
  append("\n");
}

template <class Record>
void RecordPrinter::addRecord(const Record& record) {
  if (layout_.kind == RecordLayout::Kind::Json) {
    addJson(record);
    return;
  }
  if (layout_.kind == RecordLayout::Kind::Columns) {
    addColumns(record);
    return;
  }
  for (const FormatPiece& piece : pieces_) {
    append(piece.text);
    if (piece.letter != 0) addLetter(piece.letter, record);
  }
}

bool RecordPrinter::printsKeys() const {
  return layout_.kind != RecordLayout::Kind::Format || std::ranges::any_of(pieces_, [](const FormatPiece& piece) {
           return piece.letter == 'k' || piece.letter == 'K';
         });
}

void RecordPrinter::widenColumnsFor(const inspect::FoundRecord& record, schemas::Decoder* decoder) {
  if (layout_.kind != RecordLayout::Kind::Columns) return;
  schemas::DecodedField key;
  if (decoder != nullptr) key = decoder->decode(schemas::RawField::of(record, SerializationRole::Key));
  widenColumns(record.partition, record.offset, key.textOr(record.key));
}

void RecordPrinter::add(const inspect::RecordView& record) { addRecord(record); }

void RecordPrinter::add(const inspect::FoundRecord& record) { addRecord(record); }

void RecordPrinter::add(const inspect::RecordView& record, const schemas::DecodedRecord& decoded) {
  addRecord(ShownRecord<inspect::RecordView>{record, decoded});
}

void RecordPrinter::add(const inspect::FoundRecord& record, const schemas::DecodedRecord& decoded) {
  addRecord(ShownRecord<inspect::FoundRecord>{record, decoded});
}

}  // namespace klamm::tools
