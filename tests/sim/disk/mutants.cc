#include "sim/disk/mutants.h"

namespace klamm::disk_sim {

using test::DiskFault;

std::span<const Mutant> mutants() {
  static constexpr Mutant kMutants[] = {
      {"FilesAreNotSynced", "no file is synced", 1, {.diskFault = DiskFault::FilesAreNotSynced}},
      {"SegmentsAreNotSynced",
       "the recovery point moves before the records are synced",
       1,
       {.diskFault = DiskFault::SegmentsAreNotSynced}},
      {"RecoveryPointsRunAhead",
       "the recovery point is written too early",
       1,
       {.diskFault = DiskFault::RecoveryPointsRunAhead}},
      {"DirectoriesAreNotSynced", "no directory is synced", 1, {.diskFault = DiskFault::DirectoriesAreNotSynced}},
      {"RenamesAreNotSynced",
       "a directory is not synced after a rename",
       1,
       {.diskFault = DiskFault::RenamesAreNotSynced}},
      {"ReplaceDoesNotSync", "a file is renamed before it is synced", 1, {.diskFault = DiskFault::ReplaceDoesNotSync}},
      {"CheckpointsAreNotSaved", "no checkpoint is written", 1, {.diskFault = DiskFault::CheckpointsAreNotSaved}},
      {"CheckpointsKeepRows", "a checkpoint outlives its topic", 54, {.diskFault = DiskFault::CheckpointsKeepRows}},
      {"CleanMarkStays", "the mark of a clean stop is not removed", 4, {.diskFault = DiskFault::CleanMarkStays}},
      {"TimeIndexesAreWrong", "a damaged index is not rebuilt", 1, {.diskFault = DiskFault::TimeIndexesAreWrong}},
      {"MiddleSegmentsAreCut",
       "a torn end is cut in a middle segment",
       4,
       {.diskFault = DiskFault::MiddleSegmentsAreCut}},
      {"KillLosesPages",
       "records are acknowledged before they are written",
       1,
       {.diskFault = DiskFault::KillLosesPages}},
      {"CutsDoNothing", "a torn end is not cut", 19, {.diskFault = DiskFault::CutsDoNothing}},
      {"UnreadableSectorsAreZero",
       "unreadable bytes are taken as zeros",
       11,
       {.diskFault = DiskFault::UnreadableSectorsAreZero}},
      {"UnreadableIsTheEnd",
       "a failed read is taken as the end of the file",
       11,
       {.diskFault = DiskFault::UnreadableIsTheEnd}},
      {"FailuresAreNotReported",
       "a log directory stays in use after EIO",
       54,
       {.diskFault = DiskFault::FailuresAreNotReported}},
      {"LossOfPowerIsNotNoticed", "a loss of power is taken for a kill", 17, {.hidesLossOfPower = true}},
  };
  return kMutants;
}

std::optional<Finding> findMutant(const Mutant& mutant, std::uint64_t seed, std::uint64_t maximum) {
  for (std::uint64_t i = 0; i < maximum; ++i) {
    const History history = historyOf(seed + i);
    const std::string violation = runInSubprocess(history, mutant.mutation).violation;
    // A real broker bug would fail with any mutant, so also run without it.
    if (!violation.empty() && runInSubprocess(history).violation.empty()) return Finding{seed + i, violation};
  }
  return std::nullopt;
}

}  // namespace klamm::disk_sim
