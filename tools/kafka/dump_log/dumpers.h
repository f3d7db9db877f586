#pragma once
// One function per file type. The output matches Kafka's DumpLogSegments.

#include <filesystem>
#include <limits>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "base/result.h"
#include "common/terminal.h"
#include "kafka/dump_log/decoders.h"

namespace klamm::tools::dump {

/// The decompressed size of a Kafka batch always fits in an int32.
inline constexpr std::size_t kDecompressionLimit = std::numeric_limits<std::int32_t>::max();

/// The command-line options.
struct DumpOptions {
  Decoder decoder = Decoder::Text;
  bool contents = false;      ///< --print-data-log
  bool deep = false;          ///< --deep-iteration
  bool skipMetadata = false;  ///< --skip-record-metadata
  bool verifyOnly = false;    ///< --verify-index-only
  bool sanityOnly = false;    ///< --index-sanity-check
  std::int32_t maxMessageSize = 5 * 1024 * 1024;
  std::int32_t maxBytes = std::numeric_limits<std::int32_t>::max();
};

/// Inconsistencies by file, reported at the end. Threading: one thread.
struct Findings {
  using Pairs = std::vector<std::pair<std::int64_t, std::int64_t>>;
  std::map<std::string, Pairs> indexMismatches = {};
  std::map<std::string, Pairs> timestampMismatches = {};
  std::map<std::string, Pairs> timestampsOutOfOrder = {};
  std::map<std::string, Pairs> offsetsNotFound = {};
  std::map<std::string, Pairs> nonConsecutive = {};

  /// Returns the lines to print to standard error.
  [[nodiscard]] std::vector<std::string> lines() const;
};

[[nodiscard]] Status dumpLog(const std::filesystem::path& path, const DumpOptions& dumpOptions, Findings& findings,
                             Output& out);
[[nodiscard]] Status dumpOffsetIndex(const std::filesystem::path& path, const DumpOptions& dumpOptions,
                                     Findings& findings, Output& out);
[[nodiscard]] Status dumpTimeIndex(const std::filesystem::path& path, const DumpOptions& dumpOptions,
                                   Findings& findings, Output& out);
[[nodiscard]] Status dumpTransactionIndex(const std::filesystem::path& path, Output& out);
[[nodiscard]] Status dumpProducerSnapshot(const std::filesystem::path& path, Output& out);

}  // namespace klamm::tools::dump
