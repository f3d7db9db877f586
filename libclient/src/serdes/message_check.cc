#include "serdes/message_check.h"

#include <algorithm>

#include "base/encoding.h"
#include "base/format.h"
#include "base/peer_text.h"
#include "base/read_text.h"

namespace klamm::serdes {
namespace {

/// Removes and returns the next word, string or symbol. Returns an empty one at the end.
std::string_view takeProtoToken(std::string_view& text) {
  const auto take = [&](std::size_t size) {
    const std::string_view token = text.substr(0, size);
    text.remove_prefix(token.size());
    return token;
  };
  for (;;) {
    take(text.find_first_not_of(" \t\r\n\v\f"));
    if (text.starts_with("//"))
      take(text.find('\n'));
    else if (text.starts_with("/*"))
      take(std::min(text.find("*/", 2), text.size()) + 2);
    else
      break;
  }
  if (text.starts_with('"') || text.starts_with('\'')) {
    std::size_t end = 1;
    while (end < text.size() && text[end] != text[0]) end += text[end] == '\\' ? 2U : 1U;
    return take(end + 1);
  }
  constexpr std::string_view kLetters = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_.";
  return take(std::max<std::size_t>(text.find_first_not_of(kLetters), 1));
}

/// Some registries return a descriptor as it was registered.
ProtoOutline outlineOf(const std::string& text, detail::OutlineProtobuf outline) {
  const auto descriptor = fromBase64(text);
  return descriptor ? ProtoOutline(outline(*descriptor)) : ProtoOutline(text);
}

/// Returns the names under which a writer's schema may have the expected message.
std::vector<std::string> namesIn(const SchemaSource& writer, const detail::ExpectedMessage& expected) {
  const auto hasIt = [&](const SchemaSource::Import& import) {
    const ProtoOutline outline = outlineOf(import.text, expected.outline);
    return outline.nameAt(outline.find(expected.name, /*countsImplicit=*/false)) == expected.name;
  };
  std::vector<std::string> names = expected.formerNames;
  // A message that wraps the expected one may have the same name in another package.
  if (std::ranges::none_of(writer.imports, hasIt))
    names.insert(names.begin(), expected.name.substr(expected.package.empty() ? 0 : expected.package.size() + 1));
  return names;
}

}  // namespace

ProtoOutline::ProtoOutline(std::string_view text) {
  text = withoutByteOrderMark(text);
  std::vector<std::size_t> open{0};
  std::size_t otherBlocks = 0;  // inside the innermost message: enums, oneofs, options and so on
  std::vector<std::string_view> words;
  for (std::string_view token = takeProtoToken(text); !token.empty(); token = takeProtoToken(text)) {
    if (token != "{" && token != "}" && token != ";") {
      words.push_back(token);
      continue;
    }
    const auto has = [&](std::size_t at, std::string_view word) { return at < words.size() && words[at] == word; };
    Message& scope = messages_[open.back()];
    if (token == "{" && otherBlocks == 0 && words.size() == 2 && has(0, "message")) {
      scope.nested.push_back(messages_.size());
      open.push_back(messages_.size());
      messages_.push_back({std::string(words[1]), scope.implicitInside});
    } else if (token == "}") {
      if (otherBlocks > 0)
        --otherBlocks;
      else if (open.size() > 1)
        open.pop_back();
    } else {
      if ((has(0, "map") && has(1, "<")) || (token == "{" && (has(0, "group") || has(1, "group")) && words.size() > 3))
        ++scope.implicitInside;
      if (has(0, "package") && open.size() == 1 && otherBlocks == 0)
        package_ = formatted("{}.", joinedWith(std::span(words).subspan(1), ""));
      if (token == "{") ++otherBlocks;
    }
    words.clear();
  }
}

ProtoOutline::Path ProtoOutline::find(std::string_view wanted, bool countsImplicit) const {
  if (wanted.starts_with(package_)) wanted.remove_prefix(package_.size());
  Path path;
  const Message* scope = &messages_[0];
  for (std::size_t start = 0; start <= wanted.size(); start += scope->name.size() + 1) {
    const std::string_view name = wanted.substr(start, wanted.find('.', start) - start);
    const auto& nested = scope->nested;
    const auto found = std::ranges::find_if(nested, [&](std::size_t at) { return messages_[at].name == name; });
    if (found == nested.end()) return {};
    scope = &messages_[*found];
    path.push_back(static_cast<std::int32_t>(found - nested.begin()) + (countsImplicit ? scope->implicitBefore : 0));
  }
  return path;
}

std::string ProtoOutline::nameAt(const Path& path) const {
  std::string name = package_;
  const Message* scope = &messages_[0];
  for (const std::int32_t index : path) {
    if (index >= std::ssize(scope->nested)) return {};
    if (scope != &messages_[0]) name += '.';
    scope = &messages_[scope->nested[static_cast<std::size_t>(index)]];
    name += scope->name;
  }
  return name;
}

MessageCheck::MessageCheck(const SchemaSource& writer, const detail::ExpectedMessage& expected)
    : name_(expected.name), outline_(outlineOf(writer.text, expected.outline)) {
  for (const std::string& name : namesIn(writer, expected)) {
    ProtoOutline::Path path = outline_.find(name, /*countsImplicit=*/false);
    if (path.empty()) continue;
    paths_.push_back(std::move(path));
    // A registry that folds a descriptor's map entries back into maps shifts the writer's indexes.
    path = outline_.find(name, /*countsImplicit=*/true);
    if (outline_.nameAt(path).empty()) paths_.push_back(std::move(path));
  }
  if (paths_.empty()) return;
  const Bytes prefix = SchemaTag::of({}, WireForm::Prefix, paths_[0])->bytes;
  encodedPath_.assign(prefix.begin() + kIdSize, prefix.end());
}

Status MessageCheck::takePath(Frame& frame) const {
  if (!paths_.empty() && asText(frame.restOfHeader.value_or(frame.payload)).starts_with(asText(encodedPath_)))
      [[likely]]
    return frame.takeMessagePath(nullptr);
  ProtoOutline::Path path;
  KLAMM_TRY(frame.takeMessagePath(&path));
  if (std::ranges::find(paths_, path) != paths_.end()) return {};
  const std::string found = outline_.nameAt(path);
  if (!found.empty())
    return fail(ErrorCode::SchemaMismatch,
                formatted("the record holds the message {}, not {}; if that is a former name, pass it to "
                          "protobufDeserializer()",
                          printableText(found), name_));
  if (outline_.isEmpty()) return fail(ErrorCode::SchemaMismatch, "the record's schema has no message " + name_);
  return fail(ErrorCode::SerializationFailed, "the record's Protobuf message indexes name no message of its schema");
}

}  // namespace klamm::serdes
