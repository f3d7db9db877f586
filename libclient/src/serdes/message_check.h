#pragma once
// Checks that a Protobuf record holds the message type that the application expects.
//
// A Protobuf payload does not name its type, and one of another type usually parses without an error, into the wrong
// fields. But the record's message path (wire_format.h) gives the type's position in the writer's schema. This file
// finds the positions of the expected type and its former names in that schema, and compares them.

#include <klamm/detail/schema_serdes.h>

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "serdes/schema_source.h"
#include "serdes/wire_format.h"

namespace klamm::serdes {

/// The names and nesting of the messages in a .proto file. It scans the text itself, because this library does not link
/// libprotobuf, and not every registry can return a descriptor. Any text is safe; a malformed one gives a partial list.
/// Threading: immutable.
class ProtoOutline {
 public:
  using Path = std::vector<std::int32_t>;

  explicit ProtoOutline(std::string_view text);

  /// Takes a name with or without the package. Returns an empty path if there is no such message. Java counts only the
  /// declared messages, while protoc's descriptors also have one for each map and group.
  [[nodiscard]] Path find(std::string_view wanted, bool countsImplicit) const;
  /// Counts as Java does. Returns an empty name if there is no such message.
  [[nodiscard]] std::string nameAt(const Path& path) const;
  [[nodiscard]] bool isEmpty() const noexcept { return messages_.size() == 1; }

 private:
  struct Message {
    std::string name = {};
    std::int32_t implicitBefore = 0;  ///< among its siblings
    std::int32_t implicitInside = 0;
    std::vector<std::size_t> nested = {};
  };

  std::string package_;
  std::vector<Message> messages_{1};  ///< the first one stands for the file
};

/// For the records of one schema. Threading: immutable.
class MessageCheck {
 public:
  MessageCheck(const SchemaSource& writer, const detail::ExpectedMessage& expected);

  /// Like Frame::takeMessagePath(), but fails with SchemaMismatch if the record holds another message.
  [[nodiscard]] Status takePath(Frame& frame) const;

 private:
  std::string name_;
  ProtoOutline outline_;
  std::vector<ProtoOutline::Path> paths_;  ///< those that pass
  Bytes encodedPath_;                      ///< the first of them
};

}  // namespace klamm::serdes
