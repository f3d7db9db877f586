#include "base/config_spec.h"

#include <algorithm>
#include <cmath>
#include <vector>

#include "base/float_text.h"
#include "base/format.h"
#include "base/text.h"

namespace klamm {
namespace {

using Entries = ConfigRange::Entries;
using Kind = ConfigViolation::Kind;
using Violation = std::optional<ConfigViolation>;

Violation violation(Kind kind, std::string_view text) { return ConfigViolation{kind, text}; }

bool isChoice(const ConfigRange& range, std::string_view value) {
  if (range.choices.empty()) return true;
  const std::vector<std::string> choices = splitList(range.choices);
  return std::any_of(choices.begin(), choices.end(), [&](std::string_view choice) {
    if (choice.ends_with('*'))
      return value.size() >= choice.size() && value.starts_with(choice.substr(0, choice.size() - 1));
    return range.anyCase ? lowerCase(choice) == lowerCase(value) : choice == value;
  });
}

bool isReplicaPair(std::string_view text) {
  const std::size_t colon = text.find(':');
  return colon != std::string_view::npos && text.find_first_not_of("0123456789:") == std::string_view::npos &&
         parseDecimal<std::int32_t>(text.substr(0, colon)) && parseDecimal<std::int32_t>(text.substr(colon + 1));
}

template <class T>
Violation checkNumber(const ConfigRange& range, std::string_view value) {
  const std::optional<T> parsed = parseDecimal<T>(value);
  if (!parsed) return violation(Kind::WrongType, value);
  const auto number = static_cast<double>(*parsed);
  // The parser also accepts "nan" and "inf", but Kafka accepts only Java's spellings.
  if (!std::isfinite(number) && !trimmed(value).ends_with("NaN") && !trimmed(value).ends_with("Infinity"))
    return violation(Kind::WrongType, value);
  if (range.orMinusOne && number == -1) return {};
  if (number < range.min) return violation(Kind::TooSmall, value);
  if (number > range.max) return violation(Kind::TooLarge, value);
  return {};
}

Violation checkReplicas(std::string_view value) {
  const std::vector<std::string> entries = splitList(value);
  if (entries.size() == 1 && entries.front() == "*") return {};
  if (std::all_of(entries.begin(), entries.end(), isReplicaPair)) return {};
  return violation(Kind::NotAReplica, value);
}

Violation checkList(const ConfigRange& range, std::string_view value) {
  if (range.entries == Entries::Addresses || trimmed(value).empty()) return {};
  if (range.entries == Entries::Replicas) return checkReplicas(value);
  Violation unknownEntry;  // empty entries take precedence
  for (std::size_t at = 0; at <= value.size();) {
    const std::size_t comma = std::min(value.find(',', at), value.size());
    const std::string_view entry = trimmed(value.substr(at, comma - at));
    if (entry.empty()) return violation(Kind::EmptyEntry, entry);
    if (!unknownEntry && !isChoice(range, entry)) unknownEntry = violation(Kind::NotAChoice, entry);
    at = comma + 1;
  }
  return unknownEntry;
}

std::string allowedNumbers(std::string_view noun, const ConfigRange& range) {
  if (range.min == -ConfigRange::kUnlimited) return std::string(noun);
  if (range.max == ConfigRange::kUnlimited) return formatted("{}, {} or more", noun, shortestText(range.min));
  return formatted("{} from {} to {}{}", noun, shortestText(range.min), shortestText(range.max),
                   range.orMinusOne ? ", or -1" : "");
}

std::string allowedLists(const ConfigRange& range) {
  if (range.entries == Entries::Addresses) return "a comma-separated list of addresses";
  if (range.entries == Entries::Replicas) return "a comma-separated list of PARTITION:BROKER pairs, or *";
  const std::string_view list = range.nonEmpty ? "a non-empty, comma-separated list" : "a comma-separated list";
  if (range.choices.empty()) return formatted("{} with no empty entries", list);
  return formatted("{} of entries from: {}", list, range.choices);
}

/// Returns 0 for types other than integers.
int integerBits(ConfigType type) {
  switch (type) {
    case ConfigType::Short:
      return 16;
    case ConfigType::Int:
      return 32;
    case ConfigType::Long:
      return 64;
    default:
      return 0;
  }
}

bool isIntegerOfAnySize(std::string_view text) {
  return parseDecimal<double>(text) && trimmed(text).find_first_not_of("+-0123456789") == std::string_view::npos;
}

std::string withTrimmedEntries(std::string_view list) {
  std::string plain;
  for (std::size_t comma = list.find(','); comma != std::string_view::npos; comma = list.find(',')) {
    plain.append(trimmed(list.substr(0, comma))).append(",");
    list.remove_prefix(comma + 1);
  }
  return plain.append(trimmed(list));
}

}  // namespace

std::optional<ConfigViolation> findViolation(const ConfigSpec& spec, std::string_view value) {
  if (spec.range.nonEmpty && trimmed(value).empty()) return violation(Kind::Empty, value);
  switch (spec.type) {
    case ConfigType::Short:
      return checkNumber<std::int16_t>(spec.range, value);
    case ConfigType::Int:
      return checkNumber<std::int32_t>(spec.range, value);
    case ConfigType::Long:
      return checkNumber<std::int64_t>(spec.range, value);
    case ConfigType::Double:
      return checkNumber<double>(spec.range, value);
    case ConfigType::List:
      return checkList(spec.range, value);
    case ConfigType::Boolean:
      if (isChoice(config_ranges::oneOfAnyCase("true, false"), trimmed(value))) return {};
      return violation(Kind::WrongType, value);
    default:
      if (isChoice(spec.range, trimmed(value))) return {};
      return violation(Kind::NotAChoice, value);
  }
}

Status validateValue(const ConfigSpec& spec, std::string_view value, ErrorCode code) {
  const Violation found = findViolation(spec, value);
  if (!found) return {};
  const int bits = integerBits(spec.type);
  const bool overflows = found->kind == Kind::WrongType && bits > 0 && isIntegerOfAnySize(value);
  return fail(code,
              formatted("{}={} is invalid: the value must {}", spec.name,
                        spec.type == ConfigType::Password ? "[hidden]" : value,
                        overflows ? formatted("fit in a signed {}-bit integer", bits) : "be " + allowedText(spec)));
}

std::string plainValue(const ConfigSpec& spec, std::string_view value) {
  value = trimmed(value);
  if (spec.type == ConfigType::Boolean) return lowerCase(value);
  if (spec.type == ConfigType::List && spec.range.entries == Entries::Distinct)
    return joinedWith(splitDistinct(value), ",");
  if (spec.type == ConfigType::List) return withTrimmedEntries(value);
  const auto integer = integerBits(spec.type) > 0 ? parseDecimal<std::int64_t>(value) : std::nullopt;
  const auto real = spec.type == ConfigType::Double ? parseDecimal<double>(value) : std::nullopt;
  if (integer) return std::to_string(*integer);
  return real ? floatText(*real) : std::string(value);
}

std::string allowedText(const ConfigSpec& spec) {
  if (integerBits(spec.type) > 0) return allowedNumbers("an integer", spec.range);
  if (spec.type == ConfigType::Double) return allowedNumbers("a number", spec.range);
  if (spec.type == ConfigType::Boolean) return "true or false";
  if (spec.type == ConfigType::List) return allowedLists(spec.range);
  if (!spec.range.choices.empty()) return formatted("one of: {}", spec.range.choices);
  return spec.range.nonEmpty ? "a non-empty string" : "any string";
}

std::string_view configTypeName(ConfigType type) noexcept {
  static constexpr std::string_view kNames[] = {"UNKNOWN", "BOOLEAN", "STRING", "INT",   "SHORT",
                                                "LONG",    "DOUBLE",  "LIST",   "CLASS", "PASSWORD"};
  return kNames[static_cast<std::size_t>(type)];
}

std::string_view nearestKey(std::string_view key, std::span<const std::string_view> known) {
  // The case, the kind of separator and a forgotten unit do not count as typos.
  const auto plainOf = [](std::string_view name) {
    std::string plain = lowerCase(name);
    std::replace_if(plain.begin(), plain.end(), [](char c) { return c == '_' || c == '-'; }, '.');
    if (plain.ends_with(".ms")) plain.resize(plain.size() - 3);
    return plain;
  };
  const std::string word = plainOf(key);
  for (const std::string_view name : known)
    if (plainOf(name) == word) return name;
  // More edits reach other words: "offers" is 2 from "orders", and "orders.created" is 3 from "orders.updated".
  std::size_t maxEdits = 2;
  if (key.size() < 8) maxEdits = 1;
  if (key.size() < 3) maxEdits = 0;
  return nearestWord(key, known, maxEdits);
}

}  // namespace klamm
