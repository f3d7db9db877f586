#include "base/process.h"

#include <gtest/gtest.h>

namespace klamm {
namespace {

TEST(StartThread, BlocksSignalsOnlyInTheNewThread) {
  sigset_t inside;
  sigemptyset(&inside);
  startThread([&] { pthread_sigmask(SIG_SETMASK, nullptr, &inside); }).join();
  for (const int signal : {SIGTERM, SIGINT, SIGHUP, SIGUSR1}) EXPECT_EQ(sigismember(&inside, signal), 1);
  for (const int fault : {SIGSEGV, SIGBUS, SIGFPE, SIGILL})
    EXPECT_EQ(sigismember(&inside, fault), 0) << "a crash handler must run for signal " << fault;
  sigset_t here;
  pthread_sigmask(SIG_SETMASK, nullptr, &here);
  EXPECT_EQ(sigismember(&here, SIGTERM), 0);
}

}  // namespace
}  // namespace klamm
