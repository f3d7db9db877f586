// The hardened longjmp() assumes a single stack.
#undef _FORTIFY_SOURCE
#include "sim/core/fiber.h"

#include <cxxabi.h>
#include <sys/mman.h>

#include "sim/core/sanitizer.h"

#ifdef KLAMM_ADDRESS_SANITIZER
#include <sanitizer/common_interface_defs.h>
#endif

#include <csignal>
#include <cstdint>
#include <new>
#include <utility>
#include <vector>

namespace klamm::sim {
namespace {

constexpr std::size_t kStackSize = std::size_t{512} * 1024;
constexpr std::size_t kGuard = 4096;

/// Notifies AddressSanitizer of stack switches. Threading: one thread.
struct FiberSwitch {
#ifdef KLAMM_ADDRESS_SANITIZER
  static void leave(void** own, const void* to, std::size_t size) { __sanitizer_start_switch_fiber(own, to, size); }
  static void arrive(void* own, const void** from, std::size_t* size) {
    __sanitizer_finish_switch_fiber(own, from, size);
  }
#else
  static void leave(void** /*own*/, const void* /*to*/, std::size_t /*size*/) {}
  static void arrive(void* /*own*/, const void** /*from*/, std::size_t* /*size*/) {}
#endif
};

/// The stacks of fibers that have ended. They are reused, because mapping one is slow.
std::vector<void*> freeStacks;

/// Returns a stack with a guard page below it.
void* takeStack() {
  if (!freeStacks.empty()) {
    void* stack = freeStacks.back();
    freeStacks.pop_back();
    return stack;
  }
  void* stack = ::mmap(nullptr, kStackSize, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS | MAP_STACK, -1, 0);
  if (stack == MAP_FAILED) throw std::bad_alloc();
  ::mprotect(stack, kGuard, PROT_NONE);
  return stack;
}

}  // namespace

Fiber::Fiber(std::function<void()> run) : stack_(takeStack()), run_(std::move(run)) {
  ::getcontext(&start_);
  // The library blocks all signals for the threads that it starts. Here that would block them for the whole process.
  ::sigemptyset(&start_.uc_sigmask);
  start_.uc_stack.ss_sp = stack_;
  start_.uc_stack.ss_size = kStackSize;
  start_.uc_link = nullptr;
  const auto self = reinterpret_cast<std::uintptr_t>(this);  // makecontext passes ints
  ::makecontext(&start_, reinterpret_cast<void (*)()>(&Fiber::enter), 2, static_cast<unsigned int>(self >> 32),
                static_cast<unsigned int>(self));
}

Fiber::~Fiber() { freeStacks.push_back(stack_); }

void Fiber::enter(unsigned int high, unsigned int low) {
  auto* self = reinterpret_cast<Fiber*>((static_cast<std::uintptr_t>(high) << 32) | low);
  FiberSwitch::arrive(nullptr, &self->callerStack_, &self->callerSize_);
  self->run_();
  self->run_ = nullptr;
  self->ended_ = true;
  self->suspend();
}

void Fiber::swapExceptions() {
  auto& current = *reinterpret_cast<Exceptions*>(abi::__cxa_get_globals());
  std::swap(current, exceptions_);
}

void Fiber::begin() {
  begun_ = true;
  ::swapcontext(&starter_, &start_);
}

void Fiber::resume() {
  swapExceptions();
  if (_setjmp(caller_) == 0) {
    FiberSwitch::leave(&callerFrames_, stack_, kStackSize);
    if (begun_) _longjmp(here_, 1);
    begin();
  }
  FiberSwitch::arrive(callerFrames_, nullptr, nullptr);
  swapExceptions();
}

void Fiber::suspend() {
  if (_setjmp(here_) == 0) {
    FiberSwitch::leave(ended_ ? nullptr : &frames_, callerStack_, callerSize_);
    _longjmp(caller_, 1);
  }
  FiberSwitch::arrive(frames_, &callerStack_, &callerSize_);
}

}  // namespace klamm::sim
