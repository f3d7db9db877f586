// Prints the public value types with << and std::format.

#include <klamm/error.h>
#include <klamm/metadata.h>
#include <klamm/record.h>

#include <ostream>
#include <ranges>
#include <utility>

#include "base/format.h"

namespace klamm {
namespace {

template <class Offsets>
std::ostream& printOffsets(std::ostream& out, const Offsets& offsets) {
  const char* separator = "";
  out << '{';
  for (const auto& [partition, offset] : offsets) out << std::exchange(separator, ", ") << partition << '=' << offset;
  return out << '}';
}

}  // namespace

namespace detail {

std::string printed(ErrorCode code) { return formatted("{} ({})", errorName(code), static_cast<int>(code)); }

std::string printed(const Error& error) { return error ? error.message() : "no error"; }

std::string printed(const Header& header) {
  // "?" escapes the bytes that are not text.
  return header.value ? formatted("{}={:?}", header.key, asText(*header.value)) : formatted("{}=null", header.key);
}

std::string printed(const Node& node) { return formatted("{}:{} (id {})", node.host, node.port, node.id); }

std::string printed(const OffsetAndMetadata& offset) {
  std::string text = std::to_string(offset.offset);
  if (offset.leaderEpoch) appendFormatted(text, " (epoch {})", *offset.leaderEpoch);
  if (!offset.metadata.empty()) appendFormatted(text, " '{}'", offset.metadata);
  return text;
}

std::string printed(const OffsetAndTimestamp& found) {
  return formatted("{} at {} ms", OffsetAndMetadata{found.offset, found.leaderEpoch}, found.timestamp);
}

std::string printed(const PartitionInfo& info) {
  const auto idsOf = [](const std::vector<Node>& nodes) {
    return joinedWith(std::views::transform(nodes, &Node::id), ", ");
  };
  return formatted("{}-{} (leader {}, replicas [{}], in sync [{}])", info.topic, info.partition,
                   info.leader ? std::to_string(info.leader->id) : "none", idsOf(info.replicas),
                   idsOf(info.inSyncReplicas));
}

std::string printed(const RecordMetadata& sent) {
  return formatted("{}-{}@{}", std::string_view(sent.topic), sent.partition, sent.offset);
}

std::string printed(const TopicPartition& partition) { return partition.toString(); }

}  // namespace detail

std::ostream& operator<<(std::ostream& out, ErrorCode code) { return out << format_as(code); }
std::ostream& operator<<(std::ostream& out, const Error& error) { return out << format_as(error); }
std::ostream& operator<<(std::ostream& out, const TopicPartition& partition) { return out << format_as(partition); }
std::ostream& operator<<(std::ostream& out, const OffsetAndMetadata& offset) { return out << format_as(offset); }
std::ostream& operator<<(std::ostream& out, const OffsetAndTimestamp& found) { return out << format_as(found); }
std::ostream& operator<<(std::ostream& out, const RecordMetadata& sent) { return out << format_as(sent); }

std::ostream& operator<<(std::ostream& out, const TopicPartitions& partitions) {
  return out << '[' << joinedWith(partitions, ", ") << ']';
}

std::ostream& operator<<(std::ostream& out, const OffsetMap& offsets) { return printOffsets(out, offsets); }

std::ostream& operator<<(std::ostream& out, const std::map<TopicPartition, std::int64_t>& offsets) {
  return printOffsets(out, offsets);
}

}  // namespace klamm
