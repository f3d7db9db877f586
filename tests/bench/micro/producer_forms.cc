// Compares the producer's hand-optimized code with its plain form. Prints the CPU time per record, as the median of
// interleaved rounds.

#include <klamm/producer.h>

#include <algorithm>
#include <cstdio>
#include <cstring>
#include <ctime>
#include <mutex>
#include <thread>
#include <vector>

#include "producer/pending_records.h"
#include "producer/spin_lock.h"

namespace {

using namespace klamm;
using producer::PendingRecords;
using ViewProducer = Producer<std::string_view, std::string_view>;

constexpr int kRecords = 360'000;
constexpr std::size_t kRounds = 21;
constexpr int kBuffered = 36'000;  // 4 MB of 100-byte records
const std::string kValue(100, 'v');
std::int64_t total = 0;

/// Keeps the compiler from making assumptions about an object.
template <class T>
void escape(T& object) {
  asm volatile("" : : "r"(&object) : "memory");
}

SendCallback makeCallback() {
  return [sum = &total](const RecordMetadata& sent, const Error&) { *sum += sent.offset; };
}

/// PendingRecords as a vector.
struct PlainPending {
  using Entry = std::pair<PendingRecords::Record, SendCallback>;
  std::vector<Entry> entries;

  void makeRoom(std::size_t bytes) {
    if (entries.empty()) entries.reserve(bytes / sizeof(Entry));
  }
  void add(SendCallback&& callback, const PendingRecords::Record& record) {
    entries.emplace_back(record, std::move(callback));
  }
  [[nodiscard]] std::size_t sizeInBytes() const { return entries.size() * sizeof(Entry); }
  template <class Each>
  void forEach(Each each) {
    for (auto& [record, callback] : entries) each(record, callback);
  }
};

/// Fills batches with callbacks, and runs each batch's callbacks kBuffered records later.
template <class Pending, int perBatch>
void storeCallbacks() {
  std::vector<Pending> batches(kBuffered / perBatch);
  std::size_t lastSize = 0;
  RecordMetadata sent;
  const Error none;
  for (std::size_t number = 0; number < kRecords / perBatch; ++number) {
    Pending& batch = batches[number % batches.size()];
    batch.forEach([&](const PendingRecords::Record& record, auto&& callback) {
      sent.offset = record.index;
      sent.timestamp = record.timestamp;
      callback(sent, none);
    });
    batch = Pending();
    for (int index = 0; index < perBatch; ++index) {
      SendCallback callback = makeCallback();
      escape(callback);
      batch.makeRoom(lastSize);
      batch.add(std::move(callback), {1000, index, -1, 100});
    }
    lastSize = batch.sizeInBytes();
  }
}

template <class Lock>
void appendUnderLock() {
  static std::vector<char> memory(kBuffered * kValue.size());
  Lock lock;
  escape(lock);
  for (std::size_t i = 0; i < kRecords; ++i) {
    lock.lock();
    std::memcpy(&memory[i % kBuffered * kValue.size()], kValue.data(), kValue.size());
    lock.unlock();
  }
}

/// Reads every field of a record, as the real backend does.
struct ReadingBackend final : detail::ProducerBackend {
  [[gnu::noinline]] Error send(const detail::BytesRecord& record, SendCallback&& callback) override {
    escape(record);
    escape(callback);
    total += record.partition.value_or(0) + record.timestamp.value_or(0) + std::ssize(record.topic) +
             std::ssize(record.headers) + (record.key ? std::ssize(*record.key) : 0) +
             (record.value ? std::ssize(*record.value) : 0);
    return {};
  }
};

/// send() as an ordinary function that copies whole fields. It even skips the checks for serializers.
[[gnu::noinline]] void plainSend(detail::ProducerBackend& backend, const ViewProducer::Record& record,
                                 SendCallback callback) {
  detail::BytesRecord bytes{.topic = record.topic,
                            .partition = record.partition,
                            .timestamp = record.timestamp,
                            .headers = {record.headers.data(), record.headers.size()}};
  if (record.key) bytes.key = asBytes(*record.key);
  if (record.value) bytes.value = asBytes(*record.value);
  throwIfError(backend.send(bytes, std::move(callback)));
}

void sendPlain() {
  ReadingBackend backend;
  for (int i = 0; i < kRecords; ++i) plainSend(backend, {.topic = "orders", .value = kValue}, makeCallback());
}

void sendInlined() {
  ViewProducer producer(std::make_unique<ReadingBackend>());
  escape(producer);
  for (int i = 0; i < kRecords; ++i) producer.send({.topic = "orders", .value = kValue}, makeCallback());
}

double nanosPerRecord(void (*run)()) {
  const std::clock_t start = std::clock();
  run();
  return static_cast<double>(std::clock() - start) * 1e9 / CLOCKS_PER_SEC / kRecords;
}

void compare(const char* name, void (*plain)(), void (*optimized)()) {
  std::vector<double> before, after;
  for (std::size_t round = 0; round < kRounds; ++round) {
    before.push_back(nanosPerRecord(plain));
    after.push_back(nanosPerRecord(optimized));
  }
  std::sort(before.begin(), before.end());
  std::sort(after.begin(), after.end());
  std::printf("%-32s plain %5.1f ns   optimized %5.1f ns\n", name, before[kRounds / 2], after[kRounds / 2]);
}

}  // namespace

int main() {
  std::thread([] {}).join();  // glibc's mutex skips atomic instructions until a second thread has started
  compare("PendingRecords, 16 KiB batches", storeCallbacks<PlainPending, 150>, storeCallbacks<PendingRecords, 150>);
  compare("PendingRecords, 1 MB batches", storeCallbacks<PlainPending, 9000>, storeCallbacks<PendingRecords, 9000>);
  compare("SpinLock", appendUnderLock<std::mutex>, appendUnderLock<producer::SpinLock>);
  compare("Producer::send", sendPlain, sendInlined);
}
