#pragma once
// Plain JSON, without a schema or a registry. It needs only libklamm and the application's nlohmann-json.

#include <klamm/detail/cxx23.h>

#include <klamm/detail/json_checks.h>
#include <klamm/exceptions.h>
#include <klamm/serializer.h>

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
/// levels deep. It also refuses a number that does not fit its field, such as 4294967297 or 1.5 for an int. That check
/// converts the value back to JSON, so it needs T's to_json(). Errors never quote a value.
/// Threading: stateless, so thread-safe.
template <class T>
class JsonCodec {
 public:
  /// Returns compact JSON.
  [[nodiscard]] static std::string encode(const T& value) {
    try {
      const nlohmann::json& json = value;
      detail::JsonChecks::checkValue(json);
      return json.dump();
    } catch (const nlohmann::json::exception& thrown) {
      detail::JsonChecks::rethrow(thrown);
    }
  }

  /// Parses one JSON value.
  [[nodiscard]] static T decode(std::string_view text) {
    try {
      auto json = nlohmann::json::parse(text.begin(), text.end());
      [[maybe_unused]] const bool hasWideNumber = detail::JsonChecks::checkValue(json);
      if constexpr (std::same_as<T, nlohmann::json>) {
        return json;
      } else {
        T value = json.template get<T>();
        if constexpr (std::constructible_from<nlohmann::json, const T&>) {
          if (hasWideNumber) detail::JsonChecks::checkNumbers(json, value);
        }
        return value;
      }
    } catch (const nlohmann::json::exception& thrown) {
      detail::JsonChecks::rethrow(thrown);
    }
  }
};

}  // namespace klamm
