#include "security/jaas_config.h"

#include <algorithm>

#include "base/format.h"
#include "base/text.h"

namespace klamm::security {
namespace {

/// Splits the text as Java's StreamTokenizer does with Kafka's settings.
class JaasScanner {
 public:
  explicit JaasScanner(std::string_view text, bool isFile = false) : text_(text), isFile_(isFile) {}

  [[nodiscard]] std::size_t position() const noexcept { return at_; }

  [[nodiscard]] bool atEnd() {
    skipBlanks();
    return at_ == text_.size();
  }

  [[nodiscard]] bool take(char symbol) {
    if (atEnd() || text_[at_] != symbol) return false;
    ++at_;
    return true;
  }

  /// Reads a word or a quoted string. `expectation` names it in the error.
  [[nodiscard]] Result<std::string> text(std::string_view expectation) {
    if (atEnd()) return expected(expectation);
    if (text_[at_] == '"' || text_[at_] == '\'') return quoted();
    const std::size_t start = at_;
    while (at_ < text_.size() && isWordCharacter(text_[at_])) ++at_;
    if (at_ == start) return expected(expectation);
    return std::string(text_.substr(start, at_ - start));
  }

  [[nodiscard]] std::unexpected<Error> expected(std::string_view expectation) const {
    if (isFile_) {
      const auto line = std::ranges::count(text_.substr(0, at_), '\n') + 1;
      return fail(ErrorCode::InvalidClientConfig, formatted("line {}: expected {}", line, expectation));
    }
    return fail(ErrorCode::InvalidClientConfig, formatted("sasl.jaas.config: expected {} at character {}; the form is "
                                                          "LOGIN_MODULE required NAME=\"VALUE\" ...;",
                                                          expectation, at_ + 1));
  }

 private:
  static bool isWordCharacter(char c) {
    return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') ||
           static_cast<unsigned char>(c) >= 0x80 || std::string_view("._-$*").find(c) != std::string_view::npos;
  }

  char takeCharacter() {
    ++at_;
    return text_[at_ - 1];
  }
  void skipPast(std::string_view end, std::size_t from) {
    const std::size_t found = text_.find(end, from);
    at_ = found == std::string_view::npos ? text_.size() : found + end.size();
  }

  void skipBlanks() {
    while (at_ < text_.size()) {
      if (static_cast<unsigned char>(text_[at_]) <= ' ')
        ++at_;
      else if (text_.substr(at_).starts_with("/*"))
        skipPast("*/", at_ + 2);
      else if (text_.substr(at_).starts_with("//"))
        skipPast("\n", at_ + 2);
      else
        return;
    }
  }

  Result<std::string> quoted() {
    const char quote = takeCharacter();
    std::string value;
    while (at_ < text_.size() && text_[at_] != '\n' && text_[at_] != '\r') {
      const char c = takeCharacter();
      if (c == quote) return value;
      if (c == '\\' && at_ < text_.size())
        appendEscaped(value);
      else
        value += c;
    }
    return expected("a closing quote");
  }

  void appendEscaped(std::string& value) {
    const auto isOctal = [](char c) { return c >= '0' && c <= '7'; };
    const char first = takeCharacter();
    if (!isOctal(first)) {
      const std::size_t known = std::string_view("abfnrtv").find(first);
      value += known == std::string_view::npos ? first : "\a\b\f\n\r\t\v"[known];
      return;
    }
    unsigned code = static_cast<unsigned>(first - '0');
    for (int more = first <= '3' ? 2 : 1; more > 0 && at_ < text_.size() && isOctal(text_[at_]); --more) {
      const char digit = takeCharacter();
      code = code * 8 + static_cast<unsigned>(digit - '0');
    }
    if (code >= 0x80) value += static_cast<char>(0xC0 | (code >> 6));  // UTF-8
    value += static_cast<char>(code >= 0x80 ? 0x80 | (code & 0x3F) : code);
  }

  std::string_view text_;
  bool isFile_;
  std::size_t at_ = 0;
};

Result<JaasConfig> readLoginModule(JaasScanner& scanner) {
  constexpr std::string_view kFlags[] = {"required", "requisite", "sufficient", "optional"};
  JaasConfig config;
  KLAMM_TRY_ASSIGN(config.module, scanner.text("a login module"));
  KLAMM_TRY_ASSIGN(const std::string flag, scanner.text("the word required"));
  if (std::find(std::begin(kFlags), std::end(kFlags), lowerCase(flag)) == std::end(kFlags))
    return scanner.expected("the word required");
  while (!scanner.take(';')) {
    KLAMM_TRY_ASSIGN(std::string name, scanner.text("an option or a semicolon"));
    if (!scanner.take('=')) return scanner.expected("an equals sign");
    KLAMM_TRY_ASSIGN(config.options[std::move(name)], scanner.text("a value in quotes"));
  }
  return config;
}

}  // namespace

Result<std::map<std::string, std::vector<std::string>>> parseJaasFile(std::string_view text) {
  std::map<std::string, std::vector<std::string>> sections;
  for (JaasScanner scanner(text, /*isFile=*/true); !scanner.atEnd();) {
    KLAMM_TRY_ASSIGN(const std::string name, scanner.text("the name of a section"));
    if (!scanner.take('{')) return scanner.expected("an opening brace");
    std::vector<std::string>& modules = sections[name];
    while (!scanner.take('}')) {
      const std::size_t start = scanner.position();
      KLAMM_TRY(readLoginModule(scanner));
      modules.emplace_back(text.substr(start, scanner.position() - start));
    }
    if (!scanner.take(';')) return scanner.expected("a semicolon");
  }
  return sections;
}

Result<JaasConfig> JaasConfig::parse(std::string_view text) {
  JaasScanner scanner(text);
  KLAMM_TRY_ASSIGN(JaasConfig config, readLoginModule(scanner));
  if (!scanner.atEnd()) return scanner.expected("only one login module, but more follows");
  return config;
}

std::string_view JaasConfig::moduleName() const noexcept {
  return std::string_view(module).substr(module.rfind('.') + 1);
}

std::optional<std::string> JaasConfig::option(std::string_view name) const {
  const auto found = options.find(name);
  return found == options.end() ? std::nullopt : std::optional(found->second);
}

std::string jaasQuoted(std::string_view value) {
  std::string text = "\"";
  for (const char c : value) {
    if (c == '"' || c == '\\' || c == '\n' || c == '\r') text += '\\';
    if (c == '\n')
      text += 'n';
    else if (c == '\r')
      text += 'r';
    else
      text += c;
  }
  return text + '"';
}

}  // namespace klamm::security
