#include "coordinator/group/consumer/regex_resolver.h"

#include "support/fakes/inline_executor.h"
#include "support/fakes/virtual_loop.h"
#include "unit/coordinator/test_topics.h"

namespace klamm::broker::coordinator {
namespace {

TEST(RegexResolver, MatchesWholeNamesThatTheClientMayDescribe) {
  TestTopics topics;
  std::uint64_t id = 0;
  for (const char* name : {"orders", "orders.eu", "orders.secret", "old.orders.eu"}) {
    ++id;
    topics.add(name, id);
  }
  test::VirtualLoop loop{test::VirtualLoop::Realistic};
  test::InlineExecutor compute;
  compute.hold = true;
  RegexResolver resolver(loop, compute);
  std::optional<ResolvedPattern> result;
  resolver.resolve({"g", R"(orders\..*)", [](std::string_view topic) { return topic != "orders.secret"; }},
                   topics.image(), [&](const PatternQuery&, const ResolvedPattern& resolved) { result = resolved; });
  loop.runPosted();
  EXPECT_FALSE(result) << "the worker does the matching";
  compute.release();
  loop.runPosted();
  EXPECT_EQ(result.value().topics.toVector(), std::vector<std::string>{"orders.eu"});
  EXPECT_EQ(result->version, topics.image()->offset());
}

TEST(RegexResolver, RefusesHugePatternsAndLetsOthersOvertakeASlowOne) {
  const auto repeated = [](int times, const char* part) {
    std::string pattern;
    for (int i = 0; i < times; ++i) pattern += part;
    return pattern;
  };
  constexpr const char* kSlow = "(?:[a-z]?[0-9-]?){1000}";
  TestTopics topics;
  for (std::uint64_t id = 1; id <= 20; ++id) topics.add(std::to_string(id), id);
  test::VirtualLoop loop{test::VirtualLoop::Realistic};
  test::InlineExecutor compute;
  RegexResolver resolver(loop, compute);
  std::vector<std::string> results;
  for (const std::string& pattern : {repeated(60, kSlow), repeated(33, R"(\PL)")})
    resolver.validate(pattern, [&](const Status& status) { results.emplace_back(status ? "valid" : "invalid"); });
  for (const char* pattern : {kSlow, kSlow, "1.*"}) {
    resolver.resolve({"g", pattern}, topics.image(), [&](const PatternQuery&, const ResolvedPattern& resolved) {
      results.push_back(std::to_string(resolved.topics.list().size()));
    });
  }
  for (int turn = 0; turn < 50; ++turn) loop.runPosted();
  EXPECT_EQ(results, (std::vector<std::string>{"invalid", "invalid", "11", "20"}));
}

}  // namespace
}  // namespace klamm::broker::coordinator
