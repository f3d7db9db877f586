#include "copy/file_format.h"

#include <algorithm>
#include <nlohmann/json.hpp>
#include <stdexcept>

#include "base/format.h"
#include "base/read_text.h"
#include "base/text.h"
#include "base/utf8.h"
#include "quick/json_stream.h"

namespace klamm::tools::copy {
namespace {

constexpr int kFileVersion = 1;

std::int64_t naturalNumber(const nlohmann::json& json) {
  if (!json.is_number_unsigned() || json.get<std::int64_t>() < 0)
    throw std::invalid_argument("a count, offset or time must be an integer, 0 or more");
  return json.get<std::int64_t>();
}

Offsets offsetsIn(const nlohmann::json& line) {
  Offsets offsets;
  for (const auto& offset : line.at("offsets")) offsets.push_back(naturalNumber(offset));
  return offsets;
}

}  // namespace

std::string headerLine(const Contents& source) {
  const nlohmann::ordered_json line{{"klammCopy", kFileVersion},
                                    {"topic", source.topic},
                                    {"id", source.id},
                                    {"replicationFactor", source.replicationFactor},
                                    {"settings", source.settings},
                                    {"inherited", source.inherited},
                                    {"offsets", source.begin},
                                    {"time", source.time}};
  return line.dump() + '\n';
}

void appendRecordLine(std::string& text, const Record& record) {
  JsonStream json(text, text.size());
  json.open('{');
  json.key("partition").number(record.partition);
  json.key("offset").number(record.offset);
  json.key("timestamp").number(std::max<std::int64_t>(record.timestamp, -1));
  json.key("key").field(record.key);
  json.key("value").field(record.value);
  json.key("headers").open('[');
  for (const Header& header : record.headers) {
    json.open('[').field(header.key);
    json.field(header.value.transform([](BytesView bytes) { return asText(bytes); }));
    json.close(']');
  }
  json.close(']');
  json.close('}');
  text.resize(json.size());
  text += '\n';
}

std::string endLine(const Contents& source, std::int64_t records) {
  const nlohmann::ordered_json line{
      {"klammCopyEnd", kFileVersion}, {"records", records}, {"offsets", source.end}, {"time", source.time}};
  return line.dump() + '\n';
}

std::optional<Record> FileParser::parse(std::string_view line) {
  if (!hasHeader()) line = withoutByteOrderMark(line);
  if (!isUtf8(line) || line.find('\0') != line.npos)
    throw std::invalid_argument("this is not UTF-8 text; unpack the file, or save it as UTF-8");
  if (trimmed(line).empty()) return std::nullopt;
  try {
    if (!hasHeader())
      parseHeader(line);
    else if (!parseEnd(line))
      return parseRecord(line);
    return std::nullopt;
  } catch (const nlohmann::json::exception&) {
    throw std::invalid_argument("a field is missing, or has the wrong type");
  }
}

void FileParser::parseHeader(std::string_view line) {
  const auto json = nlohmann::json::parse(line, nullptr, false);
  if (!json.contains("klammCopy"))
    throw std::invalid_argument(json.contains("value")
                                    ? "this is not a file of klamm copy; to send its records, use klamm send --json"
                                    : "this is not the first line of a file of klamm copy");
  if (json["klammCopy"] != kFileVersion) throw std::invalid_argument("this file needs a newer version of klamm");
  const std::int64_t replicas = std::clamp<std::int64_t>(naturalNumber(json.at("replicationFactor")), 1, INT16_MAX);
  contents_ = {.topic = json.at("topic").get<std::string>(),
               .id = json.at("id").get<std::string>(),
               .replicationFactor = static_cast<std::int16_t>(replicas),
               .settings = json.at("settings").get<TopicSettings>(),
               .inherited = json.at("inherited").get<TopicSettings>(),
               .begin = offsetsIn(json),
               .end = offsetsIn(json),
               .time = naturalNumber(json.at("time"))};
  if (contents_.begin.empty()) throw std::invalid_argument("the topic has no partitions");
  bytes_.resize(contents_.begin.size());
}

bool FileParser::parseEnd(std::string_view line) {
  if (line.find("\"klammCopyEnd\"") == line.npos) return false;  // saves parsing each record twice
  const auto json = nlohmann::json::parse(line, nullptr, false);
  if (!json.contains("klammCopyEnd")) return false;
  if (const std::int64_t saved = naturalNumber(json.at("records")); saved != records_)
    throw std::invalid_argument(formatted("{} records were saved before this line, but there are {}", saved, records_));
  Offsets end = offsetsIn(json);
  if (!std::ranges::equal(end, contents_.end, std::greater_equal()))
    throw std::invalid_argument("the end offsets do not fit the records");
  contents_.end = std::move(end);
  contents_.time = naturalNumber(json.at("time"));
  isComplete_ = true;
  return true;
}

Record FileParser::parseRecord(std::string_view line) {
  json_ = parseRecordJson(line);
  headers_.clear();
  for (const auto& [name, bytes] : json_.headers)
    headers_.push_back({name, bytes ? std::optional(asBytes(*bytes)) : std::nullopt});
  const Record record{.partition = json_.partition,
                      .offset = json_.offset,
                      .timestamp = json_.timestamp,
                      .key = json_.key,
                      .value = json_.value,
                      .headers = headers_};
  if (record.partition < 0 || record.partition >= contents_.partitions())
    throw std::invalid_argument(formatted("the partition must be from 0 to {}", contents_.partitions() - 1));
  if (record.offset < contents_.end[record.index()] || record.offset == INT64_MAX)
    throw std::invalid_argument("the offset must be higher than the one before it in this partition");

  contents_.end[record.index()] = record.offset + 1;
  bytes_[record.index()] += record.size();
  contents_.facts.add(record, bytes_[record.index()]);
  ++records_;
  isComplete_ = false;
  return record;
}

}  // namespace klamm::tools::copy
