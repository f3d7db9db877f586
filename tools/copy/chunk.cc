#include "copy/chunk.h"

namespace klamm::tools::copy {

void Chunk::addField(std::optional<std::string_view> field) {
  sizes_.push_back(field ? static_cast<std::int32_t>(field->size()) : -1);
  fields_ += field.value_or("");
}

void Chunk::add(const Record& record) {
  entries_.push_back({record.partition, record.offset, record.timestamp, record.headers.size()});
  addField(record.key);
  addField(record.value);
  for (const Header& header : record.headers) {
    addField(header.key);
    addField(header.value ? std::optional(asText(*header.value)) : std::nullopt);
  }
  bytes_ += record.size();
}

void Chunk::forEach(const OnRecord& onRecord) const {
  auto size = sizes_.begin();
  std::string_view rest = fields_;
  const auto nextField = [&]() -> std::optional<std::string_view> {
    const std::int32_t length = *size++;
    if (length < 0) return std::nullopt;
    const std::string_view field = rest.substr(0, static_cast<std::size_t>(length));
    rest.remove_prefix(field.size());
    return field;
  };
  std::vector<Header> headers;
  for (const Entry& entry : entries_) {
    Record record{entry.partition, entry.offset, entry.timestamp};
    record.key = nextField();
    record.value = nextField();
    headers.resize(entry.headers);
    for (Header& header : headers) {
      header.key = nextField().value_or("");
      const auto value = nextField();
      header.value = value ? std::optional(asBytes(*value)) : std::nullopt;
    }
    record.headers = headers;
    onRecord(record);
  }
}

void Chunk::clear() {
  entries_.clear();
  sizes_.clear();
  fields_.clear();
  bytes_ = 0;
}

}  // namespace klamm::tools::copy
