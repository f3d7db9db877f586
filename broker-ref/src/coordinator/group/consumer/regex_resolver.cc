#include "coordinator/group/consumer/regex_resolver.h"

#include <re2/re2.h>

#include "base/format.h"

namespace klamm::broker::coordinator {
namespace {

/// The longest string that fits in a record's key.
constexpr std::size_t kMaxPatternBytes = 32'767;
/// RE2 needs up to half a millisecond to parse each \p{...}, although topic names are ASCII.
constexpr int kMaxUnicodeClasses = 32;
/// Bounds a compiled pattern, and with it the time per character of a name.
constexpr std::int64_t kMaxCompiledBytes = 512 * 1024;
/// A job matches as many names as this allows instructions.
constexpr int kInstructionsPerJob = 20'000;
constexpr std::size_t kMaxSearches = 10'000;

RE2::Options patternOptions() {
  RE2::Options options(RE2::Quiet);
  options.set_max_mem(kMaxCompiledBytes);
  return options;
}

Status checkPattern(const std::string& pattern) {
  if (pattern.size() > kMaxPatternBytes)
    return fail(ErrorCode::InvalidRegularExpression, formatted("The pattern exceeds {} bytes.", kMaxPatternBytes));
  int classes = 0;
  for (std::size_t at = 1; at < pattern.size(); ++at)
    if (pattern[at - 1] == '\\' && (pattern[at] == 'p' || pattern[at] == 'P')) ++classes;
  if (classes > kMaxUnicodeClasses) {
    return fail(ErrorCode::InvalidRegularExpression,
                formatted("The pattern has more than {} Unicode classes.", kMaxUnicodeClasses));
  }
  const RE2 compiled(pattern, patternOptions());
  if (compiled.ok()) return {};
  return fail(ErrorCode::InvalidRegularExpression,
              formatted("`{}` is not a valid RE2 pattern: {}.", pattern, compiled.error()));
}

}  // namespace

struct RegexResolver::Search {
  PatternQuery query = {};
  std::shared_ptr<const image::ClusterImage> image = {};
  std::function<void(const PatternQuery&, const ResolvedPattern&)> done = {};
  std::int64_t timestamp = 0;
  std::vector<std::string> matches = {};
  std::vector<std::string> allowed = {};
  std::size_t searched = 0;
  std::size_t next = 0;

  /// Matches the next few topics. It compiles the pattern each time, so that a waiting search holds little memory.
  void match() {
    const RE2 pattern(query.pattern, patternOptions());
    const auto& topics = image->topics();
    const int count = 1 + kInstructionsPerJob / std::max(pattern.ProgramSize(), 1);
    const std::size_t end = std::min(topics.size(), searched + static_cast<std::size_t>(count));
    for (; searched < end; ++searched)
      if (RE2::FullMatch(topics[searched]->name, pattern)) matches.push_back(topics[searched]->name);
  }

  /// Checks one topic on the loop, which the authorizer belongs to. Returns false at the end.
  bool filter() {
    if (next == matches.size()) {
      done(query, {.topics = TopicNames(std::move(allowed)), .version = image->offset(), .timestamp = timestamp});
      return false;
    }
    std::string& name = matches[next];
    ++next;
    if (!query.mayDescribe || query.mayDescribe(name)) allowed.push_back(std::move(name));
    return true;
  }
};

void RegexResolver::validate(std::string pattern, std::function<void(Status)> done) {
  compute_.run([pattern = std::move(pattern)] { return checkPattern(pattern); }, lifetime_.guard(std::move(done)));
}

void RegexResolver::resolve(PatternQuery query, std::shared_ptr<const image::ClusterImage> image,
                            std::function<void(const PatternQuery&, const ResolvedPattern&)> done) {
  if (searches_.size() >= kMaxSearches) return;
  const bool isNew = inProgress_.emplace(query.groupId, query.pattern).second;
  if (!isNew) return;
  searches_.push_back(std::make_shared<Search>(Search{.query = std::move(query),
                                                      .image = std::move(image),
                                                      .done = std::move(done),
                                                      .timestamp = loop_.clock().wallMillis()}));
  if (searches_.size() == 1) runNext();
}

void RegexResolver::runNext() {
  compute_.run(
      [search = searches_.front()]() -> Status {
        search->match();
        return {};
      },
      lifetime_.guard([this](const Status& status) {
        (void)loop_.post(lifetime_.guard([this, hasFailed = !status] { finishJob(hasFailed); }));
      }));
}

void RegexResolver::finishJob(bool hasFailed) {
  const std::shared_ptr<Search> search = std::move(searches_.front());
  searches_.pop_front();
  const bool isComplete = search->searched == search->image->topics().size();
  if (isComplete || hasFailed)  // after a failure, a later heartbeat asks again
    inProgress_.erase({search->query.groupId, search->query.pattern});
  else
    searches_.push_back(search);
  if (!searches_.empty()) runNext();
  if (isComplete && !hasFailed) slicer_.run([search] { return search->filter(); });
}

}  // namespace klamm::broker::coordinator
