#pragma once
// What JsonCodec adds to nlohmann-json: limits, errors without the data, and a check for narrowed numbers.

#include <klamm/detail/cxx23.h>

#include <klamm/detail/json_path.h>
#include <klamm/exceptions.h>

#include <cmath>
#include <cstddef>
#include <cstdint>
#include <nlohmann/json.hpp>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace klamm::detail {

/// Threading: stateless.
class JsonChecks {
 public:
  using Json = nlohmann::json;

  /// Throws the cause without the input, which nlohmann-json appends to some of its messages.
  [[noreturn]] static void rethrow(const Json::exception& thrown) {
    std::string_view cause = thrown.what();
    for (const std::string_view start : {"; last read", " parsing '", ": 0x"})
      cause = cause.substr(0, cause.find(start));
    throwError({ErrorCode::SerializationFailed, std::string(cause.substr(0, 400))});
  }

  /// Refuses a value that is too deep, NaN or infinity. Returns true if it has a number that some C++ type cannot hold.
  static bool checkValue(const Json& root) { return checkValue(root, root, kMaxDepth); }

  /// Refuses `value` if its conversion from `json` has changed a number, which nlohmann-json does with static_cast.
  /// Only T's own functions know its fields, so this converts it back and compares. May change `json`.
  template <class T>
  static void checkNumbers(Json& json, const T& value) {
    std::vector<Suspect> suspects;
    compare(json, Json(value), [&](Json& given, const Json& kept) {
      if (kept.is_number_float() && !std::isfinite(kept.get<double>())) refuse(json, given, kDoesNotFit);
      if (auto suspect = suspectOf(given, kept)) suspects.push_back(*std::move(suspect));
    });
    if (suspects.empty()) return;

    // A sorted set or an ignored field can look the same. But only a cast follows the lowest bit of its input.
    for (const Suspect& suspect : suspects) *suspect.given = suspect.probe;
    std::size_t next = 0;
    compare(json, Json(json.get<T>()), [&](Json& given, const Json& kept) {
      if (next == suspects.size() || suspects[next].given != &given) return;
      if (kept.is_number_integer() && kept.get<std::int64_t>() == (suspects[next].kept ^ 1))
        refuse(json, given, kDoesNotFit);
      ++next;
    });
  }

 private:
  static constexpr int kMaxDepth = 100;
  static constexpr std::string_view kDoesNotFit = "the number does not fit the field's type";

  /// A number that may have been narrowed. A cast would turn `probe` into `kept` with its lowest bit flipped.
  struct Suspect {
    Json* given;
    std::int64_t kept;
    Json probe;
  };

  /// Parsing and destroying do not recurse, but converting, copying and printing do.
  static bool checkValue(const Json& root, const Json& json, int levelsLeft) {
    if (json.is_number_float() && !std::isfinite(json.get<double>()))  // dump() would write null
      refuse(root, json, "JSON cannot represent NaN or infinity");
    if (!json.is_structured())
      return json.is_number() && !(json.is_number_unsigned() && json.get<std::uint64_t>() < 128);
    if (levelsLeft == 0) throwError({ErrorCode::SerializationFailed, "the JSON is more than 100 levels deep"});
    bool hasWideNumber = false;
    for (const Json& item : json) hasWideNumber |= checkValue(root, item, levelsLeft - 1);
    return hasWideNumber;
  }

  /// Calls visit(given, kept) for each place where both have a number.
  template <class Visit>
  static void compare(Json& given, const Json& kept, const Visit& visit) {
    if (given.is_number() && kept.is_number()) {
      visit(given, kept);
    } else if (given.is_array() && kept.is_array()) {
      for (std::size_t i = 0; i < given.size() && i < kept.size(); ++i) compare(given[i], kept[i], visit);
    } else if (given.is_object()) {
      for (auto item = given.begin(); item != given.end(); ++item)
        if (const auto found = kept.find(item.key()); found != kept.end()) compare(*item, *found, visit);
    }
  }

  static std::optional<Suspect> suspectOf(Json& given, const Json& kept) {
    if (kept.is_number_float()) return std::nullopt;
    const auto real = given.get<double>();
    const auto bits = kept.get<std::int64_t>();
    if (given.is_number_float()) {
      // As doubles, the limits of 64-bit integers equal the numbers just beyond them.
      if (real == kept.get<double>() && std::abs(real) < (kept.is_number_unsigned() ? 0x1p64 : 0x1p63))
        return std::nullopt;
      // A cast drops this probe's fraction, but a from_json() that rounds on purpose does not.
      if (real != std::trunc(real) && std::abs(real - kept.get<double>()) < 1)
        return Suspect{&given, bits, static_cast<double>(bits ^ 1) + (bits < 0 ? -0.75 : 0.75)};
      if (real != std::trunc(real) || std::abs(real) >= 0x1p31) return Suspect{&given, bits, bits ^ 1};
    }
    const auto whole = given.get<std::int64_t>();
    if (whole == bits && (real < 0) == (kept.get<double>() < 0)) return std::nullopt;
    const bool mayBeCast =
        whole == bits ||
        isCast<std::int8_t, std::uint8_t, std::int16_t, std::uint16_t, std::int32_t, std::uint32_t>(whole, bits);
    return mayBeCast ? std::optional(Suspect{&given, bits, whole ^ 1}) : std::nullopt;
  }

  template <class... Narrow>
  static bool isCast(std::int64_t from, std::int64_t to) {
    return ((static_cast<Narrow>(from) == to) || ...);
  }

  /// Returns the path from `from` to a value inside it.
  static std::optional<std::string> pathTo(const Json& from, const Json& wanted) {
    if (&from == &wanted) return "";
    if (!from.is_structured()) return std::nullopt;
    std::size_t index = 0;
    for (auto item = from.begin(); item != from.end(); ++item, ++index) {
      if (const auto rest = pathTo(*item, wanted))
        return (from.is_array() ? '[' + std::to_string(index) + ']' : jsonPathStep(item.key())) + *rest;
    }
    return std::nullopt;
  }

  [[noreturn]] static void refuse(const Json& root, const Json& place, std::string_view cause) {
    throwError({ErrorCode::SerializationFailed, '$' + pathTo(root, place).value_or("") + ": " + std::string(cause)});
  }
};

}  // namespace klamm::detail
