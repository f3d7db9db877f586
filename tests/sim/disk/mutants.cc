#include "sim/disk/mutants.h"

namespace klamm::disk_sim {

using test::DiskFault;

std::span<const Mutant> mutants() {
  static constexpr Mutant kMutants[] = {
      {.name = "FilesAreNotSynced",
       .description = "no file is synced",
       .seed = 1,
       .mutation = {.diskFault = DiskFault::FilesAreNotSynced}},
      {.name = "SegmentsAreNotSynced",
       .description = "the recovery point moves before the records are synced",
       .seed = 1,
       .mutation = {.diskFault = DiskFault::SegmentsAreNotSynced}},
      {.name = "RecoveryPointsRunAhead",
       .description = "the recovery point is written too early",
       .seed = 1,
       .mutation = {.diskFault = DiskFault::RecoveryPointsRunAhead}},
      {.name = "DirectoriesAreNotSynced",
       .description = "no directory is synced",
       .seed = 1,
       .mutation = {.diskFault = DiskFault::DirectoriesAreNotSynced}},
      {.name = "RenamesAreNotSynced",
       .description = "a directory is not synced after a rename",
       .seed = 1,
       .mutation = {.diskFault = DiskFault::RenamesAreNotSynced}},
      {.name = "ReplaceDoesNotSync",
       .description = "a file is renamed before it is synced",
       .seed = 1,
       .mutation = {.diskFault = DiskFault::ReplaceDoesNotSync}},
      {.name = "CheckpointsAreNotSaved",
       .description = "no checkpoint is written",
       .seed = 1,
       .mutation = {.diskFault = DiskFault::CheckpointsAreNotSaved}},
      {.name = "CheckpointsKeepRows",
       .description = "a checkpoint outlives its topic",
       .seed = 54,
       .mutation = {.diskFault = DiskFault::CheckpointsKeepRows}},
      {.name = "CleanMarkStays",
       .description = "the mark of a clean stop is not removed",
       .seed = 4,
       .mutation = {.diskFault = DiskFault::CleanMarkStays}},
      {.name = "TimeIndexesAreWrong",
       .description = "a damaged index is not rebuilt",
       .seed = 1,
       .mutation = {.diskFault = DiskFault::TimeIndexesAreWrong}},
      {.name = "MiddleSegmentsAreCut",
       .description = "a torn end is cut in a middle segment",
       .seed = 4,
       .mutation = {.diskFault = DiskFault::MiddleSegmentsAreCut}},
      {.name = "KillLosesPages",
       .description = "records are acknowledged before they are written",
       .seed = 1,
       .mutation = {.diskFault = DiskFault::KillLosesPages}},
      {.name = "CutsDoNothing",
       .description = "a torn end is not cut",
       .seed = 19,
       .mutation = {.diskFault = DiskFault::CutsDoNothing}},
      {.name = "UnreadableSectorsAreZero",
       .description = "unreadable bytes are taken as zeros",
       .seed = 11,
       .mutation = {.diskFault = DiskFault::UnreadableSectorsAreZero}},
      {.name = "UnreadableIsTheEnd",
       .description = "a failed read is taken as the end of the file",
       .seed = 11,
       .mutation = {.diskFault = DiskFault::UnreadableIsTheEnd}},
      {.name = "FailuresAreNotReported",
       .description = "a log directory stays in use after EIO",
       .seed = 54,
       .mutation = {.diskFault = DiskFault::FailuresAreNotReported}},
      {.name = "LossOfPowerIsNotNoticed",
       .description = "a loss of power is taken for a kill",
       .seed = 17,
       .mutation = {.hidesLossOfPower = true}},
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
