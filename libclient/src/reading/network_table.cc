// The calls of a table, on the application's threads. TableFollower does the reading, on the table's own thread.

#include <klamm/detail/cancellation.h>
#include <klamm/detail/table_backend.h>

#include <new>
#include <tuple>
#include <utility>

#include "base/format.h"
#include "base/process.h"
#include "base/time_limit.h"
#include "reading/table_follower.h"
#include "reading/table_shared.h"

namespace klamm::reading {
namespace {

/// Leaves out the group, so that a configuration that the table shares with a service cannot move that group's offsets.
Config tableConfig(const Config& given) {
  Config config;
  for (const auto& [name, value] : given.properties()) {
    // The strategy may name an assignor that only the service's consumer has.
    if (!name.starts_with("group.") && name != "partition.assignment.strategy") config.setUnchecked(name, value);
  }
  if (given.hasLogger()) config.setLogger(given.logSink(), given.logThreshold());
  config.setOAuthBearerTokenCallback(given.oauthBearerTokenCallback());
  return config.merge({{"enable.auto.commit", false},
                       {"allow.auto.create.topics", false},
                       {"auto.offset.reset", "none"},
                       {"isolation.level", "read_committed"}});
}

/// Implements TableBackend. Threading: thread-safe.
class NetworkTable final : public detail::TableBackend {
 public:
  NetworkTable(std::unique_ptr<consumer::NetworkConsumer> consumer, std::string topic, Millis reloadAfter)
      : topic_(std::move(topic)),
        consumer_(std::move(consumer)),
        follower_(*consumer_, shared_, topic_, reloadAfter),
        thread_(startThread([this] {
          follower_.run();
          // With no time at all, the fetch sessions would stay open, and the consumer would warn of that.
          std::ignore = consumer_->close(std::chrono::seconds(1));
        })) {}
  ~NetworkTable() override { close(); }
  /// Does nothing in a forked child, which has no thread to stop and may have inherited a locked mutex.
  static void operator delete(NetworkTable* table, std::destroying_delete_t /*tag*/) {
    if (!table->owningProcess_.isCurrent()) return;
    table->~NetworkTable();
    ::operator delete(table);
  }

  [[nodiscard]] const std::string& topic() const noexcept override { return topic_; }
  [[nodiscard]] Status checkReadable() const override {
    return read<void>([](const TableRows&) { return Status(); });
  }
  [[nodiscard]] Result<detail::SharedRow> find(BytesView key) const override {
    return read<detail::SharedRow>([key](const TableRows& rows) { return rows.find(key); });
  }
  [[nodiscard]] Result<std::size_t> size() const override {
    return read<std::size_t>([](const TableRows& rows) { return rows.size(); });
  }
  [[nodiscard]] Result<std::vector<detail::SharedRow>> rows() const override {
    return read<std::vector<detail::SharedRow>>([](const TableRows& rows) { return rows.all(); });
  }
  [[nodiscard]] Result<Metrics> metrics() const override { return consumer_->metrics(); }
  [[nodiscard]] Health health() const override {
    // The consumer's problem says why the table is still loading. After a fatal error, it would only be "closed".
    const Status readable = checkReadable();
    Health health = consumer_->health();
    if (!readable && (health.isHealthy() || readable.error().fatal())) health.problem = readable.error().message();
    if (!health.isHealthy()) return health;
    const MutexLock lock(shared_.mutex);
    return {.problem = shared_.whyLagging};
  }

  Status waitUntilCaughtUp(std::optional<Millis> timeout, const std::stop_token& stop) override;
  Status whenCaughtUp(std::optional<Millis> timeout, DoneCallback callback) override;
  void close() final;

 private:
  [[nodiscard]] Status checkProcess() const {
    if (owningProcess_.isCurrent()) return {};
    return fail(ErrorCode::IllegalState, "cannot use the table in a forked child: create a new one there");
  }

  template <class T, class Read>
  [[nodiscard]] Result<T> read(Read readRows) const {
    KLAMM_TRY(checkProcess());
    const MutexLock lock(shared_.mutex);
    if (shared_.ending) return fail(shared_.ending);
    if (shared_.failure) return fail(shared_.failure);
    if (shared_.rows) return readRows(*shared_.rows);
    return fail(ErrorCode::IllegalState,
                formatted("the table of topic '{}' is still loading: wait until it has caught up", topic_));
  }

  const OwningProcess owningProcess_;
  const std::string topic_;
  const std::unique_ptr<consumer::NetworkConsumer> consumer_;
  TableShared shared_;
  TableFollower follower_;
  Mutex closeMutex_;  ///< a second close() waits for the first
  Thread thread_;
};

Status NetworkTable::whenCaughtUp(std::optional<Millis> timeout, DoneCallback callback) {
  KLAMM_TRY(checkProcess());
  const consumer::ReadingAccess access(*consumer_);
  const Millis limit = timeout.value_or(std::chrono::duration_cast<Millis>(access.settings().apiTimeout));
  {
    const MutexLock lock(shared_.mutex);
    if (shared_.ending) return fail(shared_.ending);
    shared_.newWaiters.push_back({after(access.clock().now(), limit), limit, std::move(callback)});
  }
  consumer_->wakeup();
  return {};
}

Status NetworkTable::waitUntilCaughtUp(std::optional<Millis> timeout, const std::stop_token& stop) {
  struct Outcome {
    Mutex mutex;
    CondVar arrived;
    std::optional<Error> result;
  };
  const auto outcome = std::make_shared<Outcome>();
  const auto finish = [outcome](const Error& result) {
    const MutexLock lock(outcome->mutex);
    if (!outcome->result) outcome->result = result;
    outcome->arrived.notifyAll();
  };
  const std::stop_callback onStop(
      stop, [&finish] { finish({ErrorCode::Wakeup, "a stop was requested before the table had caught up"}); });
  KLAMM_TRY(whenCaughtUp(timeout, finish));

  // The follower ends the wait at its deadline, because only it can tell the cause.
  const MutexLock lock(outcome->mutex);
  while (!outcome->result) outcome->arrived.wait(outcome->mutex);
  return toStatus(*outcome->result);
}

void NetworkTable::close() {
  if (!owningProcess_.isCurrent()) return;
  const detail::CancellationGuard noCancel;
  const MutexLock closing(closeMutex_);
  if (!thread_.joinable()) return;
  {
    const MutexLock lock(shared_.mutex);
    shared_.ending = Error(ErrorCode::Closed);
  }
  consumer_->wakeup();
  thread_.join();

  std::optional<TableRows> freed;  // after the lock is released
  const MutexLock lock(shared_.mutex);
  freed.swap(shared_.rows);
}

}  // namespace
}  // namespace klamm::reading

namespace klamm::detail {

Result<std::unique_ptr<TableBackend>> makeTableBackend(const Config& config, std::string topic, Millis reloadAfter) {
  if (topic.empty() || !consumer::isLegalName(topic))
    return fail(ErrorCode::InvalidClientConfig, "a topic's name has 1 to 249 ASCII letters, digits, '.', '_' and '-'");
  // With less, the table's own pauses would count as lag, and it would never stop loading.
  if (reloadAfter < std::chrono::seconds(1))
    return fail(ErrorCode::InvalidClientConfig, "the time after which a table is loaded again must be 1 s or more");
  KLAMM_TRY_ASSIGN(auto consumer, consumer::makeNetworkConsumer(reading::tableConfig(config)));
  return std::make_unique<reading::NetworkTable>(std::move(consumer), std::move(topic), withinLimit(reloadAfter));
}

}  // namespace klamm::detail
