// klamm dump-log: Kafka's DumpLogSegments.

#include "base/format.h"
#include "base/text.h"
#include "common/arguments.h"
#include "common/terminal.h"
#include "kafka/dump_log/dumpers.h"

namespace klamm::tools {
namespace {

constexpr Option kDumpLogOptions[] = {
    {"files", Takes::Value, "FILE,...",
     "The files to print: .log, .index, .timeindex, .txnindex, .snapshot, .checkpoint."},
    {"print-data-log", Takes::Nothing, "", "Print keys and values too."},
    {"deep-iteration", Takes::Nothing, "", "Print every record, not only the batches."},
    {"skip-record-metadata", Takes::Nothing, "", "Print only key and value of each record, and no control records."},
    {"offsets-decoder", Takes::Nothing, "", "Read the records as those of __consumer_offsets."},
    {"cluster-metadata-decoder", Takes::Nothing, "", "Read the records as those of __cluster_metadata."},
    {"transaction-log-decoder", Takes::Nothing, "", "Read the records as those of __transaction_state."},
    {"share-group-state-decoder", Takes::Nothing, "", "Read the records as those of __share_group_state."},
    {"verify-index-only", Takes::Nothing, "", "Compare indexes with the log without printing them."},
    {"index-sanity-check", Takes::Nothing, "", "Run only the checks that a broker runs at startup."},
    {"max-message-size", Takes::Value, "BYTES", "Largest batch that an index entry may point to (default 5242880)."},
    {"max-bytes", Takes::Value, "BYTES", "Read at most this much of each log."},
    {"key-decoder-class", Takes::OptionalValue, "", ""},
    {"value-decoder-class", Takes::OptionalValue, "", ""},
    {"remote-log-metadata-decoder", Takes::Nothing, "", ""},
};

dump::DumpOptions dumpOptionsOf(const Arguments& arguments) {
  dump::DumpOptions dumpOptions;
  if (arguments.has("remote-log-metadata-decoder"))
    throw UsageError("tiered storage is not supported: --remote-log-metadata-decoder");
  for (const char* option : {"key-decoder-class", "value-decoder-class"})
    if (arguments.has(option) && !arguments.textOr(option, "").ends_with("StringDecoder"))
      throw UsageError(formatted("--{}: Java classes cannot be loaded; keys and values are printed as text", option));
  if (arguments.has("offsets-decoder")) dumpOptions.decoder = dump::Decoder::Offsets;
  if (arguments.has("transaction-log-decoder")) dumpOptions.decoder = dump::Decoder::TransactionLog;
  if (arguments.has("cluster-metadata-decoder")) dumpOptions.decoder = dump::Decoder::ClusterMetadata;
  if (arguments.has("share-group-state-decoder")) dumpOptions.decoder = dump::Decoder::ShareGroupState;
  dumpOptions.contents = arguments.has("print-data-log") || dumpOptions.decoder != dump::Decoder::Text ||
                         arguments.has("key-decoder-class") || arguments.has("value-decoder-class");
  dumpOptions.deep = arguments.has("deep-iteration") || dumpOptions.contents;
  dumpOptions.skipMetadata = arguments.has("skip-record-metadata");
  dumpOptions.verifyOnly = arguments.has("verify-index-only");
  dumpOptions.sanityOnly = arguments.has("index-sanity-check");
  dumpOptions.maxMessageSize = arguments.int32("max-message-size").value_or(dumpOptions.maxMessageSize);
  dumpOptions.maxBytes = arguments.int32("max-bytes").value_or(dumpOptions.maxBytes);
  return dumpOptions;
}

/// Returns the files in --files and the positional arguments, because a shell expands *.log to several words.
std::vector<std::string> filesOf(const Arguments& arguments) {
  std::vector<std::string> files = splitList(arguments.required("files"));
  files.insert(files.end(), arguments.words().begin(), arguments.words().end());
  return files;
}

Status dumpFile(const std::string& file, const dump::DumpOptions& dumpOptions, dump::Findings& findings, Output& out) {
  out.write("Dumping " + file + "\n");
  const std::filesystem::path path(file);
  const std::string ending = path.extension().string();
  if (ending == ".log" || ending == ".checkpoint") return dump::dumpLog(path, dumpOptions, findings, out);
  if (ending == ".index") return dump::dumpOffsetIndex(path, dumpOptions, findings, out);
  if (ending == ".timeindex") return dump::dumpTimeIndex(path, dumpOptions, findings, out);
  if (ending == ".txnindex") return dump::dumpTransactionIndex(path, out);
  if (ending == ".snapshot") return dump::dumpProducerSnapshot(path, out);
  say("Ignoring unknown file " + file);
  return {};
}

int runDumpLog(const Arguments& arguments) {
  const std::vector<std::string> files = filesOf(arguments);
  const dump::DumpOptions dumpOptions = dumpOptionsOf(arguments);
  dump::Findings findings;
  Output out;
  for (const std::string& file : files) {
    if (out.failed()) break;
    if (const Status status = dumpFile(file, dumpOptions, findings, out); !status) {
      out.flush();
      reportError(status.error().context());
      return 1;
    }
  }
  out.flush();
  for (const std::string& line : findings.lines()) say(line);
  return 0;
}

}  // namespace

extern const Command kDumpLogCommand = {
    .summary = "Prints the files in a broker's data directory, for inspecting or debugging a log.",
    .usage = "--files FILE,... [FILE...] [options]",
    .examples =
        "  klamm dump-log --files data/orders-0/00000000000000000000.log --print-data-log\n"
        "  klamm dump-log --files data/orders-*/*.log\n"
        "  klamm dump-log --files data/__consumer_offsets-3/00000000000000000000.log --offsets-decoder\n",
    .options = kDumpLogOptions,
    .takesWords = true,
    .run = runDumpLog};

}  // namespace klamm::tools

namespace klamm::tools::dump {

std::vector<std::string> Findings::lines() const {
  std::vector<std::string> lines;
  const auto addSection = [&lines](const std::map<std::string, Pairs>& byFile, std::string_view title,
                                   std::string_view form) {
    for (const auto& [file, pairs] : byFile) {
      lines.push_back(formatArguments(title, std::make_format_args(file)));
      for (const auto& [first, second] : pairs)
        lines.push_back(formatArguments(form, std::make_format_args(first, second)));
    }
  };
  addSection(indexMismatches, "Mismatches in :{}", "  Index offset: {}, log offset: {}");
  addSection(timestampMismatches, "Found timestamp mismatch in :{}", "  Index timestamp: {}, log timestamp: {}");
  addSection(timestampsOutOfOrder, "Found out of order timestamp in :{}",
             "  Index timestamp: {}, Previously indexed timestamp: {}");
  addSection(offsetsNotFound, "The following indexed offsets are not found in the log.",
             "Indexed offset: {}, found log offset: {}");
  addSection(nonConsecutive, "Non-consecutive offsets in {}", "  {} is followed by {}");
  return lines;
}

}  // namespace klamm::tools::dump
