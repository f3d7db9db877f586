// Prints the public value types with <<.

#include <klamm/error.h>
#include <klamm/record.h>

#include <ostream>
#include <utility>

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

std::ostream& operator<<(std::ostream& out, ErrorCode code) {
  return out << errorName(code) << " (" << static_cast<int>(code) << ')';
}

std::ostream& operator<<(std::ostream& out, const Error& error) { return out << format_as(error); }

std::ostream& operator<<(std::ostream& out, const TopicPartition& partition) { return out << partition.toString(); }

std::ostream& operator<<(std::ostream& out, const TopicPartitions& partitions) {
  out << '[';
  for (const TopicPartition& partition : partitions) out << (&partition == partitions.data() ? "" : ", ") << partition;
  return out << ']';
}

std::ostream& operator<<(std::ostream& out, const OffsetAndMetadata& offset) {
  out << offset.offset;
  if (offset.leaderEpoch) out << " (epoch " << *offset.leaderEpoch << ')';
  if (!offset.metadata.empty()) out << " '" << offset.metadata << '\'';
  return out;
}

std::ostream& operator<<(std::ostream& out, const OffsetMap& offsets) { return printOffsets(out, offsets); }

std::ostream& operator<<(std::ostream& out, const std::map<TopicPartition, std::int64_t>& offsets) {
  return printOffsets(out, offsets);
}

std::ostream& operator<<(std::ostream& out, const OffsetAndTimestamp& found) {
  return out << OffsetAndMetadata{found.offset, found.leaderEpoch} << " at " << found.timestamp << " ms";
}

std::ostream& operator<<(std::ostream& out, const RecordMetadata& sent) {
  return out << sent.topic << '-' << sent.partition << '@' << sent.offset;
}

}  // namespace klamm
