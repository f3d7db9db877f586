#pragma once
// The two kinds of operation in asio.h: one waits for a callback, and one polls when a consumer is ready.

#include <klamm/consumer.h>
#include <klamm/detail/cancellation.h>

#include <algorithm>
#include <cerrno>
#include <chrono>
#include <cstdint>
#include <exception>
#include <list>
#include <memory>
#include <mutex>
#include <optional>
#include <tuple>
#include <type_traits>
#include <utility>

#ifdef KLAMM_USE_BOOST_ASIO
#include <boost/asio/associated_cancellation_slot.hpp>
#include <boost/asio/compose.hpp>
#include <boost/asio/execution/context.hpp>
#include <boost/asio/execution_context.hpp>
#include <boost/asio/executor_work_guard.hpp>
#include <boost/asio/posix/stream_descriptor.hpp>
#include <boost/asio/post.hpp>
#include <boost/asio/query.hpp>
#include <boost/asio/system_executor.hpp>
#else
#include <asio/associated_cancellation_slot.hpp>
#include <asio/compose.hpp>
#include <asio/execution/context.hpp>
#include <asio/execution_context.hpp>
#include <asio/executor_work_guard.hpp>
#include <asio/posix/stream_descriptor.hpp>
#include <asio/post.hpp>
#include <asio/query.hpp>
#include <asio/system_executor.hpp>
#endif
#include <fcntl.h>
#include <unistd.h>

// These types hold the application's handlers, so they must not be more visible than those.
namespace klamm::detail {

/// The private parts of a consumer that the operations need.
struct LoopAccess {
  template <class Client>
  static std::weak_ptr<const void> lifetime(const Client& consumer) {
    return consumer.backend_->lifetime();
  }
  /// Polls without waiting. The descriptor becomes readable within `timeLeft`.
  template <class Client>
  static auto poll(Client& consumer, Millis timeLeft) {
    return consumer.pollWith(Millis(0), {.isAsync = true, .readyWithin = timeLeft});
  }
  /// Does not count as reading the result. Allocates nothing, because an exception would lose the records.
  template <class K, class V>
  static bool hasAdvanced(const ConsumerRecords<K, V>& records) noexcept {
    return static_cast<bool>(records.result_);
  }
};

enum class OnCancel : std::uint8_t { Abort, Ignore };

#ifdef KLAMM_USE_BOOST_ASIO
inline namespace with_boost_asio {
namespace io = ::boost::asio;
using IoErrorCode = ::boost::system::error_code;
using IoException = ::boost::system::system_error;
#else
inline namespace with_asio {
namespace io = ::asio;
using IoErrorCode = ::asio::error_code;
using IoException = ::asio::system_error;
#endif

inline std::exception_ptr abortedException() {
  return std::make_exception_ptr(IoException(IoErrorCode(io::error::operation_aborted)));
}

/// Holds the handlers that wait for a client, and destroys them with their execution context, as Asio does with the
/// handlers of its own operations. Threading: any thread.
class HandlerService final : public io::execution_context::service {
 public:
  class Entry {
   public:
    /// Destroys the handler without calling it. Nothing uses the context afterwards.
    virtual void abandon() = 0;

   protected:
    ~Entry() = default;
  };
  using Entries = std::list<std::shared_ptr<Entry>>;
  using key_type = HandlerService;
  static inline io::execution_context::id id;

  explicit HandlerService(io::execution_context& context) : service(context) {}
  /// A service that a destructor creates during the context's shutdown gets no shutdown() call.
  ~HandlerService() override { shutdown(); }

  template <class Executor>
  static HandlerService& of(const Executor& executor) {
    if constexpr (io::can_query<const Executor&, io::execution::context_t>::value)
      return io::use_service<HandlerService>(
          static_cast<io::execution_context&>(io::query(executor, io::execution::context)));
    else if constexpr (requires { executor.context(); })  // an executor in the style of the Networking TS
      return io::use_service<HandlerService>(static_cast<io::execution_context&>(executor.context()));
    else
      return of(io::system_executor());
  }

  /// Returns std::nullopt if the context is being destroyed.
  std::optional<Entries::iterator> add(std::shared_ptr<Entry> entry) {
    const std::lock_guard lock(mutex_);
    if (isShutDown_) return std::nullopt;
    return entries_.insert(entries_.end(), std::move(entry));
  }
  void remove(Entries::iterator entry) {
    const std::lock_guard lock(mutex_);
    if (!isShutDown_) entries_.erase(entry);
  }

 private:
  /// Holds no lock while a handler is destroyed, because it may own a client that then completes other operations.
  void shutdown() override {
    Entries entries;
    {
      const std::lock_guard lock(mutex_);
      isShutDown_ = true;
      entries.swap(entries_);
    }
    for (const auto& entry : entries) entry->abandon();
  }

  std::mutex mutex_;
  Entries entries_;
  bool isShutDown_ = false;
};

/// Calls a handler on its executor, with a client's result or a cancellation, whichever comes first. Keeps the executor
/// running until then. Threading: any thread.
///
/// The handler stays here until it runs. Asio would destroy it inside post() once a strand has shut down, and that
/// could destroy a client on its own I/O thread.
template <class Handler, class... Results>
class PendingHandler final : public HandlerService::Entry,
                             public std::enable_shared_from_this<PendingHandler<Handler, Results...>> {
 public:
  explicit PendingHandler(Handler handler)
      : service_(HandlerService::of(executorOf(handler))), held_(Held{Work(executorOf(handler)), std::move(handler)}) {}

  /// Call it first. Returns false if the context is being destroyed, so the operation must not start.
  [[nodiscard]] bool enter() {
    const auto entry = service_.add(this->shared_from_this());
    if (entry) entry_ = *entry;
    return entry.has_value();
  }

  /// Call it once the client's call has returned. The handler must not run earlier, because it may destroy the client.
  void markStarted() {
    const std::lock_guard lock(mutex_);
    isStarted_ = true;
    postIfReady();
  }

  void finish(std::exception_ptr error, Results... results) {
    const std::lock_guard lock(mutex_);
    if (!arguments_) arguments_.emplace(std::move(error), std::move(results)...);
    postIfReady();
  }

  void abandon() override { static_cast<void>(take()); }

 private:
  /// Names the default, because that of newer Asio versions would run the handler on the client's I/O thread.
  using Executor = io::associated_executor_t<Handler, io::system_executor>;
  using Work = io::executor_work_guard<Executor>;
  static Executor executorOf(const Handler& handler) {
    return io::get_associated_executor(handler, io::system_executor());
  }

  struct Held {
    Work work;
    Handler handler;
  };

  /// Posts under the lock, so that the context cannot be destroyed meanwhile.
  void postIfReady() {
    if (!held_ || !isStarted_ || !arguments_ || isPosted_) return;
    io::post(held_->work.get_executor(), [self = this->shared_from_this()] {
      std::optional<Held> held = self->take();
      if (!held) return;
      self->service_.remove(self->entry_);
      io::get_associated_cancellation_slot(held->handler).clear();
      auto arguments = *std::move(self->arguments_);
      std::apply(std::move(held->handler), std::move(arguments));
    });
    isPosted_ = true;
  }

  /// Leaves nothing that refers to the executor, because the client may keep this object for longer.
  std::optional<Held> take() {
    const std::lock_guard lock(mutex_);
    std::optional<Held> held(std::move(held_));
    held_.reset();
    return held;
  }

  HandlerService& service_;
  HandlerService::Entries::iterator entry_;
  std::mutex mutex_;
  std::optional<Held> held_;
  std::optional<std::tuple<std::exception_ptr, Results...>> arguments_;
  bool isStarted_ = false;
  bool isPosted_ = false;
};

/// Makes an operation of `start(done)`, which either throws or leads to one call of `done(results..., error)`.
template <class... Results, class Start, class Token>
auto adapt(Start start, Token&& token, OnCancel onCancel = OnCancel::Abort) {
  const auto initiate = [onCancel](auto handler, const Start& begin) {
    auto slot = io::get_associated_cancellation_slot(handler);
    const auto pending = std::make_shared<PendingHandler<decltype(handler), Results...>>(std::move(handler));
    if (!pending->enter()) return;
    if (onCancel == OnCancel::Abort && slot.is_connected()) {
      slot.assign([weak = std::weak_ptr(pending)](io::cancellation_type type) {
        // The work goes on, so this cannot be a total cancellation, which promises no side effects.
        if (!(type & (io::cancellation_type::terminal | io::cancellation_type::partial))) return;
        if (const auto cancelled = weak.lock()) cancelled->finish(abortedException(), Results()...);
      });
    }
    const CancellationGuard noCancel;
    try {
      begin([pending](const Results&... results, const Error& error) {
        pending->finish(error ? exceptionOf(error) : nullptr, results...);
      });
    } catch (...) {
      pending->finish(std::current_exception(), Results()...);
    }
    pending->markStarted();
  };
  return io::async_initiate<Token, void(std::exception_ptr, Results...)>(initiate, token, std::move(start));
}

/// The implementation of repeatWhenReady(), for async_compose. Threading: the handler's executor.
template <class Client, class Step, class... Results>
class ReadyLoop {
 public:
  ReadyLoop(Client& consumer, Step step, OnCancel onCancel)
      : consumer_(consumer), step_(std::move(step)), onCancel_(onCancel) {}

  template <class Self>
  void operator()(Self& self, IoErrorCode waited = {}) {
    if (!started_) {
      started_ = true;
      start(self);
      return;
    }
    std::tuple<Results...> results;
    bool isDone = true;
    if (self.get_cancellation_state().cancelled() != io::cancellation_type::none) error_ = abortedException();
    try {
      const CancellationGuard noCancel;
      if (waited) throw IoException(waited);
      if (!error_ && lifetime_.expired()) throwError({ErrorCode::Closed, "the consumer has been destroyed"});
      if (!error_) isDone = std::apply(step_, results);
      if (!isDone && !watch_) watch(self.get_executor());
    } catch (...) {
      error_ = std::current_exception();
    }
    // A listener may have cancelled the operation during the step.
    if (!isDone && self.get_cancellation_state().cancelled() != io::cancellation_type::none)
      error_ = abortedException();
    if (!isDone && !error_) {
      watch_->async_wait(io::posix::stream_descriptor::wait_read, std::move(self));
      return;
    }
    if (watch_) {
      const CancellationGuard noCancel;  // for close()
      watch_.reset();
    }
    // Calls the handler directly, so that no cancellation comes between taking records and delivering them.
    std::apply([&](Results&... values) { self.complete(error_, std::move(values)...); }, results);
  }

 private:
  /// The first step is posted too, so that a consumer that always has records leaves room for other handlers.
  template <class Self>
  void start(Self& self) {
    if (onCancel_ == OnCancel::Abort)
      self.reset_cancellation_state(io::enable_total_cancellation());
    else
      self.reset_cancellation_state(io::disable_cancellation());
    try {
      descriptor_ = consumer_.readyDescriptor();
      lifetime_ = LoopAccess::lifetime(consumer_);
    } catch (...) {
      error_ = std::current_exception();
    }
    io::post(std::move(self));
  }

  /// Watches a duplicate of the descriptor. It outlives the consumer, and two operations can wait at the same time.
  template <class Executor>
  void watch(const Executor& executor) {
    if constexpr (std::is_constructible_v<io::any_io_executor, Executor>)
      watch_ = std::make_unique<io::posix::stream_descriptor>(io::any_io_executor(executor));
    else if constexpr (requires { io::any_io_executor(executor.context().get_executor()); })  // io_context::strand
      watch_ = std::make_unique<io::posix::stream_descriptor>(io::any_io_executor(executor.context().get_executor()));
    else  // as with use_future
      watch_ = std::make_unique<io::posix::stream_descriptor>(io::system_executor());
    const int copy = ::fcntl(descriptor_, F_DUPFD_CLOEXEC, 0);
    if (copy < 0) throw IoException(IoErrorCode(errno, io::error::get_system_category()));
    try {
      watch_->assign(copy);
    } catch (...) {
      ::close(copy);
      throw;
    }
  }

  Client& consumer_;
  Step step_;
  OnCancel onCancel_;
  bool started_ = false;
  int descriptor_ = -1;
  std::weak_ptr<const void> lifetime_;
  std::unique_ptr<io::posix::stream_descriptor> watch_;
  std::exception_ptr error_;
};

/// Makes an operation that calls `step(results...)` each time the consumer is ready, until it returns true or throws.
template <class... Results, class Client, class Step, class Token>
auto repeatWhenReady(Client& consumer, Step step, Token&& token, OnCancel onCancel) {
  return io::async_compose<Token, void(std::exception_ptr, Results...)>(
      ReadyLoop<Client, Step, Results...>(consumer, std::move(step), onCancel), token);
}

/// Implements asyncPoll() for both kinds of consumer.
template <class Records, class Client, class Token>
auto pollWhenReady(Client& consumer, Millis timeout, Token&& token) {
  using Clock = std::chrono::steady_clock;
  auto step = [&consumer, timeout, begun = Clock::time_point::min()](Records& records) mutable {
    const Clock::time_point now = Clock::now();
    if (begun == Clock::time_point::min()) begun = now;
    const Millis left = timeout - std::chrono::duration_cast<Millis>(now - begun);
    // After a timeout the descriptor stays readable, so that any other pending poll sets its own time again.
    records = LoopAccess::poll(consumer, std::max(left, Millis(0)));
    return left <= Millis(0) || LoopAccess::hasAdvanced(records);
  };
  return repeatWhenReady<Records>(consumer, step, std::forward<Token>(token), OnCancel::Abort);
}

/// Implements asyncClose() for both kinds of consumer.
template <class Client, class Options, class Token>
auto closeWhenReady(Client& consumer, const Options& options, Token&& token) {
  auto step = [&consumer, options, closed = std::shared_ptr<bool>()]() mutable {
    if (!closed) {
      closed = std::make_shared<bool>(false);
      consumer.closeAsync([closed](const Error&) { *closed = true; }, options);
    }
    if (!*closed) static_cast<void>(consumer.poll(Millis(0)));
    return *closed;
  };
  return repeatWhenReady<>(consumer, std::move(step), std::forward<Token>(token), OnCancel::Ignore);
}

}  // namespace with_asio
}  // namespace klamm::detail
