#include "coordinator/group/regex_resolver.h"

#include "support/fakes/inline_executor.h"
#include "support/fakes/virtual_loop.h"
#include "unit/coordinator/test_topics.h"

namespace klamm::broker::coordinator {
namespace {

TEST(RegexResolver, MatchesWholeNamesThatTheClientMayDescribe) {
  TestTopics topics;
  std::uint64_t id = 0;
  for (const char* name : {"orders", "orders.eu", "orders.secret", "old.orders.eu"}) topics.add(name, ++id);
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

}  // namespace
}  // namespace klamm::broker::coordinator
