#pragma once
// Checks with the transaction coordinator before a producer's first write to a partition (KIP-890).

#include <cstdint>
#include <functional>
#include <list>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "replica/replica_manager.h"
#include "replica/transaction_peers.h"
#include "work/deferred.h"

namespace klamm::broker {

/// Without this check, a late write could open a transaction that no coordinator would ever end.
///
///     verify() -> the transaction is open in this log already -----------------------------------> done
///              -> create a verification guard -> send AddPartitionsToTxn ------------------------> done(guard)
///
/// With transaction version 1 the coordinator only verifies the partition. With version 2 it adds it. If a marker ends
/// the transaction between verify() and the append, the guard becomes invalid and the log rejects the append. Each
/// remote coordinator gets one request at a time, which carries all waiting transactions. Threading: the loop.
class TransactionVerifier {
 public:
  struct Options {
    std::int32_t brokerId = 0;
    Millis maxBackoff{20};  ///< maximum delay between attempts while the previous transaction is still ending
    Millis retryFor{100};
    std::function<bool()> verifiesV1 = [] { return true; };
  };
  struct Writer {
    std::int64_t producerId = -1;
    std::int16_t producerEpoch = -1;
    bool isV2 = false;
    friend bool operator==(const Writer&, const Writer&) = default;
  };
  /// Receives the partition's or the coordinator's error, and the guard for the append.
  using Done = std::function<void(ErrorCode error, std::uint64_t guard)>;

  TransactionVerifier(Options options, ReplicaManager& replicas, TransactionPeers& peers, net::Loop& loop);

  /// Returns true if the producer can append without verify().
  [[nodiscard]] bool isOpen(const TopicPartition& partition, std::int64_t producerId, std::int16_t epoch);
  /// May call `done` before it returns.
  void verify(const std::string& transactionalId, const Writer& writer, const TopicPartition& partition,
              std::int32_t sequence, Done done);
  /// Fails all waiting writes.
  void close();

 private:
  struct Write {
    TopicPartition partition;
    std::uint64_t guard;
    Done done;
  };
  struct PendingVerification {
    Writer writer;
    std::vector<Write> writes;
    TimePoint retryUntil;
    TimePoint notBefore = {};
    Duration backoff = std::chrono::microseconds(250);
  };
  /// A request names each transactional id once.
  using PendingVerifications = std::map<std::string, PendingVerification>;

  void dispatch();
  void send(std::int32_t coordinator, PendingVerifications verifications);
  void complete(PendingVerification verification,
                const protocol::AddPartitionsToTxnResponse::AddPartitionsToTxnResult& result);
  static void failAll(PendingVerification& verification, ErrorCode error);

  Options options_;
  ReplicaManager& replicas_;
  TransactionPeers& peers_;
  net::Loop& loop_;
  Deferred dispatcher_;
  /// By transactional id; no list is empty. Bounded, because each connection blocks until its request completes.
  std::map<std::string, std::list<PendingVerification>> waiting_;
  std::set<std::int32_t> busy_;
  std::uint64_t nextGuard_ = 1;
  bool isClosed_ = false;
};

}  // namespace klamm::broker
