#pragma once
// Plain JSON, without a schema or a registry. It needs only libklamm and the application's nlohmann-json.

#include <klamm/detail/cxx20.h>

#include <klamm/exceptions.h>
#include <klamm/serializer.h>

#include <cmath>
#include <concepts>
#include <nlohmann/json.hpp>
#include <string>
#include <string_view>

namespace klamm {

/// A Codec for any type that nlohmann-json can convert:
///
///     NLOHMANN_DEFINE_TYPE_NON_INTRUSIVE(Order, item, cents)
///     template <> struct klamm::Codec<Order> : klamm::JsonCodec<Order> {};
///
/// It throws SerializationException if nlohmann-json fails, for NaN and infinity, and if a value is more than 100
/// levels deep. nlohmann-json narrows numbers silently: an int field reads both 4294967297 and 1.5 as 1.
/// Threading: stateless, so thread-safe.
template <class T>
class JsonCodec {
 public:
  /// Returns compact JSON.
  [[nodiscard]] static std::string encode(const T& value) {
    try {
      const nlohmann::json& json = value;
      check(json, kMaxDepth);
      return json.dump();
    } catch (const nlohmann::json::exception& thrown) {
      throwError({ErrorCode::SerializationFailed, thrown.what()});
    }
  }

  /// Parses one JSON value.
  [[nodiscard]] static T decode(std::string_view text) {
    try {
      auto json = nlohmann::json::parse(text.begin(), text.end());
      check(json, kMaxDepth);
      if constexpr (std::same_as<T, nlohmann::json>)
        return json;
      else
        return json.template get<T>();
    } catch (const nlohmann::json::exception& thrown) {
      throwError({ErrorCode::SerializationFailed, std::string(thrown.what()).substr(0, 400)});  // it quotes the input
    }
  }

 private:
  static constexpr int kMaxDepth = 100;

  /// Parsing and destroying do not recurse, but converting, copying and printing do.
  static void check(const nlohmann::json& json, int levelsLeft) {
    if (json.is_number_float() && !std::isfinite(json.get<double>()))  // dump() would write null
      throwError({ErrorCode::SerializationFailed, "JSON cannot represent NaN or infinity"});
    if (!json.is_structured()) return;
    if (levelsLeft == 0) throwError({ErrorCode::SerializationFailed, "the JSON is more than 100 levels deep"});
    for (const nlohmann::json& item : json) check(item, levelsLeft - 1);
  }
};

}  // namespace klamm
