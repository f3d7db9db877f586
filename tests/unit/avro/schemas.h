#pragma once
// Helpers for the Avro tests. In their JSON, single quotes stand for double quotes.

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <string>

#include "avro/avro.h"

namespace klamm::avro::testing {

using ::testing::HasSubstr;

inline std::string json(std::string text) {
  std::replace(text.begin(), text.end(), '\'', '"');
  return text;
}

inline AvroSchema schemaOf(const std::string& text) { return AvroSchema::parse(json(text)); }

inline std::string field(const std::string& name, const std::string& type, const std::string& fallback = "") {
  return "{'name':'" + name + "','type':" + type + (fallback.empty() ? "" : ",'default':" + fallback) + "},";
}

/// Takes a sum of field().
inline std::string record(const std::string& name, const std::string& fields) {
  return "{'type':'record','name':'" + name + "','fields':[" + fields.substr(0, fields.size() - 1) + "]}";
}

inline std::string arrayOf(const std::string& item) { return "{'type':'array','items':" + item + "}"; }

inline Bytes binary(const AvroSchema& schema, const std::string& value, JsonStyle style = JsonStyle::Standard) {
  Bytes out;
  if (const Status status = fromJson(schema, json(value), style, out); !status) throwError(status.error());
  return out;
}

inline std::string textOf(const Bytes& bytes) { return std::string(asText(bytes)); }

/// Returns the JSON or the error's message.
inline std::string shown(const AvroSchema& schema, BytesView data, std::size_t maxBytes = SIZE_MAX) {
  const auto text = toJson(schema, data, maxBytes, JsonStyle::Standard);
  return text ? *text : text.error().context();
}

template <class Exception, class Call>
std::string thrownBy(const Call& call) {
  try {
    call();
  } catch (const Exception& thrown) {
    return thrown.error().context();
  }
  return "nothing was thrown";
}

}  // namespace klamm::avro::testing

#define BAD_ARGUMENT(...) thrownBy<klamm::IllegalArgumentException>([&] { (void)(__VA_ARGS__); })
#define MISMATCH(...) thrownBy<klamm::SchemaMismatchException>([&] { (void)(__VA_ARGS__); })
#define BAD_DATA(...) thrownBy<klamm::SerializationException>([&] { (void)(__VA_ARGS__); })
