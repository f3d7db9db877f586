#include "common/name_pattern.h"

#include <re2/re2.h>

#include <algorithm>

#include "base/text.h"

namespace klamm::tools {

NamePattern::NamePattern(const std::string& regex) : regex_(std::make_unique<const re2::RE2>(regex, re2::RE2::Quiet)) {}

NamePattern::~NamePattern() = default;

const std::string& NamePattern::error() const noexcept { return regex_->error(); }

bool NamePattern::matches(const std::string& name) const { return regex_->ok() && re2::RE2::FullMatch(name, *regex_); }

std::vector<std::string_view> NamePattern::split(std::string_view text) const {
  const re2::StringPiece whole(text.data(), text.size());
  std::vector<std::string_view> items;
  std::size_t begin = 0;
  re2::StringPiece match;
  for (std::size_t from = 0;
       from < text.size() && regex_->Match(whole, from, text.size(), re2::RE2::UNANCHORED, &match, 1);) {
    const auto at = static_cast<std::size_t>(match.data() - text.data());
    if (at + match.size() > 0) items.push_back(text.substr(begin, at - begin));
    begin = at + match.size();
    from = match.empty() ? begin + 1 : begin;
  }
  items.push_back(text.substr(begin));
  while (begin > 0 && !items.empty() && items.back().empty()) items.pop_back();
  return items;
}

std::vector<std::string> topicEntries(std::string_view text) {
  constexpr const char* kQuotes = "\"' ";
  text = text.substr(0, text.find_last_not_of(kQuotes) + 1);
  return splitList(text.substr(std::min(text.find_first_not_of(kQuotes), text.size())));
}

std::string topicPattern(std::string_view text) {
  const NamePattern topicName("[A-Za-z0-9._-]+");
  std::string pattern;
  for (std::string& entry : topicEntries(text)) {
    if (!pattern.empty()) pattern += '|';
    if (topicName.matches(entry)) entry = re2::RE2::QuoteMeta(entry);
    pattern += entry;
  }
  return pattern;
}

}  // namespace klamm::tools
