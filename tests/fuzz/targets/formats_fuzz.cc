// Reads the input as a letter, then a schema, a value and a second schema, each ended by "\n--\n". The letter is j for
// JSON Schema, d for a Protobuf descriptor, and any other for a .proto file.

#include <limits>

#include "base/encoding.h"
#include "fuzz/targets/fuzz.h"
#include "schemas/formats/parsed_schema.h"
#include "serdes/json_validator.h"

namespace klamm::fuzz {
namespace {

std::shared_ptr<const formats::ParsedSchema> parseAndPrint(serdes::SchemaSource source) {
  const auto schema = formats::parseSchema(source);
  if (!schema) {
    demandTyped(schema.error());
    return nullptr;
  }
  for (const std::string& form : {(*schema)->text(/*normalize=*/false), (*schema)->serialized()}) {
    source.text = form;
    const auto again = formats::parseSchema(source);
    demand(again.has_value(), "a printed schema does not parse:", form);
    // A descriptor lists maps and groups last, so it keeps only the identity.
    const bool isText = form == (*schema)->text(/*normalize=*/false);
    demand(isText ? (*again)->text(/*normalize=*/false) == form : (*again)->identity() == (*schema)->identity(),
           "a printed schema changes:", form);
    demand((*again)->incompatibilities(**schema).empty(), "a schema cannot read its own data:", form);
  }
  source.text = (*schema)->text(/*normalize=*/true);
  demand(formats::parseSchema(source).has_value(), "a normalized schema does not parse:", source.text);
  return *schema;
}

void convert(const formats::ParsedSchema& schema, std::string_view value) {
  constexpr std::size_t kMaxBytes = 4096;
  const auto json = schema.toJson(asBytes(value), {}, kMaxBytes);
  if (json) demand(json->size() <= kMaxBytes && json->find('\n') == std::string::npos, "not one short line:", *json);
  for (const std::string& text : {std::string(value), json.value_or("")}) {
    Bytes payload;
    if (!schema.fromJson(text, {}, payload)) {
      demand(payload.empty(), "a failed conversion left output");
    } else if (const auto back = schema.toJson(payload, {}, std::numeric_limits<std::size_t>::max()); !back) {
      demand(text.find("@bytes") != std::string::npos, "cannot decode an encoded value:", back.error().context());
    }
  }
}

}  // namespace

void run(BytesView input) {
  Input fields(input);
  const std::uint8_t letter = fields.byte();
  std::string_view rest = asText(fields.rest());
  const auto next = [&] {
    std::string part(rest.substr(0, rest.find("\n--\n")));
    rest.remove_prefix(std::min(rest.size(), part.size() + 4));
    return part;
  };
  const SchemaType type = letter == 'j' ? SchemaType::Json : SchemaType::Protobuf;
  const serdes::SchemaSource firstSource{type, letter == 'd' ? toBase64(next()) : next()};
  const auto first = parseAndPrint(firstSource);
  if (!first) return;
  const std::string value = next();
  convert(*first, value);
  if (type == SchemaType::Json) {
    const Status valid = serdes::jsonValidator(firstSource).and_then([&](const auto& check) { return check(value); });
    if (!valid) demandTyped(valid.error());
  }
  serdes::SchemaSource source{type, next()};
  if (source.text.find("first") != std::string::npos) source.imports = {{"first", first->text(/*normalize=*/false)}};
  if (const auto second = parseAndPrint(source)) {
    for (const auto& problems : {first->incompatibilities(*second), second->incompatibilities(*first)})
      for (const std::string& problem : problems) demand(problem.find(": ") != std::string::npos, "no path:", problem);
  }
}

}  // namespace klamm::fuzz
