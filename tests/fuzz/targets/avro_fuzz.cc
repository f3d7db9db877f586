// The input has three lines: a writer's schema, a reader's schema and a JSON value. Binary data follows them.

#include <algorithm>
#include <map>

#include "avro/avro.h"
#include "fuzz/targets/fuzz.h"

namespace klamm::fuzz {
namespace {

enum class E { A, B };
KLAMM_AVRO_SYMBOLS(E, A, B);

struct R {
  std::variant<std::monostate, std::int8_t, double, std::string, E, std::array<std::byte, 2>, std::vector<bool>> a;
  std::vector<R> b;
  std::map<std::string, std::unique_ptr<R>> c;
};
KLAMM_AVRO_FIELDS(R, a, b, c);

constexpr avro::JsonStyle kStyles[] = {avro::JsonStyle::Readable, avro::JsonStyle::Standard};
constexpr std::size_t kMaxJson = 20'000;
/// Small limits keep each run short.
constexpr AvroLimits kLimits = {.baseBytes = 50'000, .expansion = 16};

std::string_view takeLine(std::string_view& text) {
  const std::string_view line = text.substr(0, text.find('\n'));
  text.remove_prefix(std::min(text.size(), line.size() + 1));
  return line;
}

bool mentions(const Error& error, std::initializer_list<std::string_view> causes) {
  return std::ranges::any_of(causes, [&](auto cause) { return error.context().find(cause) != std::string::npos; });
}

void demandLimit(const Error& error, std::string_view what) {
  demand(mentions(error, {"the limit", "levels deep", "JSON exceeds", "too complex"}), what, error.context());
}

/// Each style must restore the value that both styles show. The bytes may differ in blocks and in padded numbers.
void checkRoundTrips(const AvroSchema& schema, BytesView data) {
  for (const avro::JsonStyle style : kStyles) {
    const auto json = avro::toJson(schema, data, kMaxJson, style);
    if (!json) continue;
    Bytes again;
    if (const Status status = avro::fromJson(schema, *json, style, again); !status) {
      demandLimit(status.error(), "our own JSON is refused");
      continue;
    }
    for (const avro::JsonStyle view : kStyles) {
      const auto before = avro::toJson(schema, data, kMaxJson, view);
      const auto after = avro::toJson(schema, again, kMaxJson, view);
      if (!after) demandLimit(after.error(), "our own JSON is written as invalid data");
      demand(!before || !after || *before == *after, "a round trip changes the value", *json);
    }
  }
}

void checkStruct(const AvroSchema& writer, const AvroSchema& reader, BytesView data) try {
  const R value = AvroReader<R>(reader, kLimits).forWriter(writer).read(data);
  const auto json = avro::toJson(reader, AvroWriter<R>(reader).write(value), kMaxJson, avro::JsonStyle::Standard);
  if (!json) demandLimit(json.error(), "a struct is written as invalid data");
} catch (const KafkaException& thrown) {
  demandTyped(thrown.error());
}

void checkData(const AvroSchema& writer, const AvroSchema& reader, BytesView data, bool isValid) {
  checkStruct(writer, reader, data);
  const auto json = avro::toJson(writer, data, kMaxJson, avro::JsonStyle::Standard);
  if (!json && isValid) demandLimit(json.error(), "JSON is written as invalid data");
  checkRoundTrips(writer, data);
  bool mustSucceed = reader.incompatibilities(writer).empty() && json;
  try {
    const AvroReader<> plain(reader, kLimits);
    const AvroValue value = plain.forWriter(writer).read(data);
    mustSucceed = true;
    demand(plain.read(AvroWriter<>(reader).write(value)) == value, "a round trip changes", value.toString());
  } catch (const KafkaException& thrown) {
    demandTyped(thrown.error());
    // Such strings and decimals are read, but not written. The compatibility check ignores logical types.
    if (mentions(thrown.error(), {"UTF-8", "a decimal", "logical type", "the time is out of range"})) return;
    if (mustSucceed) demandLimit(thrown.error(), "valid data of a compatible schema is refused");
  }
}

}  // namespace

void run(BytesView input) {
  std::string_view rest = asText(input);
  const std::string_view writerText = takeLine(rest);
  const std::string_view readerText = takeLine(rest);
  const auto writer = avro::parseSchema(writerText, {}, AvroValidation::Lenient);
  if (!writer) {
    demandTyped(writer.error());
    return;
  }
  const auto printed = avro::parseSchema(writer->toString(), {}, AvroValidation::Lenient);
  if (!printed) {
    demandLimit(printed.error(), "a printed schema is invalid");
    return;
  }
  demand(avro::printSchema(*printed, /*normalize=*/true) == avro::printSchema(*writer, /*normalize=*/true),
         "printing changes a schema");
  demand(printed->incompatibilities(*writer).empty(), "a schema is incompatible with itself");

  auto reader = avro::parseSchema(readerText);
  if (!reader) reader = avro::parseSchema(readerText, {{.text = writerText}}).value_or(*printed);
  const std::string_view json = takeLine(rest);
  for (const avro::JsonStyle style : kStyles)
    if (Bytes data; avro::fromJson(*writer, json, style, data)) checkData(*writer, *reader, data, /*isValid=*/true);
  checkData(*writer, *reader, asBytes(rest), /*isValid=*/false);
}

}  // namespace klamm::fuzz
