// Implements ParsedSchema for JSON Schema. A payload is JSON already, so the conversions change little.

#include "schemas/formats/json_schema.h"

#include <map>

#include "base/format.h"
#include "base/read_text.h"
#include "serdes/json_number.h"

namespace klamm::formats {
namespace {

/// Java's clients send a schema as Jackson prints it. A repeated key keeps its first place and its last value.
void rewriteAsJackson(JsonTree& value) {
  if (value.type == JsonType::Number) value.text = serdes::javaSpellingOf(value.text);
  for (JsonTree& item : value.items) rewriteAsJackson(item);
  if (value.type != JsonType::Object) return;
  std::map<std::string, std::size_t> places;
  for (JsonTree& item : value.items) {
    JsonTree& place = value.items[places.emplace(item.key, places.size()).first->second];
    if (&place != &item) place = std::move(item);
  }
  value.items.resize(places.size());
}

class JsonFormat final : public SingleTypeSchema {
 public:
  Status load(const serdes::SchemaSource& source) {
    KLAMM_TRY_ASSIGN(JsonTree document, JsonTree::parse(source.text, serdes::kMaxJsonSchemaDepth));
    rewriteAsJackson(document);
    document.print(text_);
    serdes::sortMembers(document);
    document.print(sortedText_);
    return graph_.load(std::move(document), source.imports);
  }

  [[nodiscard]] std::string text(bool normalize) const override { return normalize ? sortedText_ : text_; }

  [[nodiscard]] std::vector<std::string> incompatibilities(const ParsedSchema& writer) const override {
    return compareJsonSchemas(graph_, dynamic_cast<const JsonFormat&>(writer).graph_);
  }

  [[nodiscard]] std::string recordName(const MessagePath& /*message*/) const override {
    const JsonTree* title = memberOf(&graph_.documents.back(), "title");
    return title && title->type == JsonType::String ? title->text : "";
  }

  [[nodiscard]] Result<std::string> toJson(BytesView payload, const MessagePath& /*message*/,
                                           std::size_t maxBytes) const override {
    // Removing the white space first keeps every spelling, and bounds the parser's memory.
    const std::string_view json = withoutByteOrderMark(asText(payload));
    std::string line;
    bool inString = false;
    for (std::size_t i = 0; i < json.size(); ++i) {
      const char c = json[i];
      if (inString || (c != ' ' && c != '\n' && c != '\r' && c != '\t')) line += c;
      if (c == '"') inString = !inString;
      if (c == '\\' && i + 1 < json.size()) {
        ++i;
        line += json[i];
      }
      if (c == '\0') return invalidValue("invalid JSON: it has a zero byte");
      if (line.size() > maxBytes) return jsonTooLong(maxBytes);
    }
    KLAMM_TRY(parseValue(asText(payload)));  // the parser skips one byte order mark itself
    return line;
  }

  [[nodiscard]] Status fromJson(std::string_view json, const MessagePath& message, Bytes& out) const override {
    KLAMM_TRY_ASSIGN(const std::string line, toJson(asBytes(json), message, json.size()));
    appendPayload(line, out);
    return {};
  }

 private:
  std::string text_;
  std::string sortedText_;
  JsonSchemaGraph graph_;
};

}  // namespace

ParseResult parseJsonSchema(const serdes::SchemaSource& source) {
  auto schema = std::make_shared<JsonFormat>();
  if (const Status loaded = schema->load(source); !loaded)
    return invalidSchema(formatted("invalid JSON schema: {}", loaded.error().context()));
  return schema;
}

}  // namespace klamm::formats
