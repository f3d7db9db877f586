#include "support/process/broker_process.h"

#include <fcntl.h>
#include <poll.h>
#include <sys/wait.h>
#include <unistd.h>

#include <csignal>
#include <fstream>
#include <iterator>
#include <sstream>
#include <stdexcept>

#include "base/clock.h"
#include "base/platform/children.h"
#include "base/platform/files.h"

namespace klamm::test {
namespace {

constexpr auto kProcessTimeout = std::chrono::seconds(30);

/// Runs between fork and exec, so it must not take any lock.
[[noreturn]] void becomeBroker(char* const* arguments, int output, int log) {
  ::dup2(output, STDOUT_FILENO);
  if (log >= 0) ::dup2(log, STDERR_FILENO);
  ::execv(arguments[0], arguments);
  ::_exit(127);
}

}  // namespace

BrokerProcess::BrokerProcess(BrokerProcessOptions options) : options_(std::move(options)) {}

BrokerProcess::~BrokerProcess() { kill(); }

std::vector<std::string> BrokerProcess::arguments() const {
  if (options_.clusterNodes > 0)
    return {options_.program, "cluster", "start", "-n", std::to_string(options_.clusterNodes), "--fault-port", "0"};
  std::vector<std::string> arguments{options_.program};
  const auto set = [&](const std::string& key, const std::string& value) {
    arguments.insert(arguments.end(), {"--override", key + "=" + value});
  };
  const std::string own = "127.0.0.1:" + std::to_string(port());
  set("listeners", "PLAINTEXT://" + own);
  set("advertised.listeners", "PLAINTEXT://" + (options_.advertised.empty() ? own : options_.advertised));
  set("log.dirs", options_.directory);
  for (const auto& [key, value] : options_.config) set(key, value);
  return arguments;
}

void BrokerProcess::start() {
  int pipe[2];
  if (platform::openPipe(pipe) != 0) throw std::runtime_error("no pipe");
  output_ = Descriptor(pipe[0]);
  Descriptor input(pipe[1]);
  Descriptor log;
  if (!options_.directory.empty())
    log = Descriptor(::open((options_.directory + ".log").c_str(), O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0644));
  std::vector<std::string> texts = arguments();
  std::vector<char*> pointers;
  for (std::string& text : texts) pointers.push_back(text.data());
  pointers.push_back(nullptr);
  pid_ = platform::forkTiedChild(SIGKILL);
  if (pid_ < 0) throw std::runtime_error("no fork");
  if (pid_ == 0) becomeBroker(pointers.data(), input.get(), log.get());
  input.close();
  waitReady();
}

void BrokerProcess::waitReady() {
  const TimePoint deadline = systemClock().now() + kProcessTimeout;
  const bool isCluster = options_.clusterNodes > 0;
  printed_.clear();
  for (std::string line; !printed_.contains(isCluster ? "bootstrap" : "ready");) {
    char next = 0;
    const ssize_t got = output_.waitFor(POLLIN, deadline - systemClock().now()) ? ::read(output_.get(), &next, 1) : -1;
    if (got <= 0) {
      kill();
      const char* what = got == 0 ? " exited during startup:\n" : " was not ready in time:\n";
      throw std::runtime_error(options_.program + what + lastLines());
    }
    line += next;
    if (next != '\n') continue;
    if (!isCluster && !line.starts_with("ready "))
      throw std::runtime_error("unexpected output from klamm-broker: " + line);
    std::string key;
    std::istringstream(std::exchange(line, {})) >> key >> printed_[key];
  }
}

std::string BrokerProcess::lastLines() const {
  std::ifstream file(options_.directory + ".log");
  const std::string text{std::istreambuf_iterator<char>(file), {}};
  return text.size() > 2000 ? text.substr(text.size() - 2000) : text;
}

int BrokerProcess::reap() {
  int status = 0;
  ::waitpid(pid_, &status, 0);
  pid_ = -1;
  return WIFEXITED(status) ? WEXITSTATUS(status) : 128 + WTERMSIG(status);
}

void BrokerProcess::kill() {
  if (pid_ <= 0) return;
  ::kill(pid_, SIGKILL);
  (void)reap();
}

int BrokerProcess::stop() {
  if (pid_ <= 0) return 0;
  ::kill(pid_, SIGTERM);
  const TimePoint deadline = systemClock().now() + kProcessTimeout;
  for (siginfo_t info{}; systemClock().now() < deadline; ::usleep(5'000)) {
    info.si_pid = 0;
    if (::waitid(P_PID, static_cast<id_t>(pid_), &info, WEXITED | WNOHANG | WNOWAIT) == 0 && info.si_pid == pid_)
      return reap();
  }
  ::kill(pid_, SIGKILL);
  return reap();
}

}  // namespace klamm::test
