#include <csignal>
#include <iostream>
#include <thread>

#include "billing.h"

// Turns SIGTERM and Ctrl-C into a stop request. Call it before any other thread starts.
std::stop_token stopOnSignal() {
  sigset_t signals;
  sigemptyset(&signals);
  sigaddset(&signals, SIGTERM);
  sigaddset(&signals, SIGINT);
  pthread_sigmask(SIG_BLOCK, &signals, nullptr);

  std::stop_source source;
  std::thread([signals, source]() mutable {
    int received = 0;
    sigwait(&signals, &received);
    source.request_stop();
  }).detach();
  return source.get_token();
}

int main(int argc, char** argv) try {
  const char* servers = argc > 1 ? argv[1] : "localhost:9092";
  runBilling(stopOnSignal(), {{"bootstrap.servers", servers}});
} catch (const std::exception& error) {
  std::cerr << error.what() << '\n';
  return 1;
}
