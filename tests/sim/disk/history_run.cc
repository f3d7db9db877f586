#include "sim/disk/history_run.h"

#include <algorithm>
#include <memory>

#include "base/format.h"
#include "log/checkpoint.h"
#include "log/directory_names.h"
#include "log/log_manager.h"
#include "log/segment.h"
#include "sim/disk/clients.h"
#include "sim/disk/compacted_topic.h"
#include "sim/disk/context.h"

namespace klamm::disk_sim {
namespace {

constexpr Millis kRecovers{3'000};  ///< time to recover from a full disk; partitions retry every second

SimulatedBroker::Options brokerOptions(const History& history, sim::Trace::Listener listener) {
  SimulatedBroker::Options how{.seed = history.seed, .listener = std::move(listener)};
  for (int i = 0; i < history.directories; ++i) how.directories.push_back(formatted("/data/d{}", i));
  if (history.namesMetadataDirectory) how.metadataDirectory = how.directories.front();
  if (history.cleans) how.config = sim::busyCleanerConfig(*seededRandom(~history.seed));
  return how;
}

/// Threading: one thread.
class Run {
 public:
  Run(const History& history, const Mutation& mutation, sim::Trace::Listener listener)
      : history_(history),
        context_(history, mutation, brokerOptions(history, std::move(listener))),
        clients_(context_) {}

  sim::Report run();

 private:
  enum class ExitKind : std::uint8_t { Stop, Kill, LosePower };

  void perform(const Event& event);
  void injectFault(const Event& event, Random& random);
  void wait(Random& random);
  void heal();
  void endDuringCall(ExitKind end, Random& random);

  void restart(ExitKind end, Random& random);
  /// Returns true if all data reached the disk.
  [[nodiscard]] bool endBroker(ExitKind end);
  void restartMachine();
  void losePower();
  void noteProcessEnded();
  void compareAll(Random& random);
  void start(Random& random);
  void startFailed(const Error& error, const std::vector<std::string>& before);
  void countSwapFiles();
  void finish();
  void compareLeftovers();
  void compareRecoveryPoints();
  [[nodiscard]] std::map<std::string, std::int64_t> recoveryPoints() const;
  /// Records each partition's directory from the metadata before the broker ends.
  void noteDirectories();
  [[nodiscard]] bool holds(const std::string& directory, const std::string& partition) const;

  const History& history_;
  Context context_;
  Clients clients_;
  CompactedTopic compactedTopic_{context_};
  int boot_ = 1;
  int transientAtStart_ = 0;
  ExitKind endDuringCall_ = ExitKind::Kill;
  std::map<std::string, Uuid> directoryOf_;  ///< ids of log directories by partition
};

void Run::perform(const Event& event) {
  const std::unique_ptr<Random> random = seededRandom(event.seed);
  switch (event.action) {
    case Action::CreateTopic:
      clients_.createTopic(*random);
      return;
    case Action::DeleteTopic:
      clients_.deleteTopic(*random);
      return;
    case Action::Produce:
      clients_.produce(*random);
      return;
    case Action::Retry:
      clients_.retry(*random);
      return;
    case Action::DeleteRecords:
      clients_.deleteRecords(*random);
      return;
    case Action::CommitOffset:
      clients_.commitOffset(*random);
      return;
    case Action::ReadAll:
      compareAll(*random);
      return;
    case Action::WriteCompacted:
      compactedTopic_.write(*random);
      return;
    case Action::Wait:
      wait(*random);
      return;
    case Action::Stop:
      restart(ExitKind::Stop, *random);
      return;
    case Action::Kill:
      restart(ExitKind::Kill, *random);
      return;
    case Action::LosePower:
      restart(ExitKind::LosePower, *random);
      return;
    case Action::KillDuringCall:
      endDuringCall(ExitKind::Kill, *random);
      return;
    case Action::LosePowerDuringCall:
      endDuringCall(ExitKind::LosePower, *random);
      return;
    default:
      injectFault(event, *random);
      return;
  }
}

void Run::compareAll(Random& random) {
  clients_.compareAll(random);
  compactedTopic_.compare();
}

void Run::wait(Random& random) {
  const Millis time(random.below(3) == 0 ? 1'000 + random.below(20'000) : random.below(300));
  context_.trace.logEvent("{} ms pass", time.count());
  context_.broker.pass(time);
}

// --- the disk --------------------------------------------------------------------------------------------------------

void Run::injectFault(const Event& event, Random& random) {
  const auto& directories = context_.broker.directories();
  const std::string directory = directories[random.below(directories.size())];
  const int after = static_cast<int>(random.below(random.below(2) == 0 ? 3 : 40));
  const auto fail = [&](test::DiskCall call, const char* name) {
    context_.trace.logEvent("after {} others a call that {} will fail in {}", after, name, directory);
    context_.disk.failCall(call, directory, after);
  };
  switch (event.action) {
    case Action::FailRead:
      fail(test::DiskCall::Read, "reads");
      return;
    case Action::FailWrite:
      fail(test::DiskCall::Write, "writes");
      return;
    case Action::FailSync:
      fail(test::DiskCall::Sync, "syncs");
      return;
    case Action::FailName:
      fail(test::DiskCall::Name, "makes, renames or removes a file");
      return;
    case Action::DamageSector:
      if (context_.disk.spoilSector(directory))
        context_.trace.logEvent("a sector in {} cannot be read any more", directory);
      return;
    case Action::FillUp: {
      const std::uint64_t left = random.below(2) == 0 ? random.below(3'000) : 0;
      context_.trace.logEvent("the disk has {} bytes left", left);
      context_.diskIsShort = true;
      context_.disk.fillUp(left);
      return;
    }
    case Action::OpenTooMany:
      context_.trace.logEvent("too many files are open");
      context_.diskIsShort = true;
      context_.disk.refuseToOpen(/*refuse=*/true);
      return;
    case Action::WriteBack:
      context_.trace.logEvent("the system writes some changes to the disk");
      context_.disk.writeBack();
      return;
    default:
      heal();
      return;
  }
}

void Run::heal() {
  context_.trace.logEvent("the disk is well again");
  context_.disk.heal();
  if (std::exchange(context_.diskIsShort, false)) context_.shortUntil = context_.broker.now() + kRecovers;
}

void Run::endDuringCall(ExitKind end, Random& random) {
  if (context_.isSilent()) return;
  const int calls = 1 + static_cast<int>(random.below(random.below(2) == 0 ? 8 : 60));
  context_.trace.logEvent("{} at the {}. change of the disk from now on",
                          end == ExitKind::Kill ? "the broker will be killed" : "the power will fail", calls);
  endDuringCall_ = end;
  context_.disk.endProcessAfter(calls);
}

// --- restarts --------------------------------------------------------------------------------------------------------

void Run::noteDirectories() {
  directoryOf_.clear();
  for (const auto& topic : context_.broker.context().image->topics())
    for (std::size_t i = 0; i < topic->partitions.size(); ++i)
      directoryOf_[formatted("{}-{}", topic->name, i)] = topic->partitions[i].directories.at(0);
}

/// A directory that was offline during a topic's deletion keeps its checkpoint entry. That entry does not apply to a
/// recreated topic in another directory.
bool Run::holds(const std::string& directory, const std::string& partition) const {
  const auto assigned = directoryOf_.find(partition);
  const auto properties = context_.disk.peek(directory + "/meta.properties");
  return assigned != directoryOf_.end() && properties &&
         properties->find("directory.id=" + assigned->second.toString()) != std::string::npos;
}

std::map<std::string, std::int64_t> Run::recoveryPoints() const {
  std::map<std::string, std::int64_t> points;
  for (const std::string& directory : context_.broker.directories()) {
    const auto text = context_.disk.peek(directory + "/recovery-point-offset-checkpoint");
    const auto rows = text ? broker::log::parseCheckpoint(*text, 3) : std::nullopt;
    if (!rows) continue;
    for (const auto& row : *rows) {
      const std::string name = formatted("{}-{}", row[0], row[1]);
      if (!holds(directory, name)) continue;
      std::int64_t& point = points[name];
      point = std::max(point, broker::log::parseNumber(row[2]).value_or(0));
    }
  }
  return points;
}

void Run::restartMachine() {
  context_.disk.losePower();
  if (!context_.mutation.hidesLossOfPower) ++boot_;
}

void Run::losePower() {
  restartMachine();
  context_.trace.logEvent("the power fails");
  auto points = recoveryPoints();
  context_.expected.powerLost(points);
  compactedTopic_.powerLost(points[TopicPartition{sim::CompactedTopicWriter::kTopic, 0}.toString()]);
}

void Run::noteProcessEnded() {
  context_.expected.processEnded();
  compactedTopic_.processEnded();
}

bool Run::endBroker(ExitKind end) {
  if (context_.isSilent()) end = endDuringCall_;
  if (context_.broker.isRunning()) noteDirectories();
  if (end == ExitKind::Stop) {
    context_.trace.logEvent("the broker is stopped");
    const Status stopped = context_.broker.stop();
    if (!context_.isSilent()) {
      if (!stopped) context_.trace.logEvent("  {}", stopped.error().message());
      if (!stopped && !context_.mayReject())
        context_.trace.reportViolation("a broker stops without an error", stopped.error().message());
      if (!context_.disk.hasLostPages()) return stopped && !context_.hasPermanentFailure();
      end = ExitKind::LosePower;
    } else {
      end = endDuringCall_;
    }
  }
  context_.broker.kill();
  if (end == ExitKind::LosePower || context_.disk.hasLostPages()) {
    losePower();
  } else {
    context_.disk.restartProcess();
    context_.trace.logEvent("the broker is killed");
    noteProcessEnded();
  }
  return false;
}

void Run::restart(ExitKind end, Random& random) {
  const bool isStored = endBroker(end);
  if (isStored && random.below(3) == 0) {
    context_.trace.logEvent("the machine is switched off and on");
    restartMachine();
  } else if (end == ExitKind::Stop && !isStored) {
    noteProcessEnded();
  }
  start(random);
}

void Run::start(Random& random) {
  while (!context_.isOver()) {
    const std::vector<std::string> before = context_.broker.directories();
    if (before.size() > 1 && random.below(5) == 0 && context_.trace.report[sim::Count::Starts] > 0) {
      std::vector<std::string> order = before;
      std::rotate(order.begin(), order.begin() + 1, order.end());
      context_.trace.logEvent("log.dirs is {} now", joinedWith(order, ","));
      context_.broker.setDirectories(order);
    }
    context_.permanentAtStart = context_.disk.permanentFailures();
    transientAtStart_ = context_.disk.transientFailures();
    context_.shortUntil = {};
    countSwapFiles();
    const Status started = context_.broker.start(boot_);
    ++context_.trace.report[sim::Count::Starts];
    if (context_.isSilent()) {
      context_.broker.setDirectories(before);
      (void)endBroker(endDuringCall_);
      continue;
    }
    if (!started) {
      startFailed(started.error(), before);
      continue;
    }
    context_.trace.logEvent("the broker is started");
    break;
  }
  if (context_.isOver()) return;
  if (const auto mismatch = context_.expected.compareTopics(*context_.broker.context().image)) {
    context_.trace.reportViolation("topics are kept, and deleted ones stay deleted", *mismatch);
    return;
  }
  for (const auto& topic : context_.broker.context().image->topics()) context_.broker.makeSegmentsTiny(topic->name);
  compareAll(random);
}

void Run::countSwapFiles() {
  for (const std::string& directory : context_.broker.directories())
    for (const std::string& partition : context_.disk.names(directory))
      for (const std::string& name : context_.disk.names(directory + "/" + partition))
        if (name.ends_with(".log.swap")) ++context_.trace.report[sim::Count::InterruptedSwaps];
}

void Run::startFailed(const Error& error, const std::vector<std::string>& before) {
  ++context_.trace.report[sim::Count::FailedStarts];
  context_.trace.logEvent("the start fails: {}", error.message());
  const bool hasFailed = context_.hasPermanentFailure() || context_.disk.transientFailures() > transientAtStart_;
  const bool hasMoved = before.front() != context_.broker.directories().front();
  context_.broker.setDirectories(before);
  if (error.context().empty()) {
    context_.trace.reportViolation("a start that fails says why", error.message());
    return;
  }
  if (!hasFailed && !hasMoved) {
    context_.trace.reportViolation("a start fails only while the disk does", error.message());
    return;
  }
  if (!hasFailed) return;  // the metadata log is now in another directory
  heal();
  if (!context_.disk.hasLostPages()) return;
  losePower();
}

// --- the whole -------------------------------------------------------------------------------------------------------

void Run::compareLeftovers() {
  for (const std::string& directory : context_.broker.directories()) {
    for (const std::string& name : context_.disk.names(directory)) {
      // A power loss or failed call may destroy the record of a directory's owner. The broker then keeps the directory.
      const bool mayBeStray =
          boot_ > 1 || context_.disk.permanentFailures() > 0 || context_.disk.transientFailures() > 0;
      if (name.ends_with("-delete") || (name.ends_with("-stray") && !mayBeStray))
        context_.trace.reportViolation("deleted partitions leave nothing", directory + "/" + name);
    }
  }
}

/// Without this check, a broker that writes no checkpoints would pass, because it would be allowed to lose everything.
void Run::compareRecoveryPoints() {
  noteDirectories();
  const auto points = recoveryPoints();
  for (const std::string& directory : context_.broker.directories()) {
    for (const std::string& name : context_.disk.names(directory)) {
      const auto partition = broker::log::partitionOfDirectory(name);
      if (!partition || partition->topic == "__cluster_metadata") continue;
      std::int64_t active = 0;
      for (const std::string& file : context_.disk.names(directory + "/" + name))
        active = std::max(active, broker::log::offsetOfFileName(file, ".log").value_or(0));
      const auto point = points.find(name);
      if (point == points.end() || point->second < active)
        context_.trace.reportViolation("full segments are soon safe from a loss of power",
                                       formatted("{} has a new segment from offset {} on, but the recovery point {}",
                                                 name, active, point == points.end() ? -1 : point->second));
    }
  }
}

void Run::finish() {
  const std::unique_ptr<Random> random = seededRandom(history_.seed);
  heal();
  restart(random->below(2) == 0 ? ExitKind::Kill : ExitKind::LosePower, *random);
  if (context_.isOver()) return;
  context_.broker.pass(Millis(12'000));
  compareLeftovers();
  if (!context_.isOver()) compareRecoveryPoints();
  if (!context_.isOver()) compactedTopic_.expectIdle();
  if (!context_.isOver()) compareAll(*random);
  if (!context_.isOver()) restart(ExitKind::Stop, *random);
}

sim::Report Run::run() {
  const std::unique_ptr<Random> random = seededRandom(history_.seed);
  start(*random);
  for (const Event& event : history_.events) {
    if (context_.isOver()) break;
    perform(event);
    if (context_.isOver()) break;
    if (context_.isSilent()) {
      restart(endDuringCall_, *random);
    } else if (const auto& failure = context_.broker.failure()) {
      context_.trace.logEvent("the broker asks to be stopped: {}", failure->message());
      if (!context_.hasPermanentFailure())
        context_.trace.reportViolation("a broker goes on while its disk does", failure->message());
      restart(ExitKind::Stop, *random);
    }
  }
  if (!context_.isOver()) finish();
  context_.trace.report[sim::Count::FailedDiskCalls] =
      static_cast<std::uint64_t>(context_.disk.permanentFailures() + context_.disk.transientFailures());
  return std::move(context_.trace.report);
}

}  // namespace

sim::Report run(const History& history, const Mutation& mutation, sim::Trace::Listener listener) {
  return Run(history, mutation, std::move(listener)).run();
}

sim::Outcome runInSubprocess(const History& history, const Mutation& mutation, std::size_t events) {
  return sim::runInSubprocess(std::bind_front(run, history, mutation), events);
}

History shrink(History history, const std::function<bool(const History&)>& fails) {
  bool hasChanged = true;
  while (std::exchange(hasChanged, false)) {
    for (std::size_t length = std::max<std::size_t>(1, history.events.size() / 2);; length /= 2) {
      for (std::size_t from = 0; from + length <= history.events.size();) {
        History shorter = history;
        const auto first = shorter.events.begin() + static_cast<std::ptrdiff_t>(from);
        shorter.events.erase(first, first + static_cast<std::ptrdiff_t>(length));
        if (fails(shorter)) {
          history = std::move(shorter);
          hasChanged = true;
        } else {
          from += length;
        }
      }
      if (length <= 1) break;
    }
  }
  return history;
}

}  // namespace klamm::disk_sim
