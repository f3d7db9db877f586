#pragma once
// The file of `klamm copy --to-file`, with one JSON object on each line. Does no I/O.
//
//   {"klammCopy":1,"topic":"t","id":"...","replicationFactor":3,"settings":{},"inherited":{},"offsets":[0,0],"time":T}
//   {"partition":1,"offset":7,"timestamp":T,"key":F,"value":F,"headers":[]}       as in quick/record_json.h
//   {"klammCopyEnd":1,"records":1,"offsets":[0,9],"time":T}
//
// "offsets" has the source's first or end offset for each partition. Each run that finishes adds an end line, which
// counts all records before it. A file is complete only if it ends with one.

#include "copy/model.h"
#include "quick/record_json.h"

namespace klamm::tools::copy {

[[nodiscard]] std::string headerLine(const Contents& source);
void appendRecordLine(std::string& text, const Record& record);
[[nodiscard]] std::string endLine(const Contents& source, std::int64_t records);

/// Reads and checks the lines of a file, one after another. Threading: one thread.
class FileParser {
 public:
  /// Returns the line's record, which is valid until the next call. Throws std::invalid_argument.
  std::optional<Record> parse(std::string_view line);

  [[nodiscard]] bool hasHeader() const { return !contents_.begin.empty(); }
  [[nodiscard]] bool isComplete() const { return isComplete_; }
  /// Describes the lines so far.
  [[nodiscard]] const Contents& contents() const { return contents_; }
  [[nodiscard]] std::int64_t records() const { return records_; }

 private:
  void parseHeader(std::string_view line);
  /// Returns false if the line is of another kind.
  bool parseEnd(std::string_view line);
  Record parseRecord(std::string_view line);

  Contents contents_;
  std::vector<std::int64_t> bytes_;
  std::int64_t records_ = 0;
  bool isComplete_ = false;
  JsonRecord json_;
  std::vector<Header> headers_;
};

}  // namespace klamm::tools::copy
