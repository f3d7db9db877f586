#include "coordinator/group/regex_resolver.h"

#include <fmt/format.h>
#include <re2/re2.h>

namespace klamm::broker::coordinator {
namespace {

/// The longest string that fits in a record's key.
constexpr std::size_t kMaxPatternBytes = 32'767;

struct Search {
  PatternQuery query = {};
  std::shared_ptr<const image::ClusterImage> image = {};
  std::function<void(const PatternQuery&, const ResolvedPattern&)> done = {};
  std::int64_t timestamp = 0;
  std::vector<std::string> matches = {};
  std::vector<std::string> allowed = {};
  std::size_t next = 0;

  void match() {
    const RE2 pattern(query.pattern, RE2::Quiet);
    for (const auto& topic : image->topics())
      if (RE2::FullMatch(topic->name, pattern)) matches.push_back(topic->name);
  }

  /// Checks one topic on the loop, which the authorizer belongs to. Returns false at the end.
  bool filter() {
    if (next == matches.size()) {
      done(query, {TopicNames(std::move(allowed)), image->offset(), timestamp});
      return false;
    }
    std::string& name = matches[next++];
    if (!query.mayDescribe || query.mayDescribe(name)) allowed.push_back(std::move(name));
    return true;
  }
};

}  // namespace

void RegexResolver::validate(std::string pattern, std::function<void(Status)> done) {
  auto compile = [pattern = std::move(pattern)]() -> Status {
    if (pattern.size() > kMaxPatternBytes)
      return fail(ErrorCode::InvalidRegularExpression, fmt::format("The pattern exceeds {} bytes.", kMaxPatternBytes));
    const RE2 compiled(pattern, RE2::Quiet);
    if (compiled.ok()) return {};
    return fail(ErrorCode::InvalidRegularExpression,
                fmt::format("`{}` is not a valid RE2 pattern: {}.", pattern, compiled.error()));
  };
  compute_.run(std::move(compile), lifetime_.guard(std::move(done)));
}

void RegexResolver::resolve(PatternQuery query, std::shared_ptr<const image::ClusterImage> image,
                            std::function<void(const PatternQuery&, const ResolvedPattern&)> done) {
  const auto search = std::make_shared<Search>(Search{.query = std::move(query),
                                                      .image = std::move(image),
                                                      .done = std::move(done),
                                                      .timestamp = loop_.clock().wallMillis()});
  compute_.run(
      [search]() -> Status {
        search->match();
        return {};
      },
      lifetime_.guard([this, search](const Status& status) {
        if (!status) return;  // a later heartbeat asks again
        (void)loop_.post(lifetime_.guard([this, search] { slices_.run([search] { return search->filter(); }); }));
      }));
}

}  // namespace klamm::broker::coordinator
