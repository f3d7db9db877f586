// The input has three lines: a writer's schema, a reader's schema and a JSON value. Binary data follows them.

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

constexpr std::size_t kMaxJson = 20'000;
/// Small limits keep each run short.
constexpr AvroLimits kLimits = {.baseBytes = 50'000, .expansion = 16};

std::string_view takeLine(std::string_view& text) {
  const std::string_view line = text.substr(0, text.find('\n'));
  text.remove_prefix(std::min(text.size(), line.size() + 1));
  return line;
}

void demandLimit(const Error& error, std::string_view what) {
  for (const char* allowed : {"the limit", "levels deep", "JSON exceeds", "UTF-8", "too complex", "a decimal"})
    if (error.context().find(allowed) != std::string::npos) return;
  demand(false, what, error.context());
}

void checkStruct(const AvroSchema& writer, const AvroSchema& reader, BytesView data) try {
  const R value = AvroReader<R>(reader, kLimits).forWriter(writer).read(data);
  const auto json = avro::toJson(reader, AvroWriter<R>(reader).write(value), kMaxJson);
  if (!json) demandLimit(json.error(), "a struct is written as invalid data");
} catch (const KafkaException& thrown) {
  demandTyped(thrown.error());
}

void checkData(const AvroSchema& writer, const AvroSchema& reader, BytesView data, bool isValid) {
  checkStruct(writer, reader, data);
  const auto json = avro::toJson(writer, data, kMaxJson);
  if (!json && isValid) demandLimit(json.error(), "JSON is written as invalid data");
  if (json && writer.toString().find("decimal") == std::string::npos) {  // invalid decimals are read but not written
    Bytes again;
    const Status status = avro::fromJson(writer, *json, again);
    const auto second = status ? avro::toJson(writer, again, kMaxJson) : fail(status.error());
    if (!second) demandLimit(second.error(), "our own JSON is refused");
    demand(!second || *second == *json, "a round trip changes the JSON", *json);
  }
  bool mustSucceed = reader.incompatibilities(writer).empty() && json;
  try {
    const AvroReader<> plain(reader, kLimits);
    const AvroValue value = plain.forWriter(writer).read(data);
    mustSucceed = true;
    demand(plain.read(AvroWriter<>(reader).write(value)) == value, "a round trip changes", value.toString());
  } catch (const SerializationException& thrown) {
    if (mustSucceed) demandLimit(thrown.error(), "valid data of a compatible schema is refused");
  }
}

}  // namespace

void run(BytesView input) {
  std::string_view rest = asText(input);
  const std::string_view writerText = takeLine(rest);
  const std::string_view readerText = takeLine(rest);
  const auto writer = avro::parseSchema(writerText, {}, AvroValidation::Lenient);
  if (!writer) return demandTyped(writer.error());
  const auto printed = avro::parseSchema(writer->toString(), {}, AvroValidation::Lenient);
  if (!printed) return demandLimit(printed.error(), "a printed schema is invalid");
  demand(avro::printSchema(*printed, true) == avro::printSchema(*writer, true), "printing changes a schema");
  demand(printed->incompatibilities(*writer).empty(), "a schema is incompatible with itself");

  auto reader = avro::parseSchema(readerText);
  if (!reader) reader = avro::parseSchema(readerText, {writerText}).value_or(*printed);
  Bytes data;
  if (avro::fromJson(*writer, takeLine(rest), data)) checkData(*writer, *reader, data, true);
  checkData(*writer, *reader, asBytes(rest), false);
}

}  // namespace klamm::fuzz
