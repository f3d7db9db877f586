#include "log/log_flusher.h"

#include <optional>
#include <vector>

namespace klamm::broker::log {
namespace {

/// Preparing more jobs at once would stall the loop.
constexpr std::size_t kLogsPerFlush = 500;

}  // namespace

void LogFlusher::startPass(const LogDirectory& directory) {
  if (!flushing_.contains(&directory) && !logs_.empty()) flushFrom(logs_.begin()->first, directory);
}

void LogFlusher::removeDeletedFiles(OpenLog& open, std::int64_t nowMillis) {
  auto& files = open.deletedFiles;
  for (std::string& file : open.log->takeDeletedFiles()) files.push_back({nowMillis, std::move(file)});
  if (!open.directory->online) return;
  Executor& worker = *open.directory->worker;
  auto due = files.begin();
  for (; due != files.end() && nowMillis - due->sinceMillis >= open.log->config().fileDeleteDelayMs; ++due)
    worker.run([disk = &disk_, file = std::move(due->path)] { return disk->remove(file); }, [](const Status&) {});
  files.erase(files.begin(), due);
}

void LogFlusher::flushFrom(const TopicPartition& first, const LogDirectory& directory) {
  struct Flush {
    std::vector<TopicPartition> partitions;
    std::vector<FlushJob> jobs;
    std::optional<TopicPartition> next;
  };
  const auto flush = std::make_shared<Flush>();
  // Use the monotonic clock. The wall clock can jump by years on a machine without a clock battery.
  const std::int64_t now = std::chrono::duration_cast<Millis>(clock_->now().time_since_epoch()).count();
  std::size_t visited = 0;
  for (auto place = logs_.lower_bound(first); place != logs_.end(); ++place) {
    if (place->second.directory != &directory) continue;
    ++visited;
    if (visited > kLogsPerFlush) {
      flush->next = place->first;
      break;
    }
    PartitionLog& log = *place->second.log;
    log.expireProducers(now);
    removeDeletedFiles(place->second, now);
    if (log.logStartOffset() == log.logEndOffset()) (void)log.roll(clock_->wallMillis());  // the next pass retries
    auto job = log.prepareFlush(FlushScope::RolledSegments);
    if (!job) continue;
    flush->partitions.push_back(place->first);
    flush->jobs.push_back(*std::move(job));
  }
  if (flush->jobs.empty() && !flush->next) return;
  flushing_.insert(&directory);
  const auto finish = [this, flush, &directory](const Status& synced) {
    flushing_.erase(&directory);
    if (!synced) log_.warn("{}", synced.error().context());
    for (std::size_t i = 0; synced && i < flush->jobs.size(); ++i)
      if (PartitionLog* log = findLog(logs_, flush->partitions[i])) log->onFlushed(flush->jobs[i]);
    if (flush->next) flushFrom(*flush->next, directory);
  };
  const auto sync = [flush] {
    for (FlushJob& job : flush->jobs) job.dropEpochsIfUnwritable();  // a full disk must not hold back the syncs
    return FlushJob::runAll(flush->jobs);
  };
  directory.worker->run(sync, lifetime_.guard(finish));
}

Status LogFlusher::closeLogs(const LogDirectory& directory) {
  std::vector<PartitionLog*> closing;
  std::vector<FlushJob> jobs;
  Status first;
  for (const auto& [partition, open] : logs_) {
    if (open.directory != &directory) continue;
    auto job = open.log->prepareClose();
    if (!job) {
      log_.error("{}: cannot be closed: {}", open.log->name(), job.error().context());
      if (first) first = fail(job.error());
    } else if (*job) {
      closing.push_back(open.log.get());
      jobs.push_back(**std::move(job));
    }
  }
  KLAMM_TRY(FlushJob::runAll(jobs));
  for (std::size_t i = 0; i < jobs.size(); ++i) closing[i]->onFlushed(jobs[i]);
  for (const auto& [partition, open] : logs_)
    if (open.directory == &directory) open.log->closeFiles();
  return first;
}

}  // namespace klamm::broker::log
