#include <gtest/gtest.h>
#include <klamm/admin.h>

namespace klamm {
namespace {

/// Tests whether a call compiles. The template makes an invalid call false instead of an error.
#define COMPILES(...) \
  ([]<class A>(A*) { return requires(A admin) { admin.__VA_ARGS__; }; }(static_cast<Admin*>(nullptr)))

static_assert(COMPILES(createTopics({}, {.validateOnly = true})));
static_assert(COMPILES(deleteTopics({}, {.timeout = Millis(1)})));
static_assert(!COMPILES(deleteTopics({}, {.validateOnly = true})));
static_assert(!COMPILES(deleteTopics({}, CreateOptions{.validateOnly = true})));
static_assert(!COMPILES(deleteRecords({}, {.validateOnly = true})));
static_assert(!COMPILES(deleteAcls({}, {.validateOnly = true})));
static_assert(!COMPILES(alterConsumerGroupOffsets("g", {}, {.validateOnly = true})));
static_assert(!COMPILES(alterPartitionReassignments({}, {.validateOnly = true})));
static_assert(COMPILES(describeTopics({}, {.address = "h:1"})));
static_assert(!COMPILES(deleteConsumerGroups({}, {.address = "h:1"})));

#undef COMPILES

TEST(AdminBackend, AMethodThatIsNotOverriddenFails) {
  Admin admin(std::make_unique<detail::AdminBackend>());
  EXPECT_THROW(admin.describeCluster().get(), IllegalStateException);
  EXPECT_THROW(admin.deleteTopics({"t"}).values.at("t").get(), IllegalStateException);
  EXPECT_THROW(admin.forceTerminateTransaction("id").get(), IllegalStateException);
}

}  // namespace
}  // namespace klamm
