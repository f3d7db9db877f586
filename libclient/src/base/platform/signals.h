#pragma once
// Blocks signals for a scope, in the platform layer (see system.h).

#include <pthread.h>

#include <csignal>
#include <initializer_list>

#include "base/platform/system.h"

namespace klamm {

/// Blocks SIGPIPE in this thread and discards it on destruction. A library must not change process-wide signal
/// handling. Threading: create and destroy it on the same thread.
class WithoutSigpipe {
 public:
  WithoutSigpipe() noexcept {
    sigset_t pipe;
    sigemptyset(&pipe);
    sigaddset(&pipe, SIGPIPE);
    pthread_sigmask(SIG_BLOCK, &pipe, &before_);
  }
  ~WithoutSigpipe() {
    platform::discardSigpipe();
    pthread_sigmask(SIG_SETMASK, &before_, nullptr);
  }
  WithoutSigpipe(const WithoutSigpipe&) = delete;
  WithoutSigpipe& operator=(const WithoutSigpipe&) = delete;

 private:
  sigset_t before_;
};

/// Blocks signals in this thread until it is destroyed, except those that its own faults raise. Blocking one of those
/// would kill the process without running the application's crash handler.
/// Threading: create and destroy it on the same thread.
class WithoutSignals {
 public:
  WithoutSignals() noexcept {
    sigset_t all;
    sigfillset(&all);
    for (const int fault : {SIGSEGV, SIGBUS, SIGFPE, SIGILL, SIGTRAP, SIGSYS, SIGABRT}) sigdelset(&all, fault);
    pthread_sigmask(SIG_SETMASK, &all, &before_);
  }
  ~WithoutSignals() { pthread_sigmask(SIG_SETMASK, &before_, nullptr); }
  WithoutSignals(const WithoutSignals&) = delete;
  WithoutSignals& operator=(const WithoutSignals&) = delete;

 private:
  sigset_t before_ = {};
};

}  // namespace klamm
