#pragma once

#include "copy/model.h"

namespace klamm::tools::copy {

/// Holds the records that wait for the journal to be saved. Reuses its memory. Threading: one thread.
class Chunk {
 public:
  void add(const Record& record);
  [[nodiscard]] bool isFull() const { return bytes_ >= kMaxBytes || entries_.size() >= kMaxRecords; }
  [[nodiscard]] bool isEmpty() const { return entries_.empty(); }
  void forEach(const OnRecord& onRecord) const;
  void clear();

 private:
  static constexpr std::int64_t kMaxBytes = 8 << 20;
  static constexpr std::size_t kMaxRecords = 50'000;

  struct Entry {
    std::int32_t partition = 0;
    std::int64_t offset = 0;
    std::int64_t timestamp = 0;
    std::size_t headers = 0;
  };

  void addField(std::optional<std::string_view> field);

  std::vector<Entry> entries_;
  std::vector<std::int32_t> sizes_;  ///< of each key, value, header name and header value; -1 for null
  std::string fields_;
  std::int64_t bytes_ = 0;
};

}  // namespace klamm::tools::copy
