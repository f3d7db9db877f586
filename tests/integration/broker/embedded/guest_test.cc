// Tests clients and an embedded broker inside a host process that also does other work.

#include <fcntl.h>
#include <gtest/gtest.h>
#include <klamm/admin.h>
#include <klamm/broker/embedded.h>
#include <klamm/consumer.h>
#include <klamm/exceptions.h>
#include <klamm/producer.h>
#include <spawn.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

#include <atomic>
#include <functional>
#include <string>
#include <thread>
#include <vector>

extern char** environ;

namespace klamm::broker {
namespace {

/// Uses up all descriptors except `spare` during its lifetime. Threading: one thread.
class FewDescriptors {
 public:
  explicit FewDescriptors(std::size_t spare) {
    ::getrlimit(RLIMIT_NOFILE, &before_);
    rlimit few = before_;
    few.rlim_cur = 200;
    ::setrlimit(RLIMIT_NOFILE, &few);
    while (true) {
      const int fd = ::open("/dev/null", O_RDONLY | O_CLOEXEC);
      if (fd < 0) break;
      taken_.push_back(fd);
    }
    for (std::size_t i = 0; i < spare && !taken_.empty(); ++i) {
      ::close(taken_.back());
      taken_.pop_back();
    }
  }
  ~FewDescriptors() {
    for (const int fd : taken_) ::close(fd);
    ::setrlimit(RLIMIT_NOFILE, &before_);
  }
  FewDescriptors(const FewDescriptors&) = delete;
  FewDescriptors& operator=(const FewDescriptors&) = delete;

 private:
  rlimit before_ = {};
  std::vector<int> taken_;
};

TEST(Guest, RunningOutOfDescriptorsThrowsKafkaException) {
  const Config config = Config{{"bootstrap.servers", "127.0.0.1:1"}, {"group.id", "g"}}.setLogger({}, LogLevel::Error);
  const std::vector<std::pair<std::string, std::function<void()>>> calls = {
      {"Producer", [&] { Producer<std::string, std::string>{config}; }},
      {"Consumer", [&] { Consumer<std::string, std::string>{config}; }},
      {"Admin", [&] { Admin{config}; }},
      {"Embedded", [] { (void)Embedded::start(); }},
  };
  for (const auto& [name, call] : calls) {
    int refused = 0;
    for (const std::size_t spare : {0, 1, 2, 3, 4, 6, 10}) {
      const FewDescriptors few(spare);
      try {
        call();
      } catch (const KafkaException&) {
        ++refused;
      } catch (const std::exception& error) {
        ADD_FAILURE() << name << " with " << spare << " descriptors: " << error.what();
      }
    }
    EXPECT_GE(refused, 1) << name;
  }
}

TEST(Guest, RestartsWhileAnotherThreadSpawnsProcesses) {
  std::atomic<bool> isOver = false;
  std::thread starter([&] {
    std::string name = "true";
    char* const arguments[] = {name.data(), nullptr};
    while (!isOver) {
      pid_t child = 0;
      if (::posix_spawnp(&child, name.c_str(), nullptr, nullptr, arguments, environ) == 0)
        (void)::waitpid(child, nullptr, 0);
    }
  });
  Embedded broker = Embedded::start();
  for (int round = 0; round < 40; ++round) {
    if (round % 2 == 1) broker.kill();
    EXPECT_NO_THROW(broker.restart()) << "round " << round;
  }
  isOver = true;
  starter.join();
}

}  // namespace
}  // namespace klamm::broker
