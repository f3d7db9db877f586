// Makes the calls of README.md with Klamm's clients: reads one call per line, and prints one line for each.
// Interpreter.java does the same with Kafka's clients.
#include <klamm/admin.h>
#include <klamm/consumer.h>
#include <klamm/producer.h>
#include <klamm/share_consumer.h>

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <future>
#include <iostream>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <sstream>
#include <stdexcept>
#include <string>
#include <thread>
#include <utility>
#include <vector>

namespace klamm {
namespace {

using Text = std::string;
using Words = std::vector<Text>;
using std::to_string;

Words split(const Text& text, char separator) {
  Words words;
  std::istringstream stream(text);
  for (Text word; std::getline(stream, word, separator);) words.push_back(word);
  return words;
}

Words after(const Words& words, int count) { return {words.begin() + count, words.end()}; }
Text keyOf(const Text& word) { return word.substr(0, word.find('=')); }
Text valueOf(const Text& word) { return word.substr(word.find('=') + 1); }
std::optional<Text> nullable(const Text& word) { return word == "null" ? std::nullopt : std::optional(word); }

TopicPartition partitionOf(const Text& word) {
  const Words parts = split(keyOf(word), ':');
  return {parts.at(0), std::stoi(parts.at(1))};
}

TopicPartitions partitionsOf(const Words& words) {
  TopicPartitions partitions;
  for (const Text& word : words) partitions.push_back(partitionOf(word));
  return partitions;
}

OffsetMap offsetsOf(const Words& words) {
  OffsetMap offsets;
  for (const Text& word : words) offsets[partitionOf(word)] = {.offset = std::stoll(valueOf(word)), .metadata = "note"};
  return offsets;
}

Config configOf(const Words& words) {
  Config config;
  for (const Text& word : words) config.set(keyOf(word), valueOf(word));
  return config;
}

Text show(const Text& text) { return text; }
Text show(std::int64_t number) { return to_string(number); }
Text show(Millis time) { return to_string(time.count()); }
Text show(BytesView bytes) { return Text(asText(bytes)); }
Text show(const TopicPartition& partition) { return partition.topic + ":" + to_string(partition.partition); }
Text show(const OffsetAndMetadata& committed) { return to_string(committed.offset) + "/" + committed.metadata; }
Text show(const OffsetAndTimestamp& found) { return to_string(found.offset); }
Text show(const ListedOffset& listed) { return to_string(listed.offset); }
Text show(const CreatedTopic& topic) { return to_string(topic.partitions); }
Text show(const TopicDescription& topic) { return to_string(topic.partitions.size()); }
Text show(const TransactionDescription& transaction) { return transaction.state; }
Text show(const FencedProducer&) { return "ok"; }

template <class T>
Text show(const std::optional<T>& value) {
  return value ? show(*value) : "null";
}

Text show(const ConsumerGroupDescription& group) {
  std::set<Text> clients;
  for (const MemberDescription& member : group.members) clients.insert(member.clientId);
  Text text = group.state;
  for (const Text& client : clients) text += "," + client;
  return text;
}

Text show(const ShareGroupDescription& group) {
  Text text = group.state;
  for (const MemberDescription& member : group.members) {
    text += "," + member.clientId;
    for (const auto& partition : std::set(member.assignment.begin(), member.assignment.end()))
      text += "/" + show(partition);
  }
  return text;
}

Text show(const SharePartitionOffsetInfo& info) {
  return info.startOffset ? show(info.startOffset) + "/" + show(info.lag) : "null";
}

Text show(const ConsumerRecord<Text, Text>& record) {
  Text text = show(TopicPartition{Text(record.topic), record.partition}) + "=" + show(record.offset) + "," +
              show(record.key) + "," + show(record.value) + "," + show(record.timestamp) + "," +
              show(record.leaderEpoch);
  for (const Header& header : record.headers) text += "," + Text(header.key) + "/" + show(header.value);
  return text;
}

Text show(const ConsumerGroupMetadata& member) {
  return Text(member.generationId > 0 ? "generation" : "none") + (member.memberId.empty() ? ",none," : ",member,") +
         show(member.groupInstanceId);
}

template <class T>
Text list(const std::vector<T>& values) {
  Text text;
  for (const T& value : values) text += show(value) + " ";
  return text;
}

template <class Key, class T>
Text list(const std::map<Key, T>& values) {
  Text text;
  for (const auto& [key, value] : values) text += show(key) + "=" + show(value) + " ";
  return text;
}

Text exceptionName(const Error& error) {
  switch (error.code()) {
#define KLAMM_ERROR(code, name, kafkaName, exception, retriable, sentence) \
  case ErrorCode::name:                                                    \
    return "!" #exception;
#include <klamm/errors.def>
#undef KLAMM_ERROR
  }
  return "!" + error.message();
}

template <class Call>
Text resultOrException(Call call) {
  try {
    return call();
  } catch (const RecordDeserializationException& bad) {
    const Text origin = bad.origin() == SerializationRole::Key ? "KEY" : "VALUE";
    Text text = "!RecordDeserializationException " + show(bad.topicPartition()) + "=" + show(bad.offset()) + "," +
                show(bad.keyBuffer()) + "," + show(bad.valueBuffer()) + "," + show(bad.timestamp()) + "," + origin;
    for (const Header& header : bad.headers()) text += "," + Text(header.key) + "/" + show(header.value);
    return text;
  } catch (const KafkaException& thrown) {
    return exceptionName(thrown.error());
  }
}

Text resultOf(const std::shared_future<void>& future) {
  future.get();
  return "ok";
}

template <class T>
Text resultOf(const std::shared_future<T>& future) {
  return show(future.get());
}

template <class Key, class T>
Text list(const AdminResult<Key, T>& result) {
  Text text;
  for (const auto& entry : result.values)
    text += show(entry.first) + "=" + resultOrException([&] { return resultOf(entry.second); }) + " ";
  return text;
}

/// Rejects text that starts with "bad", unless it is in `accepted`.
struct StrictDeserializer : Deserializer<Text> {
  Text deserialize(const DeserializationContext&, BytesView bytes) override {
    const Text text(asText(bytes));
    if (text.starts_with("bad") && !accepted.contains(text)) throw std::runtime_error("a bad record");
    return text;
  }
  std::set<Text> accepted;
};

/// A cooperative assignor with a predictable result: partition n goes to subscriber n, modulo their number.
struct ModuloAssignor : PartitionAssignor {
  std::string_view name() const override { return "modulo"; }
  bool supportsCooperative() const override { return true; }
  MemberAssignments assign(const PartitionsByTopic& topics, const MemberSubscriptions& members) override {
    std::map<TopicPartition, Text> owners;
    std::map<Text, Words> subscribers;
    for (const auto& [id, member] : members) {
      for (const TopicPartition& partition : member.ownedPartitions) owners[partition] = id;
      for (const Text& topic : member.topics) subscribers[topic].push_back(id);
    }
    MemberAssignments assignments;
    for (const auto& [topic, partitions] : topics) {
      for (std::size_t n = 0; n < partitions.size(); ++n) {
        const TopicPartition partition{topic, static_cast<std::int32_t>(n)};
        const Text& id = subscribers[topic].at(n % subscribers[topic].size());
        if (owners.try_emplace(partition, id).first->second == id) assignments[id].partitions.push_back(partition);
      }
    }
    return assignments;
  }
};

CloseOptions closeOptionsOf(const Words& args) {
  if (args.empty() || args[0] == "DEFAULT") return {};
  using enum GroupMembershipOperation;
  return {.groupMembershipOperation = args[0] == "LEAVE_GROUP" ? LeaveGroup : RemainInGroup};
}

class ConsumerCalls {
 public:
  ConsumerCalls(bool isStrict, const Words& settings) : consumer_(configOf(settings), optionsFor(isStrict, settings)) {}

  ConsumerGroupMetadata takeGroupMetadata() {
    return kept_ ? *std::exchange(kept_, std::nullopt) : consumer_.groupMetadata();
  }

  Text call(const Text& verb, const Words& args) {
    if (verb == "poll") return poll(Millis(std::stoi(args.at(0))));
    if (verb == "pollUntilWakeup") return pollUntilWakeup();
    if (verb == "commitAsync") return commitAsync(partitionsOf(args));
    if (verb == "events") return std::exchange(events_, {});
    if (verb == "generation") return show(consumer_.groupMetadata().generationId);
    if (verb == "groupMetadata") return show(consumer_.groupMetadata());
    if (verb == "assignment") return list(consumer_.assignment());
    if (verb == "subscription") return list(consumer_.subscription());
    if (verb == "paused") return list(consumer_.paused());
    if (verb == "position") return positions(partitionsOf(args));
    if (verb == "committed") return list(consumer_.committed(partitionsOf(args)));
    if (verb == "beginningOffsets") return list(consumer_.beginningOffsets(partitionsOf(args)));
    if (verb == "endOffsets") return list(consumer_.endOffsets(partitionsOf(args)));
    if (verb == "offsetsForTimes")
      return list(consumer_.offsetsForTimes({{partitionOf(args.at(0)), std::stoll(valueOf(args.at(0)))}}));
    if (verb == "partitionsFor") return to_string(consumer_.partitionsFor(args.at(0)).size());
    change(verb, args);
    return "";
  }

 private:
  /// Pauses new partitions, so that the polls of a rebalance return no records.
  struct Listener : RebalanceListener {
    Listener(ConsumerCalls& calls, Text action) : calls(calls), action(std::move(action)) {}
    void onPartitionsAssigned(const TopicPartitions& partitions) override {
      note("assigned", partitions);
      calls.consumer_.pause(partitions);
      if (action != "seek") return;
      for (const TopicPartition& partition : partitions) calls.consumer_.seek(partition, 0);
    }
    void onPartitionsRevoked(const TopicPartitions& partitions) override {
      note("revoked", partitions);
      if (action == "commit") calls.consumer_.commitSync();
    }
    void onPartitionsLost(const TopicPartitions& partitions) override { note("lost", partitions); }
    void note(const Text& event, const TopicPartitions& partitions) {
      calls.events_ += event;
      for (const auto& partition : std::set(partitions.begin(), partitions.end()))
        calls.events_ += "," + show(partition);
      calls.events_ += " ";
    }
    ConsumerCalls& calls;
    Text action;
  };

  ConsumerOptions<Text, Text> optionsFor(bool isStrict, const Words& settings) const {
    ConsumerOptions<Text, Text> options;
    if (isStrict) {
      options.keyDeserializer = strict_;
      options.valueDeserializer = strict_;
    }
    if (std::count(settings.begin(), settings.end(), "partition.assignment.strategy=modulo") > 0)
      options.assignors = {std::make_shared<ModuloAssignor>()};
    return options;
  }

  void change(const Text& verb, const Words& args) {
    const auto listener = [&] { return std::make_shared<Listener>(*this, args.at(0)); };
    if (verb == "subscribe") {
      consumer_.subscribe(after(args, 1), listener());
      return;
    }
    if (verb == "subscribePattern") {
      consumer_.subscribePattern(args.at(1), listener());
      return;
    }
    if (verb == "subscribeOnBroker") {
      consumer_.subscribe(SubscriptionPattern{args.at(1)}, listener());
      return;
    }
    if (verb == "keepGroupMetadata") {
      kept_ = consumer_.groupMetadata();
      return;
    }
    if (verb == "unsubscribe") {
      consumer_.unsubscribe();
      return;
    }
    if (verb == "assign") {
      consumer_.assign(partitionsOf(args));
      return;
    }
    if (verb == "seek") {
      consumer_.seek(partitionOf(args.at(0)), std::stoll(valueOf(args.at(0))));
      return;
    }
    if (verb == "seekToBeginning") {
      consumer_.seekToBeginning(partitionsOf(args));
      return;
    }
    if (verb == "seekToEnd") {
      consumer_.seekToEnd(partitionsOf(args));
      return;
    }
    if (verb == "pause") {
      consumer_.pause(partitionsOf(args));
      return;
    }
    if (verb == "resume") {
      consumer_.resume(partitionsOf(args));
      return;
    }
    if (verb == "commitSync") {
      if (args.empty())
        consumer_.commitSync();
      else
        consumer_.commitSync(offsetsOf(args));
      return;
    }
    if (verb == "enforceRebalance") {
      consumer_.enforceRebalance();
      return;
    }
    if (verb == "wakeup") {
      consumer_.wakeup();
      return;
    }
    if (verb == "close") {
      consumer_.close(closeOptionsOf(args));
      return;
    }
    if (verb == "accept") {
      strict_->accepted.insert(args.begin(), args.end());
      return;
    }
    throw std::invalid_argument("unknown consumer call " + verb);
  }

  Text poll(Millis timeout) {
    const auto records = consumer_.poll(timeout);
    Text text;
    for (const auto& record : records) text += show(record) + " ";
    for (const auto& [partition, next] : records.nextOffsets())
      text += show(partition) + "=next," + show(next.offset) + "," + show(next.leaderEpoch) + " ";
    return text;
  }

  Text pollUntilWakeup() {
    const auto waker = std::async(std::launch::async, [this] {
      std::this_thread::sleep_for(Millis(10));
      consumer_.wakeup();
    });
    return poll(Millis(30'000));
  }

  Text commitAsync(const TopicPartitions& partitions) {
    const auto result = std::make_shared<Text>();
    consumer_.commitAsync([result](const OffsetMap& offsets, const Error& error) {
      *result = error ? exceptionName(error) : "ok " + list(offsets);
    });
    while (result->empty()) {
      static_cast<void>(consumer_.committed(partitions));  // as Java needs, to drive the network
      consumer_.commitSync(OffsetMap{});                   // runs the callback
    }
    return *result;
  }

  Text positions(const TopicPartitions& partitions) {
    Text text;
    for (const auto& partition : partitions) text += show(partition) + "=" + show(consumer_.position(partition)) + " ";
    return text;
  }

  std::shared_ptr<StrictDeserializer> strict_ = std::make_shared<StrictDeserializer>();
  Text events_;
  std::optional<ConsumerGroupMetadata> kept_;
  Consumer<Text, Text> consumer_;
};

class ShareCalls {
 public:
  explicit ShareCalls(const Config& config) : consumer_(config, {strict_, strict_}) {
    consumer_.setAcknowledgementCommitCallback([this](const auto& offsets, const Error& error) {
      for (const auto& [partition, numbers] : offsets)
        for (const std::int64_t offset : numbers)
          events_ += show(partition) + "=" + show(offset) + "," + outcome(error);
    });
  }

  Text call(const Text& verb, const Words& args) {
    if (verb == "events") return std::exchange(events_, {});
    if (verb == "subscription") return list(consumer_.subscription());
    if (verb == "acquisitionLockTimeoutMs") return show(consumer_.acquisitionLockTimeoutMs());
    Text text;
    if (verb == "poll") {
      for (const auto& record : consumer_.poll(Millis(std::stoi(args.at(0)))))
        text += show(record) + ",#" + show(record.deliveryCount) + " ";
    } else if (verb == "commitSync") {
      for (const auto& [partition, error] : consumer_.commitSync()) text += show(partition) + "=" + outcome(error);
    } else {
      change(verb, args);
    }
    return text;
  }

 private:
  static Text outcome(const Error& error) { return error ? exceptionName(error) + " " : "ok "; }

  void change(const Text& verb, const Words& args) {
    if (verb == "acknowledge" || verb == "acknowledgeOffset") {
      acknowledge(args.at(0), args.at(1));
      return;
    }
    if (verb == "commitAsync") {
      consumer_.commitAsync();
      return;
    }
    if (verb == "subscribe") {
      consumer_.subscribe(args);
      return;
    }
    if (verb == "unsubscribe") {
      consumer_.unsubscribe();
      return;
    }
    if (verb == "wakeup") {
      consumer_.wakeup();
      return;
    }
    if (verb == "close") {
      consumer_.close();
      return;
    }
    if (verb == "accept") {
      strict_->accepted.insert(args.begin(), args.end());
      return;
    }
    throw std::invalid_argument("unknown share consumer call " + verb);
  }

  void acknowledge(const Text& record, const Text& type) {
    using enum AcknowledgeType;
    const std::map<Text, AcknowledgeType> types{
        {"ACCEPT", Accept}, {"RELEASE", Release}, {"REJECT", Reject}, {"RENEW", Renew}};
    const TopicPartition partition = partitionOf(record);
    consumer_.acknowledge(partition.topic, partition.partition, std::stoll(valueOf(record)), types.at(type));
  }

  std::shared_ptr<StrictDeserializer> strict_ = std::make_shared<StrictDeserializer>();
  Text events_;
  ShareConsumer<Text, Text> consumer_;
};

class ProducerCalls {
 public:
  explicit ProducerCalls(const Config& config) : producer_(config) {}

  Text call(const Text& verb, const Words& args, std::map<Text, ConsumerCalls>& consumers) {
    if (verb == "results") return results();
    if (verb == "sendOffsetsToTransaction")
      producer_.sendOffsetsToTransaction(offsetsOf(after(args, 1)), consumers.at(args.at(0)).takeGroupMetadata());
    else
      change(verb, args);
    return "";
  }

 private:
  void change(const Text& verb, const Words& args) {
    if (verb == "send") {
      send(args);
      return;
    }
    if (verb == "flush") {
      producer_.flush();
      return;
    }
    if (verb == "initTransactions") {
      producer_.initTransactions();
      return;
    }
    if (verb == "beginTransaction") {
      producer_.beginTransaction();
      return;
    }
    if (verb == "commitTransaction") {
      producer_.commitTransaction();
      return;
    }
    if (verb == "abortTransaction") {
      producer_.abortTransaction();
      return;
    }
    if (verb == "close") {
      producer_.close();
      return;
    }
    throw std::invalid_argument("unknown producer call " + verb);
  }

  void send(const Words& args) {
    ProducerRecord<Text, Text> record{
        .topic = args.at(0), .timestamp = std::stoll(args.at(2)), .key = nullable(args[3]), .value = nullable(args[4])};
    if (nullable(args[1])) record.partition = std::stoi(args[1]);
    if (args.size() > 5) record.headers = {{"first", args[5]}, {"second", std::nullopt}};
    sent_.push_back(producer_.send(record));
  }

  Text results() {
    Text text;
    for (SendFuture& future : std::exchange(sent_, {})) {
      const auto position = [&] {
        const RecordMetadata sent = future.get();
        return show(sent.partition) + "@" + show(sent.offset);
      };
      text += resultOrException(position) + " ";
    }
    return text;
  }

  Producer<Text, Text> producer_;
  std::vector<SendFuture> sent_;
};

Text callAboutTopics(Admin& admin, const Text& verb, const Words& args) {
  if (verb == "createTopics") {
    std::vector<NewTopic> topics;
    for (const Text& word : args) topics.push_back({.name = keyOf(word), .partitions = std::stoi(valueOf(word))});
    return list(admin.createTopics(topics));
  }
  if (verb == "createPartitions")
    return list(admin.createPartitions({{keyOf(args.at(0)), {.totalCount = std::stoi(valueOf(args[0]))}}}));
  if (verb == "deleteTopics") return list(admin.deleteTopics(args));
  if (verb == "describeTopics") return list(admin.describeTopics(args));
  if (verb == "listOffsets") {
    std::map<TopicPartition, OffsetSpec> specs;
    for (const Text& word : after(args, 1)) specs[partitionOf(word)] = {std::stoll(valueOf(word))};
    return list(admin.listOffsets(specs, {.readCommitted = args[0] == "read_committed"}));
  }
  if (verb == "alterPartitionReassignments") {
    const NewPartitionReassignment replicas{{std::stoi(args.at(1)), std::stoi(args.at(2))}};
    return list(admin.alterPartitionReassignments({{partitionOf(args[0]), replicas}}));
  }
  if (verb == "electLeaders") {
    const Error error = admin.electLeaders(ElectionType::Preferred, partitionsOf(args)).get().begin()->second;
    return error ? exceptionName(error) : "";
  }
  throw std::invalid_argument("unknown admin call " + verb);
}

Text callAdmin(Admin& admin, const Text& verb, const Words& args) {
  if (verb == "describeConsumerGroups") return list(admin.describeConsumerGroups(args));
  if (verb == "deleteConsumerGroups") return list(admin.deleteConsumerGroups(args));
  if (verb == "listConsumerGroupOffsets")
    return list(OffsetMap(admin.listConsumerGroupOffsets({{args.at(0), std::nullopt}}).values.at(args[0]).get()));
  if (verb == "alterConsumerGroupOffsets")
    return list(admin.alterConsumerGroupOffsets(args.at(0), offsetsOf(after(args, 1))));
  if (verb == "deleteConsumerGroupOffsets")
    return list(admin.deleteConsumerGroupOffsets(args.at(0), partitionsOf(after(args, 1))));
  if (verb == "removeMember") return list(admin.removeMembersFromConsumerGroup(args.at(0), after(args, 1)));
  if (verb == "removeAllMembers") return resultOf(admin.removeAllMembersFromConsumerGroup(args.at(0)).share());
  if (verb == "describeShareGroups") return list(admin.describeShareGroups(args));
  if (verb == "deleteShareGroups") return list(admin.deleteShareGroups(args));
  if (verb == "listShareGroupOffsets")
    return list(admin.listShareGroupOffsets({{args.at(0), std::nullopt}}).values.at(args[0]).get());
  if (verb == "alterShareGroupOffsets")
    return list(admin.alterShareGroupOffsets(args.at(0), {{partitionOf(args.at(1)), std::stoll(valueOf(args.at(1)))}}));
  if (verb == "deleteShareGroupOffsets") return list(admin.deleteShareGroupOffsets(args.at(0), after(args, 1)));
  if (verb == "describeTransactions") return list(admin.describeTransactions(args));
  if (verb == "fenceProducers") return list(admin.fenceProducers(args));
  return callAboutTopics(admin, verb, args);
}

class Clients {
 public:
  Text call(const Text& client, const Text& verb, const Words& args) {
    if (verb == "new") return create(client, args);
    if (client.starts_with('c')) return consumers_.at(client).call(verb, args);
    if (client.starts_with('p')) return producers_.at(client).call(verb, args, consumers_);
    if (client.starts_with('s')) return shareConsumers_.at(client).call(verb, args);
    return callAdmin(admin_.value(), verb, args);
  }

 private:
  Text create(const Text& client, const Words& args) {
    consumers_.erase(client);  // a restarted consumer keeps its name
    if (client.starts_with('c'))
      consumers_.try_emplace(client, args.at(0) == "strict", after(args, 1));
    else if (client.starts_with('p'))
      producers_.try_emplace(client, configOf(args));
    else if (client.starts_with('s'))
      shareConsumers_.try_emplace(client, configOf(args));
    else
      admin_.emplace(configOf(args));
    return "";
  }

  std::map<Text, ConsumerCalls> consumers_;
  std::map<Text, ProducerCalls> producers_;
  std::map<Text, ShareCalls> shareConsumers_;
  std::optional<Admin> admin_;
};

}  // namespace
}  // namespace klamm

int main() {
  klamm::Clients clients;
  for (std::string line; std::getline(std::cin, line);) {
    const klamm::Words words = klamm::split(line, ' ');
    std::cout << klamm::resultOrException([&] {
      return clients.call(words.at(0), words.at(1), klamm::after(words, 2));
    }) << std::endl;
  }
}
