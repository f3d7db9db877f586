#include "serdes/json_pattern.h"

#include <re2/re2.h>

#include <algorithm>
#include <bit>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>

#include "base/encoding.h"
#include "base/format.h"
#include "base/text.h"

namespace klamm::serdes {
namespace {

constexpr int kMaxRe2Repeat = 1000;  // also for the product of nested repeats
constexpr int kMaxGroupDepth = 50;
constexpr std::size_t kMaxTranslatedBytes = 100'000;
constexpr int kMaxPatternBytes = 16 << 20;
constexpr int kBytesPerUnit = 256;  // of the budget
constexpr int kMinPatternUnits = 400;
constexpr std::string_view kAnyCharacter = R"(\x00-\x{10FFFF})";
constexpr std::string_view kSpaces =
    R"(\t-\r \xA0\x{1680}\x{2000}-\x{200A}\x{2028}\x{2029}\x{202F}\x{205F}\x{3000}\x{FEFF})";
constexpr std::string_view kNonSpaces =
    R"(\x00-\x08\x0E-\x1F!-\x9F\xA1-\x{167F}\x{1681}-\x{1FFF}\x{200B}-\x{2027}\x{202A}-\x{202E}\x{2030}-\x{205E})"
    R"(\x{2060}-\x{2FFF}\x{3001}-\x{FEFE}\x{FF00}-\x{10FFFF})";

std::unexpected<Error> badPattern(std::string cause) { return fail(ErrorCode::IllegalArgument, std::move(cause)); }
std::unexpected<Error> patternTooLarge() { return badPattern("it is too large for RE2"); }

/// Parses the whole pattern and writes each part in RE2's syntax, so that RE2 never interprets the original.
class PatternTranslator {
 public:
  explicit PatternTranslator(std::string_view pattern) : rest_(pattern) {}

  Result<std::string> run() {
    KLAMM_TRY_ASSIGN(const Fragment whole, alternatives(0));
    if (!rest_.empty()) return badPattern("it has an unmatched ')'");
    // RE2 starts a search at each byte, and would find \B within a character.
    return hasNonBoundary_ ? formatted("^[{}]*(?:{})", kAnyCharacter, whole.text) : whole.text;
  }

  struct RepeatCounts {
    int min = 0;
    int max = 0;
    bool isOpen = false;  ///< then max equals min
  };
  struct CharacterRun {
    std::string pattern;
    RepeatCounts length;
  };
  /// Translates ^x{min,max}$, where x is one character, to ^x*$. The caller checks the length. That is the usual form
  /// of a large repeat, and has no limit this way.
  std::optional<CharacterRun> runWithoutLength() {
    if (!take("^") || rest_.empty() || startsWithAny("()") || startsWithoutCharacter()) return std::nullopt;
    const auto character = atom();
    if (!character || !take("{")) return std::nullopt;
    const auto counts = takeCounts();
    if (!counts || rest_ != "$") return std::nullopt;
    return CharacterRun{'^' + character->text + "*$", *counts};
  }

 private:
  struct Fragment {
    std::string text = {};
    int repeats = 1;  ///< the largest product of nested repeats
  };
  /// One code point, or a set in the syntax of a class's content.
  struct Characters {
    std::uint32_t point = 0;
    std::string set = {};
    [[nodiscard]] std::string text() const { return set.empty() ? formatted("\\x{{{:X}}}", point) : set; }
  };

  bool take(std::string_view prefix) {
    if (!rest_.starts_with(prefix)) return false;
    rest_.remove_prefix(prefix.size());
    return true;
  }

  std::string_view takeWhile(std::string_view allowed) {
    const std::string_view taken = rest_.substr(0, rest_.find_first_not_of(allowed));
    rest_.remove_prefix(taken.size());
    return taken;
  }

  [[nodiscard]] bool startsWithAny(std::string_view characters) const {
    return !rest_.empty() && characters.find(rest_[0]) != std::string_view::npos;
  }

  [[nodiscard]] bool startsWithoutCharacter() const {
    return startsWithAny("|^$") || rest_.starts_with("\\b") || rest_.starts_with("\\B");
  }

  [[nodiscard]] bool startsRepeat() const {
    return startsWithAny("*+?") || (rest_.starts_with('{') && rest_.substr(1, 1).find_first_of(",0123456789") == 0);
  }

  Result<Fragment> alternatives(int depth) {
    if (depth > kMaxGroupDepth) return badPattern("its groups are nested too deeply");
    Fragment all;
    while (!rest_.empty() && rest_[0] != ')') {
      if (all.text.size() > kMaxTranslatedBytes) return patternTooLarge();
      if (startsWithoutCharacter()) {
        hasNonBoundary_ |= rest_.starts_with("\\B");
        const std::string_view same = rest_.substr(0, rest_[0] == '\\' ? 2 : 1);
        all.text += same;
        take(same);
        continue;
      }
      KLAMM_TRY_ASSIGN(Fragment fragment, take("(") ? group(depth) : atom());
      if (startsRepeat()) KLAMM_TRY(repeat(fragment));
      all.text += fragment.text;
      all.repeats = std::max(all.repeats, fragment.repeats);
    }
    return all;
  }

  Result<Fragment> group(int depth) {
    if (startsWithAny("?") && !take("?:")) {
      if (!take("?<") || takeWhile(kNameCharacters).empty() || !take(">"))
        return badPattern("lookahead, lookbehind and flags are not supported");
    }
    KLAMM_TRY_ASSIGN(Fragment inner, alternatives(depth + 1));
    if (!take(")")) return badPattern("it has an unmatched '('");
    inner.text = "(?:" + inner.text + ')';
    return inner;
  }

  Result<Fragment> atom() {
    if (startsRepeat()) return badPattern("it has a misplaced or possessive repeat");
    if (take(".")) return Fragment{R"([^\n\r\x{2028}\x{2029}])"};
    if (take("[")) return characterClass();
    if (rest_[0] == ']' && mayBeInJavaClass_) return badPattern("its brackets are ambiguous; escape the inner ones");
    KLAMM_TRY_ASSIGN(const Characters matched, characters());
    return Fragment{matched.set.empty() ? matched.text() : '[' + matched.set + ']'};
  }

  Result<Fragment> characterClass() {
    const bool isNegated = take("^");
    std::string content;
    while (!take("]")) {
      if (rest_.empty()) return badPattern("it has an unmatched '['");
      if (rest_.starts_with("&&")) return badPattern("'&&' in a class is not supported");
      if (content.size() > kMaxTranslatedBytes) return patternTooLarge();
      mayBeInJavaClass_ |= rest_[0] == '[';
      KLAMM_TRY_ASSIGN(const Characters first, characters());
      content += first.text();
      if (rest_.size() < 2 || rest_[1] == ']' || !take("-")) continue;
      KLAMM_TRY_ASSIGN(const Characters last, characters());
      const bool isRange = first.set.empty() && last.set.empty();  // otherwise the dash means itself
      content += (isRange ? "-" : "\\-") + last.text();
    }
    if (!content.empty()) return Fragment{formatted("[{}{}]", isNegated ? "^" : "", content)};
    mayBeInJavaClass_ = true;
    return Fragment{formatted("[{}{}]", isNegated ? "" : "^", kAnyCharacter)};
  }

  Result<Characters> characters() {
    if (take("\\")) return escape();
    const int length = std::max(1, std::countl_one(static_cast<unsigned char>(rest_[0])));
    std::uint32_t point = static_cast<unsigned char>(rest_[0]) & (length == 1 ? 0x7FU : 0x7FU >> length);
    for (const char next : rest_.substr(1, length - 1)) point = point * 64 + (static_cast<unsigned char>(next) & 0x3FU);
    take(rest_.substr(0, length));
    return Characters{point};
  }

  Result<Characters> escape() {
    if (rest_.empty()) return badPattern("it ends with a backslash");
    const char letter = rest_[0];
    if (letter == '\\' && take("\\")) return Characters{'\\'};
    if (letter == '_' || !startsWithAny(kNameCharacters)) return characters();
    rest_.remove_prefix(1);
    if (const std::size_t at = std::string_view("btnvfr").find(letter); at != std::string_view::npos)
      return Characters{static_cast<std::uint32_t>('\b' + at)};
    if (letter == 'd' || letter == 'D' || letter == 'w' || letter == 'W') return Characters{0, {'\\', letter}};
    if (letter == 's' || letter == 'S') return Characters{0, std::string(letter == 's' ? kSpaces : kNonSpaces)};
    if (letter == 'p' || letter == 'P') return property(letter);
    std::optional<std::uint32_t> point;
    if (letter == '0' && !startsWithAny(kDigits)) point = 0;
    if (letter == 'x') point = hexadecimal(2);
    if (letter == 'u') point = unicodeEscape();
    if (letter == 'c' && startsWithAny(kNameCharacters.substr(0, 52))) {
      point = static_cast<std::uint32_t>(rest_[0]) % 32;
      rest_.remove_prefix(1);
    }
    if (!point) return badPattern(formatted("this use of \\{} is not supported", letter));
    return Characters{*point};
  }

  std::optional<std::uint32_t> hexadecimal(std::size_t count) {
    const auto value = parseHex(rest_, count);
    if (value) rest_.remove_prefix(count);
    return value;
  }

  /// Refuses half a surrogate pair, whose meaning depends on whether an engine matches UTF-16 units.
  std::optional<std::uint32_t> unicodeEscape() {
    const bool hasBraces = take("{");
    const auto first = hexadecimal(hasBraces ? rest_.find('}') : 4);
    if (!first || (hasBraces && !take("}"))) return std::nullopt;
    if (*first < 0xD800 || *first > 0xDFFF) return first;
    const std::uint32_t second = take("\\u") ? hexadecimal(4).value_or(0) : 0;
    if (*first > 0xDBFF || second < 0xDC00 || second > 0xDFFF) return std::nullopt;
    return 0x10000 + (*first - 0xD800) * 0x400 + (second - 0xDC00);
  }

  Result<Characters> property(char letter) {
    const bool isOpened = take("{");
    const bool isScript = take("Script=") || take("sc=");
    std::string_view name = takeWhile(kNameCharacters);
    if (name == "Letter") name = "L";
    // RE2's C lacks the unassigned code points. It refuses names that it does not know.
    const bool isCategory = name.size() <= 2 && name != "Yi";
    if (!isOpened || !take("}") || name == "C" || name == "Any" || isCategory == isScript)
      return badPattern("\\p supports only short categories such as {Lu}, and scripts such as {Script=Greek}");
    ++properties_;
    if (properties_ > kMaxProperties) return patternTooLarge();
    return Characters{0, formatted("\\{}{{{}}}", letter, name)};
  }

  std::optional<RepeatCounts> takeCounts() {
    const auto min = parseDecimal<int>(takeWhile(kDigits));
    const bool hasComma = take(",");
    const bool isOpen = hasComma && rest_.starts_with('}');
    const auto max = hasComma && !isOpen ? parseDecimal<int>(takeWhile(kDigits)) : min;
    if (!min || !max || *max < *min || !take("}")) return std::nullopt;
    return RepeatCounts{*min, *max, isOpen};
  }

  Status repeat(Fragment& fragment) {
    if (!take("{")) {
      fragment.text += rest_[0];
      rest_.remove_prefix(1);
    } else {
      const auto counts = takeCounts();
      if (!counts) return badPattern("it has an invalid repeat");
      KLAMM_TRY(countedRepeat(fragment, *counts));
    }
    take("?");  // laziness does not change whether a text matches
    return {};
  }

  /// Splits a repeat into steps that RE2 accepts. With steps of 3, x{4,11} becomes
  /// x{3}(?:x{3}(?:x{3}x{0,2}|x{0,2})|x{1,2}). A row of x{0,3} would be shorter, but far slower to match.
  static Status countedRepeat(Fragment& fragment, RepeatCounts counts) {
    auto [min, max, isOpen] = counts;
    const int step = kMaxRe2Repeat / fragment.repeats;
    fragment.repeats *= std::clamp(max, 1, step);
    const std::string repeated = std::exchange(fragment.text, {});
    std::string closing;
    while (max > step) {
      fragment.text += formatted("{}{}{{{}}}", min < step ? "(?:" : "", repeated, step);
      if (min < step) closing.insert(0, formatted("|{}{{{},{}}})", repeated, min, step - 1));
      if (fragment.text.size() > kMaxTranslatedBytes) return patternTooLarge();
      max -= step;
      min = std::max(0, min - step);
    }
    fragment.text += formatted("{}{{{},{}}}{}", repeated, min, isOpen ? "" : std::to_string(max), closing);
    return {};
  }

  static constexpr std::string_view kNameCharacters = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_";
  static constexpr std::string_view kDigits = "0123456789";
  static constexpr int kMaxProperties = 100;  // RE2 parses each one slowly

  std::string_view rest_;
  int properties_ = 0;
  bool hasNonBoundary_ = false;
  bool mayBeInJavaClass_ = false;  ///< Java nests classes, and takes a leading ']' literally
};

}  // namespace

Result<JsonPattern> JsonPattern::compile(std::string_view pattern, int& budget) {
  if (budget < 0) return patternTooLarge();
  JsonPattern result;
  std::string translated;
  if (const auto simple = PatternTranslator(pattern).runWithoutLength()) {
    translated = simple->pattern;
    result.minLength_ = static_cast<std::size_t>(simple->length.min);
    if (!simple->length.isOpen) result.maxLength_ = static_cast<std::size_t>(simple->length.max);
  } else {
    KLAMM_TRY_ASSIGN(translated, PatternTranslator(pattern).run());
  }
  RE2::Options options(RE2::Quiet);
  options.set_max_mem(kMaxPatternBytes);
  result.program_ = std::make_shared<const RE2>(translated, options);
  const RE2& program = *result.program_;
  if (!program.ok() && program.error_code() != RE2::ErrorPatternTooLarge) return badPattern(program.error());
  const int units = program.ok() ? kMinPatternUnits + program.ProgramSize() : kBudget + 1;
  budget -= units + static_cast<int>(translated.size());
  if (budget < 0) return patternTooLarge();
  // A value can fill the rest of that memory with RE2's cache of states, so the pattern keeps only what it has paid
  // for.
  if (units >= kMaxPatternBytes / kBytesPerUnit) return result;
  options.set_max_mem(units * kBytesPerUnit);
  if (auto smaller = std::make_shared<const RE2>(translated, options); smaller->ok())
    result.program_ = std::move(smaller);
  else
    budget -= kMaxPatternBytes / kBytesPerUnit;
  return result;
}

bool JsonPattern::isFoundIn(std::string_view text) const {
  const std::size_t length = countCodePoints(text);
  return length >= minLength_ && length <= maxLength_ &&
         RE2::PartialMatch(re2::StringPiece(text.data(), text.size()), *program_);
}

std::size_t countCodePoints(std::string_view text) {
  const auto isFirstByte = [](char byte) { return (static_cast<unsigned char>(byte) & 0xC0U) != 0x80; };
  return static_cast<std::size_t>(std::count_if(text.begin(), text.end(), isFirstByte));
}

int JsonPattern::cost() const { return program_->ProgramSize(); }

}  // namespace klamm::serdes
