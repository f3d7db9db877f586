#include "sim/quorum/replica.h"

namespace klamm::quorum_sim {

using broker::raft::MetadataLog;
using broker::raft::RaftDriver;

void Replica::format(std::vector<Voter> voters) {
  const auto text = broker::raft::encodeSnapshot({.voters = {std::move(voters), broker::raft::kDynamicVoters}}, 0);
  const std::string data = "/data";
  (void)disk_.createDirectory(directory_);
  (void)disk_.sync({&data, 1});
  (void)disk_.replace(broker::raft::snapshotPath(directory_, {}), asBytes(*text));
}

bool Replica::start() {
  failuresBefore_ = disk_.permanentFailures();
  auto running = std::make_unique<NodeProcess>(*options_.scheduler, *options_.random);
  process_ = running->loop.process;
  MetadataLog::Options how;
  how.disk = &disk_;
  how.directory = directory_;
  how.voters = options_.voters;
  how.nodeId = options_.id;
  how.segmentBytes = 4096;
  how.retentionBytes = 0;
  how.powerLost = hasLostPower_;
  how.clock = &running->loop.clock();
  how.worker = &running->worker;
  how.log = options_.log;
  auto log = MetadataLog::open(how);
  if (!log) {
    options_.log.error("cannot open its log: {}", log.error().context());
    return false;
  }
  running->log = *std::move(log);
  // React like a real node whose log directory fails.
  disk_.watch(
      [log = running->log.get()](const std::string&, const Error& why) { log->partitionLog().takeOffline(why); });
  RaftDriver::Options driver;
  driver.core.self = asVoter().key();
  driver.core.bootstrapServers = options_.bootstrapServers;
  driver.loop = &running->loop;
  driver.worker = &running->worker;
  driver.random = options_.random;
  driver.network = options_.network;
  driver.log = options_.log;
  auto opened = RaftDriver::open(driver, *running->log);
  if (!opened) {
    options_.log.error("cannot open its state: {}", opened.error().context());
    return false;
  }
  running->driver = *std::move(opened);
  running->driver->listen(options_.listener);
  running_ = std::move(running);
  if (const Status started = running_->driver->start(); !started) {
    options_.log.error("cannot start: {}", started.error().context());
    kill(/*losesPower=*/true);
    return false;
  }
  return true;
}

broker::raft::ElectionState Replica::storedState() const {
  const auto text = disk_.peek(directory_ + "/quorum-state");
  if (!text) return {};
  return broker::raft::ElectionState::fromJson(*text).value_or(broker::raft::ElectionState{});
}

void Replica::kill(bool losesPower) {
  if (process_) process_->isAlive = false;
  disk_.watch({});
  running_.reset();
  hasLostPower_ = losesPower;
  if (losesPower)
    disk_.losePower();
  else
    disk_.restartProcess();
}

}  // namespace klamm::quorum_sim
