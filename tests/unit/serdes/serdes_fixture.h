#pragma once
// Runs serializers and deserializers against a ScriptedRegistry.

#include <gmock/gmock.h>

#include <functional>
#include <memory>
#include <string>
#include <type_traits>

#include "base/bytes.h"
#include "support/fakes/scripted_registry.h"

namespace klamm::test {

struct SerdesTest : testing::Test, ScriptedRegistry {
  static std::string framed(std::int32_t id, std::string_view payload) {
    Bytes bytes(1);
    ByteWriter(bytes).write(id);
    return std::string(asText(bytes)).append(payload);
  }

  /// Returns the message of the exception, which ends with its code.
  static std::string failureOf(const std::function<void()>& call) {
    try {
      call();
      return "no failure";
    } catch (const KafkaException& thrown) {
      return thrown.what();
    }
  }

  template <class T>
  std::string write(const std::shared_ptr<SchemaSerializer<T>>& serializer, const std::type_identity_t<T>& value,
                    std::string_view topic = "t") {
    Bytes out;
    serializer->serialize({topic, role, headers}, value, out);
    return std::string(asText(out));
  }

  template <class T>
  T read(const std::shared_ptr<Deserializer<T>>& deserializer, std::string_view data) {
    Bytes encoded;
    for (const Header& header : headers) {
      for (const BytesView part : {asBytes(header.key), *header.value}) {
        ByteWriter(encoded).writeVarint(2 * part.size());
        ByteWriter(encoded).writeBytes(part);
      }
    }
    return deserializer->deserialize({"t", role, {headers.size(), encoded}}, asBytes(data));
  }

  SerializationRole role = SerializationRole::Value;
  HeaderList headers;
};

}  // namespace klamm::test

#define EXPECT_FAILS(call, pattern) \
  EXPECT_THAT(failureOf([&] { static_cast<void>(call); }), testing::ContainsRegex(pattern))
