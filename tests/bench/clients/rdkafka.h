#pragma once
// The librdkafka functions that the benchmark calls. They are loaded at run time, so the build needs neither the
// headers nor the library.

#include <dlfcn.h>

#include <cstddef>
#include <cstdint>
#include <stdexcept>
#include <string>

namespace klamm::bench::rdkafka {

struct Client;
struct Configuration;
struct Topic;
struct Queue;

struct Message {
  int error;
  Topic* topic;
  std::int32_t partition;
  void* payload;
  std::size_t length;
  void* key;
  std::size_t keyLength;
  std::int64_t offset;
  void* opaque;
};

struct Partition {  // only the leading members; the library allocates this struct
  char* topic;
  std::int32_t partition;
  std::int64_t offset;
};
struct PartitionList;

inline constexpr int kProducer = 0, kConsumer = 1;
inline constexpr std::int32_t kAnyPartition = -1;
inline constexpr int kCopy = 2;
inline constexpr int kQueueFull = -184, kPartitionEof = -191;

using DeliveryCallback = void (*)(Client*, const Message*, void* opaque);

/// A function of the library. It converts to a function pointer of any type.
struct Symbol {
  void* address;
  template <class Function>
  operator Function*() const {
    return reinterpret_cast<Function*>(address);
  }
};

/// Never unloads the library, whose threads may still be running. Threading: see librdkafka's documentation.
class Library {
  void* handle_;  // first, because the functions' initializers use it

 public:
  explicit Library(const std::string& path) : handle_(::dlopen(path.c_str(), RTLD_NOW | RTLD_LOCAL)) {}

  const char* (*version)() = find("rd_kafka_version_str");
  Configuration* (*newConfiguration)() = find("rd_kafka_conf_new");
  int (*set)(Configuration*, const char* name, const char* value, char* error,
             std::size_t size) = find("rd_kafka_conf_set");
  void (*setDeliveryCallback)(Configuration*, DeliveryCallback) = find("rd_kafka_conf_set_dr_msg_cb");
  Client* (*newClient)(int type, Configuration*, char* error, std::size_t size) = find("rd_kafka_new");
  void (*destroy)(Client*) = find("rd_kafka_destroy");
  Topic* (*newTopic)(Client*, const char* name, void*) = find("rd_kafka_topic_new");
  void (*destroyTopic)(Topic*) = find("rd_kafka_topic_destroy");
  int (*produce)(Topic*, std::int32_t partition, int flags, void* payload, std::size_t length, const void* key,
                 std::size_t keyLength, void* opaque) = find("rd_kafka_produce");
  int (*poll)(Client*, int millis) = find("rd_kafka_poll");
  int (*flush)(Client*, int millis) = find("rd_kafka_flush");
  int (*lastError)() = find("rd_kafka_last_error");
  const char* (*errorText)(int) = find("rd_kafka_err2str");
  PartitionList* (*newPartitions)(int size) = find("rd_kafka_topic_partition_list_new");
  Partition* (*addPartition)(PartitionList*, const char* topic,
                             std::int32_t partition) = find("rd_kafka_topic_partition_list_add");
  void (*destroyPartitions)(PartitionList*) = find("rd_kafka_topic_partition_list_destroy");
  int (*assign)(Client*, const PartitionList*) = find("rd_kafka_assign");
  int (*subscribe)(Client*, const PartitionList*) = find("rd_kafka_subscribe");
  int (*pollSetConsumer)(Client*) = find("rd_kafka_poll_set_consumer");
  Queue* (*consumerQueue)(Client*) = find("rd_kafka_queue_get_consumer");
  void (*destroyQueue)(Queue*) = find("rd_kafka_queue_destroy");
  std::ptrdiff_t (*consumeBatch)(Queue*, int millis, Message** messages,
                                 std::size_t size) = find("rd_kafka_consume_batch_queue");
  Message* (*consumerPoll)(Client*, int millis) = find("rd_kafka_consumer_poll");
  void (*destroyMessage)(Message*) = find("rd_kafka_message_destroy");
  int (*commit)(Client*, const PartitionList*, int isAsync) = find("rd_kafka_commit");
  int (*commitMessage)(Client*, const Message*, int isAsync) = find("rd_kafka_commit_message");
  int (*closeConsumer)(Client*) = find("rd_kafka_consumer_close");

 private:
  Symbol find(const char* name) const {
    if (handle_ == nullptr) throw std::runtime_error(::dlerror());
    void* address = ::dlsym(handle_, name);
    if (address == nullptr) throw std::runtime_error(std::string("librdkafka has no ") + name);
    return {address};
  }
};

}  // namespace klamm::bench::rdkafka
