#pragma once
// The JSON that `klamm tail` writes and `klamm send` reads, one record per line:
//
//     {"topic":"t","partition":0,"offset":7,"timestamp":1700000000000,"key":F,"value":F,"headers":[[F,F],...],
//      "partitionCount":8}
//
// A field F is null, a string if its bytes are UTF-8, and otherwise {"base64":"..."}.
// A key or value that was decoded is any JSON value, and "keySchema" or "valueSchema" follows it:
//
//     "value":{"item":"tea"},"valueSchema":{"type":"JSON","id":7}       in the header form, "guid":"..." replaces "id"
//
// For Protobuf, that object also has "message", with the full name. For Avro, it has "readable":true unless the value
// is in Avro's own JSON encoding.

#include <string_view>

#include "inspect/record_search.h"

namespace klamm::tools {

[[nodiscard]] constexpr std::size_t maxJsonFieldSize(std::size_t bytes) noexcept { return 6 * bytes + 20; }
/// Writes a field to a buffer of maxJsonFieldSize() bytes, and returns the end of its text.
[[nodiscard]] char* writeJsonField(std::string_view bytes, char* to) noexcept;

/// The fields that will be encoded with a schema, and therefore stay JSON text.
struct EncodedFields {
  bool key = false;
  bool value = false;
  bool isAvroJson = false;
};

struct JsonRecord : inspect::FoundRecord {
  std::int32_t partitionCount = -1;  ///< of the record's topic
  std::string keyMessage = {};
  std::string valueMessage = {};
};

/// Parses a line, in which only "value" is required. A missing number becomes -1. A line with an
/// offset comes from tail, so the bytes of a field that was not decoded are the JSON to encode. `dropsKey` also drops
/// the key's schema header. Throws std::invalid_argument, also if a field would stay decoded or be encoded twice.
[[nodiscard]] JsonRecord parseRecordJson(std::string_view line, EncodedFields encoded = {}, bool dropsKey = false);

}  // namespace klamm::tools
