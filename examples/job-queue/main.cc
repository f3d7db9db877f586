// A worker in the share group "workers". It converts each job to upper case, and runs until SIGINT or SIGTERM.
// Start as many as you like, even on one partition:  job-queue SERVERS JOBS RESULTS

#include <klamm/admin.h>
#include <klamm/producer.h>
#include <klamm/share_consumer.h>

#include <atomic>
#include <cctype>
#include <chrono>
#include <csignal>
#include <cstdio>
#include <string>
#include <thread>

namespace {

using klamm::AcknowledgeType;
using Job = klamm::ConsumerRecord<std::string, std::string>;
using Producer = klamm::Producer<std::string, std::string>;

constexpr const char* kGroup = "workers";
std::atomic<bool> running = true;

/// By default, a new group skips the jobs that are already in the topic.
void startAtEarliest(const klamm::Config& config) {
  const klamm::ConfigResource group{klamm::ConfigResource::Type::Group, kGroup};
  klamm::Admin admin(config);
  admin.incrementalAlterConfigs({{group, {{.name = "share.auto.offset.reset", .value = "earliest"}}}}).all.get();
}

/// Waits out an outage or a missing permission. Releasing the job instead would soon use up its five deliveries, and
/// then those of all other jobs. Returns false for any other error, and if the worker must stop.
bool store(Producer& producer, const klamm::ProducerRecord<std::string, std::string>& result) {
  while (running) {
    try {
      producer.send(result).get();
      return true;
    } catch (const klamm::KafkaException& e) {
      if (e.error().fatal()) throw;
      std::fprintf(stderr, "cannot store a result: %s\n", e.what());
      if (!e.error().retriable() && e.error().code() != klamm::ErrorCode::TopicAuthorizationFailed) break;
    }
    std::this_thread::sleep_for(std::chrono::milliseconds(500));
  }
  return false;
}

/// Accepts a job only once its result is stored. After a crash, the job runs again.
AcknowledgeType run(const Job& job, Producer& producer, const char* results) {
  if (!job.value || job.value->empty()) return AcknowledgeType::Reject;
  std::string text = *job.value;
  for (char& letter : text) letter = static_cast<char>(std::toupper(static_cast<unsigned char>(letter)));
  if (!store(producer, {.topic = results, .key = job.key, .value = text})) return AcknowledgeType::Release;
  std::printf("%s\n", text.c_str());
  std::fflush(stdout);
  return AcknowledgeType::Accept;
}

}  // namespace

int main(int argc, char** argv) {
  if (argc != 4) {
    std::fprintf(stderr, "usage: job-queue SERVERS JOBS RESULTS\n");
    return 2;
  }
  for (const int signal : {SIGINT, SIGTERM}) std::signal(signal, [](int) { running = false; });
  try {
    klamm::Config config{{"bootstrap.servers", argv[1]}};
    startAtEarliest(config);
    Producer producer(config);
    config.set("group.id", kGroup).set("share.acknowledgement.mode", "explicit");
    config.set("share.acquire.mode", "record_limit").set("max.poll.records", 5);  // leaves jobs for the other workers
    klamm::ShareConsumer<std::string, std::string> consumer(config);
    consumer.subscribe({argv[2]});
    while (running) {
      for (const auto& job : consumer.poll(std::chrono::milliseconds(200))) {
        const AcknowledgeType outcome = run(job, producer, argv[3]);
        consumer.acknowledge(job, outcome);
      }
    }
    consumer.close();
    return 0;
  } catch (const klamm::KafkaException& e) {
    std::fprintf(stderr, "%s\n", e.what());
    return 1;
  }
}
