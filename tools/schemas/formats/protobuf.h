#pragma once
// The parts of the Protobuf format. Only the protobuf_*.cc sources include this, and only they need libprotobuf.

#include <google/protobuf/descriptor.h>
#include <google/protobuf/descriptor.pb.h>

#include <optional>

#include "schemas/formats/formats.h"

namespace klamm::formats {

namespace pb = google::protobuf;
using Field = pb::FieldDescriptor;

/// A file, in a pool with its imports. Threading: immutable, so thread-safe.
struct ProtoFile {
  std::unique_ptr<pb::DescriptorPool> pool;
  const pb::FileDescriptor* file = nullptr;
  bool countedMapEntries = false;  ///< true if a map entry got a placeholder
};

/// Parses and links a .proto file, or a descriptor in base64. Keeps options that nothing declares, as Confluent does.
/// Calls addPlaceholders() for the file itself.
[[nodiscard]] Result<ProtoFile> loadProto(std::string_view text,
                                          const std::vector<serdes::SchemaSource::Import>& imports,
                                          bool normalize = false);

/// Adds empty messages to a file, so that each real message keeps its index. Returns true if a map entry got one.
///
/// A record names its message by an index. A map field or a group implicitly declares a message too, and clients count
/// these differently. A writer counts all messages in the schema that it registers. In a descriptor, those include map
/// entries and groups, and Java declares map entries in its texts too. Java's readers count only the `message`
/// declarations in the text that we print. So each implicit type that comes before a real message gets a placeholder:
///
///     the writer's descriptor    0: LabelsEntry (implicit)    1: Line
///     our printed text           0: an empty placeholder      1: Line
///
/// Confluent's registry prints the entry itself instead, but protoc and Go's client refuse such a text. With
/// `normalize`, Java's writers do not count map entries.
bool addPlaceholders(pb::FileDescriptorProto& file, bool isDescriptor, bool normalize);
/// Returns the type that a placeholder stands for, or null for any other message.
[[nodiscard]] const pb::Descriptor* typeOfPlaceholder(const pb::Descriptor& type);
/// Returns true for the option map_entry, in any spelling.
[[nodiscard]] bool namesMapEntry(const pb::UninterpretedOption::NamePart& name);
/// Moves map entries and groups after the other messages, so that an index means the same as in Java.
void orderAsJava(pb::FileDescriptorProto& file);

/// Returns libprotobuf's own google/protobuf/ file of this name, or null. A reference cannot replace it.
[[nodiscard]] const pb::FileDescriptor* standardProto(std::string_view name);
/// Returns the text of a confluent/ or google/type/ file. Confluent's clients import these without registering them.
[[nodiscard]] std::optional<std::string> knownProto(std::string_view name);

/// Prints a .proto file in which each message keeps its index. `normalize` sorts imports, fields and enum values.
[[nodiscard]] std::string printProto(const pb::FileDescriptor& file, bool normalize);
/// Prints a .proto file in which the places of maps and groups have no effect. Java's printer does not keep them.
[[nodiscard]] std::string printProtoIdentity(const pb::FileDescriptor& file);
[[nodiscard]] std::vector<std::string> compareProtos(const pb::FileDescriptor& reader,
                                                     const pb::FileDescriptor& writer);

/// These two implement https://protobuf.dev/programming-guides/json/. libprotobuf 3.21's converter drops groups, and
/// limits neither its output nor the nesting of Any. From JSON, it also drops the nulls of a list.
[[nodiscard]] Result<std::string> protoToJson(const pb::Descriptor& type, std::string_view payload,
                                              std::size_t maxBytes);
[[nodiscard]] Result<std::string> protoFromJson(const pb::Descriptor& type, std::string_view json);

/// Returns all messages of a file, outer ones first, without map entries and placeholders.
[[nodiscard]] std::vector<const pb::Descriptor*> messagesOf(const pb::FileDescriptor& file);
/// Turns "by_name" into "byName".
[[nodiscard]] std::string defaultJsonName(std::string_view name);
/// Returns a field's type as a .proto file spells it.
[[nodiscard]] std::string typeOf(const Field& field);

/// Collects a descriptor's children: childrenOf(message, &Descriptor::field, message.field_count()).
template <class Parent, class Child>
[[nodiscard]] std::vector<const Child*> childrenOf(const Parent& parent, const Child* (Parent::*at)(int) const,
                                                   int count) {
  std::vector<const Child*> children(count);
  for (int i = 0; i < count; ++i) children[i] = (parent.*at)(i);
  return children;
}
template <class Parent>
[[nodiscard]] std::vector<const Field*> fieldsOf(const Parent& parent) {
  return childrenOf(parent, &Parent::field, parent.field_count());
}

}  // namespace klamm::formats
