#include "base/uuid.h"

#include <gtest/gtest.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/random.h"

namespace klamm {
namespace {

TEST(Uuid, PrintsAndParsesAsKafkaDoes) {
  // The expected strings come from org.apache.kafka.common.Uuid.
  EXPECT_EQ((Uuid{0, 1}).toString(), "AAAAAAAAAAAAAAAAAAAAAQ");
  EXPECT_EQ((Uuid{0x0123456789ABCDEF, 0xFEDCBA9876543210}).toString(), "ASNFZ4mrze_-3LqYdlQyEA");
  auto random = seededRandom(7);
  for (int i = 0; i < 1000; ++i) {
    const Uuid id = Uuid::random(*random);
    EXPECT_EQ(Uuid::parse(id.toString()), id);
  }
  EXPECT_FALSE(Uuid::parse("short"));
  EXPECT_FALSE(Uuid::parse("!AAAAAAAAAAAAAAAAAAAAA"));
}

TEST(Uuid, AForkedChildDoesNotRepeatItsParentsIds) {
  (void)Uuid::random(systemRandom());
  int ends[2];
  ASSERT_EQ(::pipe(ends), 0);
  const pid_t child = ::fork();
  ASSERT_GE(child, 0);
  const Uuid own = Uuid::random(systemRandom());
  if (child == 0) ::_exit(::write(ends[1], &own, sizeof own) < 0 ? 1 : 0);
  ::close(ends[1]);
  Uuid childs = own;
  EXPECT_GT(::read(ends[0], &childs, sizeof childs), 0);
  EXPECT_NE(childs, own);
  ::close(ends[0]);
  ::waitpid(child, nullptr, 0);
}

}  // namespace
}  // namespace klamm
