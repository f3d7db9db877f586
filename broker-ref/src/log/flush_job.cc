#include "log/flush_job.h"

namespace klamm::broker::log {
namespace {

constexpr const char* kEpochs = "/leader-epoch-checkpoint";
constexpr const char* kNewEpochs = "/leader-epoch-checkpoint.tmp";

[[nodiscard]] Status writeEpochs(const FlushJob& job) {
  return job.log->use([&] { return job.disk->write(job.logDirectory + kNewEpochs, asBytes(*job.epochs)); });
}

}  // namespace

void FlushJob::dropEpochsIfUnwritable() {
  if (!epochs || writeEpochs(*this)) return;
  epochs.reset();
  upTo = 0;
}

Status FlushJob::runAll(std::span<const FlushJob> jobs) {
  if (jobs.empty()) return {};
  Disk& disk = *jobs.front().disk;
  std::vector<std::string> files;
  std::vector<std::string> directories;
  std::vector<const FlushJob*> alive;
  for (const FlushJob& job : jobs) {
    KLAMM_TRY_ASSIGN(const bool exists, disk.exists(job.logDirectory));
    if (!exists) continue;  // its topic was deleted meanwhile
    alive.push_back(&job);
    files.insert(files.end(), job.paths.begin(), job.paths.end());
    if (job.epochs) {
      KLAMM_TRY(writeEpochs(job));
      files.push_back(job.logDirectory + kNewEpochs);
    }
    // Sync the directory too, because the segments' index files may be new.
    if (job.epochs || job.nameChanges != 0 || !job.segments.empty()) directories.push_back(job.logDirectory);
  }
  if (jobs.size() == 1) {
    // Use the open files, so that a broker that is out of descriptors can still commit metadata.
    for (const FlushJob* job : alive)
      for (const auto& file : job->held) KLAMM_TRY(file->sync());
  } else {
    for (const FlushJob* job : alive) files.insert(files.end(), job->heldPaths.begin(), job->heldPaths.end());
  }
  KLAMM_TRY(disk.sync(files));
  for (const FlushJob* job : alive)
    if (job->epochs)
      KLAMM_TRY(
          job->log->use([&] { return disk.rename(job->logDirectory + kNewEpochs, job->logDirectory + kEpochs); }));
  return disk.sync(directories);
}

}  // namespace klamm::broker::log
