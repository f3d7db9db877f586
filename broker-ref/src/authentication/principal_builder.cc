#include "authentication/principal_builder.h"

#include <re2/re2.h>

#include <algorithm>
#include <optional>
#include <utility>

#include "base/format.h"
#include "base/text.h"

namespace klamm::broker::authentication {

/// Text with references to numbered values, as in "$1@$0".
struct TextTemplate {
  struct Piece {
    std::string text = {};
    std::optional<std::size_t> value = {};  ///< follows the text
  };
  std::vector<Piece> pieces = {Piece()};

  void addValue(std::size_t number) {
    pieces.back().value = number;
    pieces.emplace_back();
  }
  [[nodiscard]] std::string filled(const std::vector<re2::StringPiece>& values) const {
    std::string result;
    for (const Piece& piece : pieces) {
      result += piece.text;
      if (piece.value) result.append(values[*piece.value].begin(), values[*piece.value].end());
    }
    return result;
  }
};

struct MappingRule {
  std::size_t components = 0;        ///< Kerberos: the parts of the name before the realm
  TextTemplate format = {};          ///< Kerberos: builds the text that the rest of the rule works on
  std::shared_ptr<RE2> filter = {};  ///< must match the whole text, if set
  std::shared_ptr<RE2> from = {};    ///< what to replace, if set
  TextTemplate to = {};
  bool replacesAll = false;
  std::string letterCase = {};  ///< "L", "U" or empty
};

namespace {

using RulePointer = std::shared_ptr<const MappingRule>;

[[nodiscard]] re2::StringPiece pieceOf(std::string_view text) { return {text.data(), text.size()}; }
[[nodiscard]] bool isDigit(char c) noexcept { return c >= '0' && c <= '9'; }

[[nodiscard]] Result<std::shared_ptr<RE2>> compile(const std::string& pattern) {
  static const RE2 kJavaNamedGroup(R"(((?:^|[^\\])(?:\\\\)*)\(\?<([A-Za-z]))");
  std::string translated = pattern;
  while (RE2::Replace(&translated, kJavaNamedGroup, R"(\1(?P<\2)")) {
  }
  auto compiled = std::make_shared<RE2>(translated, RE2::Quiet);
  if (compiled->ok()) return compiled;
  return fail(ErrorCode::InvalidConfig,
              formatted("the pattern {} is not valid in RE2: {}", pattern, compiled->error()));
}

/// Parses the replacement of Java's String.replaceAll(): $1, ${name}, and a backslash before a literal character.
[[nodiscard]] Result<TextTemplate> parseReplacement(std::string_view text, const RE2& pattern) {
  const auto groups = static_cast<std::size_t>(pattern.NumberOfCapturingGroups());
  const auto noGroup = fail(ErrorCode::InvalidConfig, formatted("{} refers to a group that its pattern lacks", text));
  TextTemplate result;
  for (std::size_t at = 0; at < text.size();) {
    const char c = text[at];
    ++at;
    if (c == '\\' && at < text.size()) {
      result.pieces.back().text += text[at];
      ++at;
    } else if (c != '$') {
      result.pieces.back().text += c;
    } else if (const std::size_t end = text.find('}', at); text.substr(at).starts_with('{') && end != text.npos) {
      const auto named = pattern.NamedCapturingGroups().find(std::string(text.substr(at + 1, end - at - 1)));
      if (named == pattern.NamedCapturingGroups().end()) return noGroup;
      result.addValue(static_cast<std::size_t>(named->second));
      at = end + 1;
    } else {
      // Digits belong to the number for as long as there is such a group.
      std::optional<std::size_t> number;
      for (; at < text.size() && isDigit(text[at]); ++at) {
        const std::size_t longer = number.value_or(0) * 10 + static_cast<std::size_t>(text[at] - '0');
        if (longer > groups) break;
        number = longer;
      }
      if (!number) return noGroup;
      result.addValue(*number);
    }
  }
  return result;
}

/// Parses a Kerberos rule's format, in which $0 is the realm and $1 the first component.
[[nodiscard]] Result<TextTemplate> parseFormat(std::string_view text, std::size_t components) {
  TextTemplate result;
  for (std::size_t at = 0; at < text.size();) {
    const char c = text[at];
    ++at;
    if (c != '$') {
      result.pieces.back().text += c;
      continue;
    }
    const std::size_t end = std::min(text.find_first_not_of("0123456789", at), text.size());
    const auto number = parseDecimal<std::size_t>(text.substr(at, end - at));
    if (!number || *number > components)
      return fail(ErrorCode::InvalidConfig, formatted("{} refers to a component that the rule lacks", text));
    result.addValue(*number);
    at = end;
  }
  return result;
}

/// Like Java, and unlike RE2::GlobalReplace(), this also replaces an empty match right after another match.
[[nodiscard]] std::string replaced(std::string_view text, const MappingRule& rule) {
  std::vector<re2::StringPiece> groups(static_cast<std::size_t>(rule.from->NumberOfCapturingGroups()) + 1);
  std::string result;
  std::size_t copied = 0;
  for (std::size_t at = 0; at <= text.size();) {
    const bool isFound = rule.from->Match(pieceOf(text), at, text.size(), RE2::UNANCHORED, groups.data(),
                                          static_cast<int>(groups.size()));
    if (!isFound) break;
    const auto begin = static_cast<std::size_t>(groups[0].data() - text.data());
    result.append(text.substr(copied, begin - copied)).append(rule.to.filled(groups));
    copied = begin + groups[0].size();
    if (!rule.replacesAll) break;
    at = copied + (groups[0].empty() ? 1 : 0);
    while (at < text.size() && (text[at] & 0xC0) == 0x80) ++at;  // stay between characters
  }
  return result.append(text.substr(copied));
}

/// Returns nullopt if the rule does not match.
[[nodiscard]] std::optional<std::string> applyRule(const MappingRule& rule, std::string_view text) {
  if (rule.filter && !RE2::FullMatch(pieceOf(text), *rule.filter)) return std::nullopt;
  std::string name = rule.from ? replaced(text, rule) : std::string(text);
  if (rule.letterCase == "L") return lowerCase(name);
  for (char& c : name) {
    if (rule.letterCase == "U" && c >= 'a' && c <= 'z') c = static_cast<char>(c - 'a' + 'A');
  }
  return name;
}

[[nodiscard]] Result<RulePointer> parseKerberosRule(const std::string& text) {
  static const RE2 kSyntax(R"(RULE:\[(\d+):([^\]]*)\](\(([^)]*)\))?(s/([^/]*)/([^/]*)/(g)?)?/?(L|U)?)");
  if (text == "DEFAULT") return RulePointer();
  MappingRule rule;
  std::string format, hasFilter, filter, hasReplacement, from, to, global;  // NOLINT(readability-isolate-declaration)
  if (!RE2::FullMatch(text, kSyntax, &rule.components, &format, &hasFilter, &filter, &hasReplacement, &from, &to,
                      &global, &rule.letterCase))
    return fail(ErrorCode::InvalidConfig, text + " is neither DEFAULT nor RULE:[N:FORMAT](PATTERN)s/FROM/TO/");
  KLAMM_TRY_ASSIGN(rule.format, parseFormat(format, rule.components));
  if (!hasFilter.empty()) {
    KLAMM_TRY_ASSIGN(rule.filter, compile(filter));
  }
  if (!hasReplacement.empty()) {
    KLAMM_TRY_ASSIGN(rule.from, compile(from));
    KLAMM_TRY_ASSIGN(rule.to, parseReplacement(to, *rule.from));
  }
  rule.replacesAll = !global.empty();
  return std::make_shared<const MappingRule>(std::move(rule));
}

/// Takes one rule and its comma from `rest`. A rule may contain commas.
[[nodiscard]] Result<RulePointer> takeCertificateRule(re2::StringPiece& rest) {
  static const RE2 kDefault(R"(DEFAULT\s*(?:,|$))");
  static const RE2 kSyntax(R"(RULE:((?:\\.|[^\\/])*)/((?:\\.|[^\\/])*)/([LU]?)\s*(?:,|$))");
  if (RE2::Consume(&rest, kDefault)) return RulePointer();
  MappingRule rule{.replacesAll = true};
  std::string pattern;
  std::string replacement;
  if (!RE2::Consume(&rest, kSyntax, &pattern, &replacement, &rule.letterCase)) {
    return fail(ErrorCode::InvalidConfig,
                std::string(rest.data(), rest.size()) + " is neither DEFAULT nor RULE:PATTERN/REPLACEMENT/");
  }
  KLAMM_TRY_ASSIGN(rule.from, compile(pattern));
  KLAMM_TRY_ASSIGN(rule.to, parseReplacement(replacement, *rule.from));
  rule.filter = rule.from;
  return std::make_shared<const MappingRule>(std::move(rule));
}

}  // namespace

Result<PrincipalBuilder> PrincipalBuilder::forCertificates(std::string_view rules) {
  static const RE2 kSeparators(R"([\s,]*)");
  Rules parsed;
  for (re2::StringPiece rest = pieceOf(rules); RE2::Consume(&rest, kSeparators) && !rest.empty();) {
    const auto rule = takeCertificateRule(rest);
    if (!rule) return fail(ErrorCode::InvalidConfig, "ssl.principal.mapping.rules: " + rule.error().context());
    parsed.push_back(*rule);
  }
  return PrincipalBuilder(std::move(parsed));
}

Result<PrincipalBuilder> PrincipalBuilder::forKerberos(std::string_view rules) {
  Rules parsed;
  for (const std::string& text : splitList(rules)) {
    const auto rule = parseKerberosRule(text);
    if (!rule)
      return fail(ErrorCode::InvalidConfig, "sasl.kerberos.principal.to.local.rules: " + rule.error().context());
    parsed.push_back(*rule);
  }
  return PrincipalBuilder(std::move(parsed));
}

Result<std::string> PrincipalBuilder::nameOfSubject(std::string_view subject) const {
  for (const RulePointer& rule : rules_) {
    if (!rule) return std::string(subject);
    if (auto name = applyRule(*rule, subject)) return *std::move(name);
  }
  return fail(ErrorCode::SaslAuthenticationFailed,
              formatted("no rule in ssl.principal.mapping.rules matches {}", subject));
}

Result<std::string> PrincipalBuilder::nameOfPrincipal(std::string_view principal, std::string_view defaultRealm) const {
  static const RE2 kSyntax("([^/@]*)(?:/([^/@]*))?@([^/@]*)");
  const auto refuse = [&](std::string_view reason) {
    return fail(ErrorCode::SaslAuthenticationFailed,
                formatted("sasl.kerberos.principal.to.local.rules has {} for {}", reason, principal));
  };
  std::vector<re2::StringPiece> parts(3);  // realm, name, host
  if (!RE2::FullMatch(pieceOf(principal), kSyntax, &parts[1], &parts[2], &parts[0])) return refuse("no rule");
  const std::size_t components = principal.find('/') == principal.npos ? 1 : 2;
  for (const RulePointer& rule : rules_) {
    if (!rule && parts[0] == pieceOf(defaultRealm)) return std::string(parts[1].data(), parts[1].size());
    if (!rule || rule->components != components) continue;
    auto name = applyRule(*rule, rule->format.filled(parts));
    if (name && name->find_first_of("/@") != std::string::npos) return refuse("a rule that leaves / or @ in the name");
    if (name) return *std::move(name);
  }
  return refuse("no rule");
}

}  // namespace klamm::broker::authentication
