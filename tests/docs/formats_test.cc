// Checks the tables in docs/formats.md against the encoders that the client and the broker use.

#include <gtest/gtest.h>

#include <cstdlib>
#include <fstream>
#include <map>
#include <sstream>

#include "base/format.h"
#include "base/text.h"
#include "consumer/group/consumer_protocol.h"
#include "coordinator/group/common/group_records.h"
#include "log/offset_index.h"
#include "log/producer_state.h"
#include "log/transaction_index.h"
#include "protocol/12_heartbeat.h"
#include "protocol/frame.h"
#include "protocol/records/topic_record.h"
#include "protocol/stored_record.h"
#include "support/fakes/memory_disk.h"
#include "support/fixtures/hex.h"
#include "support/fixtures/record_batches.h"

namespace klamm::broker {
namespace {

constexpr std::int64_t kFirstWrite = 1798176940967;
constexpr std::int64_t kSecondWrite = 1798176941107;
constexpr std::int64_t kCommit = 1798176941287;

struct Row {
  std::string offset, field, type, hex, value;
};
struct Table {
  std::string section;
  std::vector<Row> rows;
};
/// The hex dump of each table in a section.
using Dumps = std::vector<std::string>;

Row parseRow(const std::string& line) {
  Row row;
  std::istringstream cells(line.substr(1));
  for (std::string* cell : {&row.offset, &row.field, &row.type, &row.hex, &row.value}) {
    std::string text;
    std::getline(cells, text, '|');
    *cell = trimmed(text);
  }
  std::erase_if(row.hex, [](char c) { return c == '`' || c == ' '; });
  return row;
}

std::vector<Table> readTables() {
  const char* root = std::getenv("KLAMM_TEST_SOURCES");
  std::ifstream page(std::string(root ? root : ".") + "/docs/formats.md");
  std::vector<Table> tables;
  std::string section;
  bool inTable = false;
  for (std::string line; std::getline(page, line);) {
    if (line.starts_with("## ")) section = line.substr(3);
    if (!line.starts_with('|')) {
      inTable = false;
    } else if (line.starts_with("| offset |")) {
      tables.push_back({section, {}});
      inTable = true;
    } else if (inTable && !line.starts_with("|-")) {
      tables.back().rows.push_back(parseRow(line));
    }
  }
  EXPECT_FALSE(tables.empty()) << "cannot read docs/formats.md";
  return tables;
}

/// Decodes a row's bytes as the value column shows them. Returns nothing for checksums and raw bytes.
std::optional<std::string> decodedValue(const Row& row) {
  const Buffer bytes = fromHex(row.hex);
  ByteReader reader(bytes.view());
  const auto number = [&](auto value) { return reader.remaining() == 0 ? std::to_string(value) : "surplus bytes"; };
  const auto rest = [&] { return formatted("\"{}\"", bytes.text().substr(reader.position())); };
  if (row.type == "uint32" || row.type == "bytes") return std::nullopt;
  if (row.type == "int8") return number(reader.read<std::int8_t>().value());
  if (row.type == "int16") return number(reader.read<std::int16_t>().value());
  if (row.type == "int32") return number(reader.read<std::int32_t>().value());
  if (row.type == "int64") return number(reader.read<std::int64_t>().value());
  if (row.type == "uvarint") return number(reader.readVarint64().value());
  if (row.type == "varint") return number(unzigzag(reader.readVarint64().value()));
  if (row.type == "string") return reader.read<std::int16_t>() == -1 ? "null" : rest();
  if (row.type == "compact string") return reader.readVarint32() == 0U ? "null" : rest();
  if (row.type == "uuid")
    return Uuid{reader.read<std::uint64_t>().value(), reader.read<std::uint64_t>().value()}.toString();
  return "unknown type";
}

std::string dump(const BufferChain& chain) {
  std::string hex;
  for (const ChainPart& part : chain.parts()) hex += toHex(std::get<Buffer>(part).view());
  return hex;
}

Uuid topicId() { return Uuid::parse("kigpSOhXRHeHddQ-3ncddg").value(); }

Dumps heartbeat() {
  const protocol::HeartbeatRequest request{.groupId = "g", .generationId = 1, .memberId = "m"};
  const protocol::HeartbeatResponse response{.errorCode = ErrorCode::UnknownMemberId};
  return {dump(protocol::encodeRequest(request, /*version=*/4, 7, "c").value()),
          dump(protocol::encodeResponse(response, /*version=*/4, 7).value())};
}

Buffer firstBatch(compress::CompressionType codec = compress::CompressionType::None) {
  record::BatchBuilder builder;
  EXPECT_TRUE(builder.append(kFirstWrite, asBytes("k"), asBytes("v")));
  const record::BatchFields fields{
      .compression = {codec}, .partitionLeaderEpoch = 0, .producerId = 0, .producerEpoch = 0, .baseSequence = 0};
  return builder.close(fields).value();
}

Buffer abortMarker() {
  return record::controlBatch(
      record::ControlRecordType::Abort, record::EndTransactionMarker{3}.encode(), kCommit,
      {.baseOffset = 5, .partitionLeaderEpoch = 0, .producerId = 7, .producerEpoch = 1, .transactional = true});
}

Dumps indexEntries() {
  klamm::test::MemoryDisk disk;
  log::OffsetIndex offsets(disk, "/0.index", 0);
  offsets.append(1, static_cast<std::uint32_t>(firstBatch().size()));
  log::TimeIndex times(disk, "/0.timeindex", 0);
  times.maybeAppend(kSecondWrite, 1);
  return {toHex({offsets.file().entry(0), log::OffsetIndex::kEntrySize}),
          toHex({times.file().entry(0), log::TimeIndex::kEntrySize})};
}

Dumps transactionIndex() {
  klamm::test::MemoryDisk disk;
  EXPECT_TRUE(disk.createDirectory("/log"));
  log::TransactionIndex index(disk, "/log/0.txnindex");
  index.add({.producerId = 7, .firstOffset = 2, .lastOffset = 5, .lastStableOffset = 6});
  EXPECT_TRUE(index.save());
  return {toHex(asBytes(std::string_view(disk.readText(index.path()).value())))};
}

Dumps producerSnapshot() {
  log::ProducerEntry producer{.epoch = 0, .lastTimestamp = kFirstWrite};
  producer.add({.lastSequence = 0, .lastOffset = 0, .timestamp = kFirstWrite});
  return {toHex(log::ProducerStates::encodeSnapshot({{0, producer}}))};
}

Dumps keyAndValue(const coordinator::CoordinatorRecord& entry) {
  const auto stored = coordinator::serialize(entry).value();
  return {dump(stored.key), dump(stored.value.value())};
}

std::map<std::string, Dumps> encodedExamples() {
  constexpr std::size_t kHeader = record::BatchHeader::kSize;
  const coordinator::OffsetAndMetadata offset{
      .offset = 2, .leaderEpoch = 0, .commitTimestamp = kCommit, .topicId = topicId()};
  const protocol::GroupMetadataValue group{.protocolType = "consumer",
                                           .generation = 2,
                                           .protocol = std::nullopt,
                                           .leader = std::nullopt,
                                           .currentStateTimestamp = kCommit};
  const protocol::TopicRecord topic{.name = "t", .topicId = topicId()};
  return {
      {"Request and response", heartbeat()},
      {"Record batch", {dump(firstBatch().slice(0, kHeader))}},
      {"Record", {dump(firstBatch().slice(kHeader))}},
      {"Compressed records", {dump(firstBatch(compress::CompressionType::Snappy).slice(kHeader))}},
      {"Control record key",
       {toHex(record::ControlRecordKey{.type = record::ControlRecordType::LeaderChange}.encode())}},
      {"Transaction marker", {dump(abortMarker())}},
      {"Index entries", indexEntries()},
      {"Transaction index", transactionIndex()},
      {"Producer snapshot", producerSnapshot()},
      {"Committed offset", keyAndValue(coordinator::OffsetRecord{.group = "g", .topic = "t", .value = offset})},
      {"Group metadata", keyAndValue(coordinator::GroupRecord{.group = "g", .value = group})},
      {"Consumer protocol",
       {dump(consumer::encodeSubscription({.topics = {"t"}}).value()),
        dump(consumer::encodeAssignment({.partitions = {{"t", 0}}}).value())}},
      {"Cluster metadata record", {dump(protocol::encodeMetadata(topic, /*version=*/0).value())}},
  };
}

TEST(ByteFormats, EveryTableShowsWhatTheEncodersWrite) {
  std::map<std::string, Dumps> documented;
  for (const Table& table : readTables()) {
    std::string& hex = documented[table.section].emplace_back();
    for (const Row& row : table.rows) hex += row.hex;
  }
  for (const auto& [section, dumps] : encodedExamples()) {
    EXPECT_EQ(documented[section], dumps) << section;
    documented.erase(section);
  }
  for (const auto& [section, dumps] : documented) ADD_FAILURE() << "encodedExamples() has no entry for " << section;
}

TEST(ByteFormats, OffsetsAndValuesMatchTheBytes) {
  for (const Table& table : readTables()) {
    std::size_t offset = 0;
    for (const Row& row : table.rows) {
      SCOPED_TRACE(table.section + ": " + row.field);
      EXPECT_EQ(row.offset, std::to_string(offset));
      offset += row.hex.size() / 2;
      if (const auto value = decodedValue(row)) {
        EXPECT_EQ(row.value.substr(0, row.value.find(" (")), *value);
      }
    }
  }
}

}  // namespace
}  // namespace klamm::broker
