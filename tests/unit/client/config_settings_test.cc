// Checks that each configuration key changes the right setting, or is documented as having no effect.

#include <gtest/gtest.h>
#include <klamm/config.h>

#include <algorithm>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "base/format.h"
#include "base/time_limit.h"
#include "client/config/client_config.h"
#include "client/config/config_table.h"
#include "consumer/share/share_settings.h"
#include "consumer/state/settings.h"
#include "net/tls/settings.h"
#include "producer/settings.h"

namespace klamm {
namespace {

using Fields = std::map<std::string, std::string>;

std::string text(const std::string& value) { return value; }
std::string text(Duration value) { return formatted("{} ms", std::chrono::duration_cast<Millis>(value).count()); }
std::string text(Acks value) { return std::to_string(static_cast<int>(value)); }
std::string text(client::MetricsWindow value) { return formatted("{} x {}", value.samples, text(value.sampleLength)); }
template <class T>
  requires std::is_arithmetic_v<T>
std::string text(T value) {
  return std::to_string(value);
}
std::string text(const std::optional<std::string>& value) { return value ? "set to " + *value : "none"; }
std::string text(const std::vector<std::string>& values) {
  std::string all;
  for (const std::string& value : values) all += value + ",";
  return all;
}

#define FIELD(owner, name) fields[#owner "." #name] = text(owner.name)

void add(Fields& fields, const client::ClientSettings& client) {
  for (const net::Endpoint& endpoint : client.bootstrap) fields["client.bootstrap"] += endpoint.toString();
  FIELD(client, clientId);
  FIELD(client, requestTimeout);
  FIELD(client, reconnectBackoff);
  FIELD(client, reconnectBackoffMax);
  FIELD(client, retryBackoff);
  FIELD(client, retryBackoffMax);
  FIELD(client, connectionSetupTimeout);
  FIELD(client, connectionSetupTimeoutMax);
  FIELD(client, connectionsMaxIdle);
  FIELD(client, metadataMaxAge);
  FIELD(client, metadataMaxIdle);
  FIELD(client, rebootstrap);
  FIELD(client, rebootstrapTrigger);
  FIELD(client, bootstrapResolveTimeout);
  FIELD(client, checkCluster);
  FIELD(client, canonicalBootstrap);
  fields["client.route"] = client.route ? "routed" : "direct";
  FIELD(client, apiTimeout);
  FIELD(client, retries);
  FIELD(client, allowAutoTopicCreation);
  FIELD(client, sendBuffer);
  FIELD(client, receiveBuffer);
  FIELD(client, metricsWindow);
  fields["client.tls"] = client.tls ? "TLS" : "plain text";
}

void add(Fields& fields, const producer::ProducerSettings& producer) {
  FIELD(producer, batchSize);
  FIELD(producer, adaptsBatchSize);
  FIELD(producer, reservesIncrementally);
  FIELD(producer, linger);
  fields["producer.transactionalId"] = producer.transactionalId.value_or("none");
  fields["producer.transactionTimeout"] = std::to_string(producer.transactionTimeout.count());
  FIELD(producer, bufferMemory);
  FIELD(producer, maxBlock);
  FIELD(producer, deliveryTimeout);
  FIELD(producer, requestTimeout);
  FIELD(producer, retryBackoff);
  FIELD(producer, retryBackoffMax);
  FIELD(producer, retries);
  FIELD(producer, maxRequestSize);
  FIELD(producer, maxInFlight);
  FIELD(producer, maxLanes);
  FIELD(producer, acks);
  FIELD(producer, idempotent);
  fields["producer.codec"] = std::to_string(static_cast<int>(producer.compression.type));
  fields["producer.compressionThreads"] = std::to_string(producer.compressionThreads);
  fields["producer.level"] = producer.compression.level ? std::to_string(*producer.compression.level) : "default";
  FIELD(producer, adaptivePartitioning);
  fields["producer.keyPartitioner"] = std::to_string(static_cast<int>(producer.keyPartitioner));
  FIELD(producer, availabilityTimeout);
  FIELD(producer, roundRobin);
  FIELD(producer, rack);
  FIELD(producer, metricsWindow);
}

void add(Fields& fields, const consumer::ConsumerSettings& consumer) {
  add(fields, consumer.client);
  const consumer::FetchSettings& fetch = consumer.fetch;
  FIELD(fetch, minBytes);
  FIELD(fetch, maxBytes);
  FIELD(fetch, partitionMaxBytes);
  FIELD(fetch, growthBudget);
  FIELD(fetch, adaptsReadAhead);
  FIELD(fetch, maxLanes);
  FIELD(fetch, maxWait);
  FIELD(fetch, checkCrcs);
  FIELD(fetch, decompressionLimit);
  FIELD(fetch, readCommitted);
  FIELD(fetch, rack);
  FIELD(fetch, retryBackoff);
  FIELD(fetch, metadataMaxAge);
  const consumer::GroupSettings& group = consumer.group;
  FIELD(group, groupId);
  fields["group.protocol"] = std::to_string(static_cast<int>(group.protocol));
  FIELD(group, remoteAssignor);
  FIELD(group, instanceId);
  FIELD(group, rack);
  FIELD(group, sessionTimeout);
  FIELD(group, heartbeatInterval);
  FIELD(group, maxPollInterval);
  FIELD(group, requestTimeout);
  FIELD(group, retryBackoff);
  FIELD(group, retryBackoffMax);
  fields["consumer.assignors"] = std::to_string(consumer.assignors.size());
  fields["consumer.reset"] = std::to_string(static_cast<int>(consumer.reset.kind));
  FIELD(consumer, hasGroup);
  FIELD(consumer, autoCommit);
  FIELD(consumer, autoCommitInterval);
  FIELD(consumer, maxPollRecords);
  FIELD(consumer, apiTimeout);
  FIELD(consumer, excludeInternalTopics);
}

void add(Fields& fields, const net::TlsSettings& tls) {
  FIELD(tls, tls12);
  FIELD(tls, tls13);
  FIELD(tls, cipherSuites);
  FIELD(tls, trusted);
  FIELD(tls, certificateChain);
  FIELD(tls, privateKey);
  FIELD(tls, keyPassword);
  FIELD(tls, checkHost);
}

/// Adds the fields of one part of the settings, or its error.
template <class Settings>
void addOrError(Fields& fields, const std::string& part, const Result<Settings>& settings) {
  if (settings)
    add(fields, *settings);
  else
    fields["error"] += part + ": " + settings.error().message();
}

Fields fieldsOf(const Config& config, ClientKind kind) {
  Fields fields;
  if (kind == ClientKind::Consumer) {
    addOrError(fields, "consumer", consumer::ConsumerSettings::from(config));
  } else {
    addOrError(fields, "client", client::clientSettings(config, kind, "id"));
    if (kind == ClientKind::Producer) addOrError(fields, "producer", producer::producerSettings(config, {}));
  }
  const net::TlsLookUp lookUp = [&](std::string_view key) -> std::optional<std::string> {
    if (auto set = config.find(key)) return set;
    const client::ConfigRow* row = client::findConfig(key, kind);
    return row->defaultValue == nullptr ? std::nullopt : std::optional<std::string>(row->defaultValue);
  };
  addOrError(fields, "tls", net::tlsSettings(lookUp, net::TlsRole::Client, ErrorCode::InvalidClientConfig));
  return fields;
}

std::set<std::string> changed(const Fields& before, const Fields& now) {
  std::set<std::string> names;
  for (const auto& [name, value] : now) {
    if (const auto at = before.find(name); at == before.end() || at->second != value) names.insert(name);
  }
  for (const auto& [name, value] : before) {
    if (!now.contains(name)) names.insert(name);
  }
  return names;
}

constexpr unsigned kProducer = 1;
constexpr unsigned kConsumer = 2;
constexpr unsigned kAdmin = 4;
constexpr unsigned kAll = 7;

/// Adding `value` to `base` must change exactly the listed settings of the listed clients.
struct KeyEffect {
  unsigned clients;
  std::string key;
  std::string value;
  std::set<std::string> changes;
  std::vector<std::pair<std::string, std::string>> base = {};
};

const std::string kPem = "-----BEGIN X-----\n-----END X-----\n";

const std::vector<KeyEffect> kKeyEffects = {
    {kAll, "bootstrap.servers", "b:2", {"client.bootstrap"}},
    {kAll, "client.id", "me", {"client.clientId"}},
    {kProducer, "request.timeout.ms", "1000", {"client.requestTimeout", "producer.requestTimeout"}},
    {kConsumer, "request.timeout.ms", "1000", {"client.requestTimeout", "group.requestTimeout"}},
    {kAdmin, "request.timeout.ms", "1000", {"client.requestTimeout"}},
    {kAll, "reconnect.backoff.ms", "51", {"client.reconnectBackoff", "client.reconnectBackoffMax"}},
    {kAll, "reconnect.backoff.max.ms", "1001", {"client.reconnectBackoffMax"}},
    {kProducer, "retry.backoff.ms", "101", {"client.retryBackoff", "producer.retryBackoff"}},
    {kConsumer, "retry.backoff.ms", "101", {"client.retryBackoff", "fetch.retryBackoff", "group.retryBackoff"}},
    {kAdmin, "retry.backoff.ms", "101", {"client.retryBackoff"}},
    {kProducer, "retry.backoff.max.ms", "1001", {"client.retryBackoffMax", "producer.retryBackoffMax"}},
    {kConsumer, "retry.backoff.max.ms", "1001", {"client.retryBackoffMax", "group.retryBackoffMax"}},
    {kAdmin, "retry.backoff.max.ms", "1001", {"client.retryBackoffMax"}},
    {kAll, "socket.connection.setup.timeout.ms", "1", {"client.connectionSetupTimeout"}},
    {kAll, "socket.connection.setup.timeout.max.ms", "1", {"client.connectionSetupTimeoutMax"}},
    {kAll, "connections.max.idle.ms", "1", {"client.connectionsMaxIdle"}},
    {kProducer | kAdmin, "metadata.max.age.ms", "1", {"client.metadataMaxAge"}},
    {kConsumer, "metadata.max.age.ms", "1", {"client.metadataMaxAge", "fetch.metadataMaxAge"}},
    {kProducer, "metadata.max.idle.ms", "5001", {"client.metadataMaxIdle"}},
    {kAll, "metadata.recovery.strategy", "none", {"client.checkCluster", "client.rebootstrap"}},
    {kAll, "metadata.recovery.rebootstrap.trigger.ms", "1", {"client.rebootstrapTrigger"}},
    {kAll, "bootstrap.resolve.timeout.ms", "1", {"client.bootstrapResolveTimeout"}},
    {kAll, "metadata.cluster.check.enable", "false", {"client.checkCluster"}},
    {kAll, "client.dns.lookup", "resolve_canonical_bootstrap_servers_only", {"client.canonicalBootstrap"}},
    {kAll, "klamm.address.map", "a:1=b:1", {"client.route"}},
    {kAll, "klamm.proxy", "socks5://b:1", {"client.route"}},
    {kAll, "send.buffer.bytes", "1", {"client.sendBuffer"}},
    {kAll, "receive.buffer.bytes", "1", {"client.receiveBuffer"}},
    {kProducer, "metrics.num.samples", "3", {"client.metricsWindow", "producer.metricsWindow"}},
    {kConsumer | kAdmin, "metrics.num.samples", "3", {"client.metricsWindow"}},
    {kProducer, "metrics.sample.window.ms", "1", {"client.metricsWindow", "producer.metricsWindow"}},
    {kConsumer | kAdmin, "metrics.sample.window.ms", "1", {"client.metricsWindow"}},
    {kAll, "security.protocol", "SSL", {"client.tls"}},
    {kAdmin, "default.api.timeout.ms", "1", {"client.apiTimeout"}},
    {kConsumer, "default.api.timeout.ms", "1", {"client.apiTimeout", "consumer.apiTimeout"}},
    {kAdmin, "retries", "1", {"client.retries"}},

    {kAll, "ssl.enabled.protocols", "TLSv1.3", {"tls.tls12"}},
    {kAll, "ssl.protocol", "TLSv1.2", {"tls.tls13"}},
    {kAll, "ssl.cipher.suites", "A", {"tls.cipherSuites"}},
    {kAll, "ssl.endpoint.identification.algorithm", "", {"tls.checkHost"}},
    {kAll, "ssl.key.password", "p", {"tls.keyPassword"}},
    {kAll, "ssl.truststore.certificates", kPem, {"tls.trusted"}, {{"ssl.truststore.type", "PEM"}}},
    {kAll,
     "ssl.keystore.key",
     kPem + kPem,
     {"tls.privateKey"},
     {{"ssl.keystore.type", "PEM"}, {"ssl.keystore.key", kPem}, {"ssl.keystore.certificate.chain", kPem}}},
    {kAll,
     "ssl.keystore.certificate.chain",
     kPem + kPem,
     {"tls.certificateChain"},
     {{"ssl.keystore.type", "PEM"}, {"ssl.keystore.key", kPem}, {"ssl.keystore.certificate.chain", kPem}}},

    {kProducer, "partitioner.rack.aware", "true", {"producer.rack"}, {{"client.rack", "r"}}},
    {kProducer, "client.rack", "r", {"producer.rack"}, {{"partitioner.rack.aware", "true"}, {"client.rack", "q"}}},
    {kProducer, "acks", "1", {"producer.acks", "producer.idempotent"}},
    {kProducer,
     "batch.size",
     "1",
     {"producer.adaptsBatchSize", "producer.batchSize", "producer.reservesIncrementally"}},
    {kProducer, "buffer.memory.allocation.strategy", "full", {"producer.reservesIncrementally"}},
    {kProducer, "linger.ms", "6", {"producer.linger"}},
    {kProducer, "buffer.memory", "1", {"producer.bufferMemory"}},
    {kProducer, "max.block.ms", "1", {"producer.maxBlock"}},
    {kProducer, "delivery.timeout.ms", "100000", {"producer.deliveryTimeout"}},
    {kProducer, "retries", "1", {"producer.retries"}},
    {kProducer, "max.request.size", "1", {"producer.maxRequestSize"}},
    {kProducer, "max.in.flight.requests.per.connection", "1", {"producer.maxInFlight"}},
    {kProducer, "klamm.max.connections.per.broker", "1", {"producer.maxLanes"}},
    {kProducer, "enable.idempotence", "false", {"producer.idempotent"}},
    {kProducer, "compression.type", "snappy", {"producer.codec"}},
    {kProducer, "compression.gzip.level", "1", {"producer.level"}, {{"compression.type", "gzip"}}},
    {kProducer, "compression.lz4.level", "1", {"producer.level"}, {{"compression.type", "lz4"}}},
    {kProducer, "compression.zstd.level", "1", {"producer.level"}, {{"compression.type", "zstd"}}},
    {kProducer, "klamm.compression.threads", "100", {"producer.compressionThreads"}},
    {kProducer, "partitioner.adaptive.partitioning.enable", "false", {"producer.adaptivePartitioning"}},
    {kProducer, "transactional.id", "t", {"producer.transactionalId"}},
    {kProducer, "transaction.timeout.ms", "1", {"producer.transactionTimeout"}, {{"transactional.id", "t"}}},
    {kProducer, "partitioner.ignore.keys", "true", {"producer.keyPartitioner"}},
    {kProducer, "partitioner.availability.timeout.ms", "1", {"producer.availabilityTimeout"}},
    {kProducer,
     "partitioner.class",
     "org.apache.kafka.clients.producer.RoundRobinPartitioner",
     {"producer.roundRobin"}},

    {kConsumer, "allow.auto.create.topics", "false", {"client.allowAutoTopicCreation"}},
    {kConsumer, "auto.commit.interval.ms", "1", {"consumer.autoCommitInterval"}},
    {kConsumer, "auto.offset.reset", "earliest", {"consumer.reset"}},
    {kConsumer, "check.crcs", "false", {"fetch.checkCrcs"}},
    {kConsumer, "client.rack", "r", {"fetch.rack", "group.rack"}},
    {kConsumer, "enable.auto.commit", "false", {"consumer.autoCommit"}},
    {kConsumer, "exclude.internal.topics", "false", {"consumer.excludeInternalTopics"}},
    {kConsumer, "fetch.max.bytes", "1", {"fetch.adaptsReadAhead", "fetch.maxBytes"}},
    {kConsumer, "klamm.max.connections.per.broker", "1", {"fetch.maxLanes"}},
    {kConsumer, "fetch.max.wait.ms", "1", {"fetch.maxWait"}},
    {kConsumer, "fetch.min.bytes", "2", {"fetch.minBytes"}},
    {kConsumer, "group.id", "h", {"group.groupId"}},
    {kConsumer, "group.instance.id", "i", {"group.instanceId"}},
    {kConsumer, "heartbeat.interval.ms", "1", {"group.heartbeatInterval"}},
    {kConsumer, "isolation.level", "read_uncommitted", {"fetch.readCommitted"}},
    {kConsumer,
     "max.partition.fetch.bytes",
     "1",
     {"fetch.adaptsReadAhead", "fetch.growthBudget", "fetch.partitionMaxBytes"}},
    {kConsumer, "group.protocol", "CONSUMER", {"group.protocol", "consumer.assignors"}},
    {kConsumer, "group.remote.assignor", "range", {"group.remoteAssignor"}, {{"group.protocol", "consumer"}}},
    {kConsumer, "max.poll.interval.ms", "1", {"group.maxPollInterval"}},
    {kConsumer, "max.poll.records", "1", {"consumer.maxPollRecords"}},
    {kConsumer, "partition.assignment.strategy", "range", {"consumer.assignors"}},
    {kConsumer, "receive.message.max.bytes", "1000000000", {"fetch.decompressionLimit"}},
    {kConsumer, "session.timeout.ms", "10000", {"group.sessionTimeout"}},
};

/// Keys that only affect validation, change how another key is read, substitute for another key, or belong to
/// the share consumer.
const std::set<std::string> kCheckedElsewhere = {
    "ssl.keystore.location",      "ssl.keystore.password", "ssl.keystore.type",     "ssl.truststore.location",
    "ssl.truststore.password",    "ssl.truststore.type",   "bootstrap.controllers", "config.providers",
    "share.acknowledgement.mode", "share.acquire.mode",
};

constexpr std::string_view kNoEffect[] = {"no effect", "without effect", "not supported"};

Config baseOf(ClientKind kind, const KeyEffect& effect) {
  Config config{{"bootstrap.servers", "a:1"}};
  if (kind == ClientKind::Consumer) config.set("group.id", "g");
  for (const auto& [key, value] : effect.base) config.set(key, value);
  return config;
}

TEST(Wiring, EachKeyChangesItsOwnSettingAndNoOther) {
  for (const KeyEffect& effect : kKeyEffects) {
    for (const ClientKind kind : {ClientKind::Producer, ClientKind::Consumer, ClientKind::Admin}) {
      if ((effect.clients & static_cast<unsigned>(kind)) == 0) continue;
      Config config = baseOf(kind, effect);
      const Fields before = fieldsOf(config, kind);
      EXPECT_FALSE(before.contains("error")) << effect.key << ": " << before.at("error");
      config.set(effect.key, effect.value);
      EXPECT_EQ(changed(before, fieldsOf(config, kind)), effect.changes) << effect.key;
    }
  }
}

TEST(Wiring, UnusedKeysAreDocumentedAsHavingNoEffect) {
  for (const client::ConfigRow& row : client::configRows()) {
    const std::string name(row.name);
    if (kCheckedElsewhere.contains(name) || name.starts_with("sasl.")) continue;  // see tests/unit/security
    unsigned wired = 0;
    for (const KeyEffect& effect : kKeyEffects) wired |= effect.key == name ? effect.clients : 0;
    const bool mentionsNoEffect = std::any_of(std::begin(kNoEffect), std::end(kNoEffect), [&](std::string_view phrase) {
      return row.doc.find(phrase) != std::string_view::npos;
    });
    EXPECT_TRUE(mentionsNoEffect || (row.clients & ~wired) == 0) << name << ": " << row.doc;
  }
}

TEST(Wiring, ConsumerRefusesConflictingSettings) {
  for (const auto& [key, value] :
       {std::pair("group.remote.assignor", "uniform"), std::pair("share.acknowledgement.mode", "explicit"),
        std::pair("share.acquire.mode", "record_limit"), std::pair("group.id", " "),
        std::pair("group.instance.id", "a b")})
    EXPECT_TRUE(fieldsOf(Config{{"bootstrap.servers", "a:1"}}.set(key, value), ClientKind::Consumer).contains("error"))
        << key;
}

TEST(Wiring, TheRetryBackoffIsLoweredToItsMaximum) {
  for (const ClientKind kind : {ClientKind::Producer, ClientKind::Consumer, ClientKind::Admin}) {
    Config config{{"bootstrap.servers", "a:1"}, {"retry.backoff.ms", 1000}};
    const Fields atMaximum = fieldsOf(config, kind);
    EXPECT_EQ(fieldsOf(config.set("retry.backoff.ms", 20'000), kind), atMaximum);
  }
}

TEST(Wiring, MaximumDurationMeansNoLimit) {
  const Config config{{"linger.ms", "9223372036854775807"}};
  const Duration linger = config.get(config::lingerMs, ClientKind::Producer);
  EXPECT_EQ(linger, kNoLimit);
  EXPECT_GT(TimePoint(linger) + linger + linger, TimePoint(linger))
      << "adding several such durations should not overflow";
  EXPECT_EQ(after(TimePoint(), Millis::max()), TimePoint(kNoLimit));
  EXPECT_EQ(after(TimePoint(), Millis::min()), TimePoint(-kNoLimit));
}

TEST(ClientSettings, OnlyConsumersCloseIdleConnectionsEarlyUnlessTheLimitIsSet) {
  Config config{{"bootstrap.servers", "a:1"}, {"group.id", "g"}, {"request.timeout.ms", 4000}};
  const auto settingsOf = [&](ClientKind kind) { return client::clientSettings(config, kind, "").value(); };
  EXPECT_EQ(settingsOf(ClientKind::Consumer).generalMaxIdle, Millis(2000));
  EXPECT_FALSE(settingsOf(ClientKind::Producer).generalMaxIdle);

  const client::ClientSettings share = consumer::ShareSettings::from(config).value().client;
  EXPECT_EQ(share.generalMaxIdle, Millis(2000));
  EXPECT_EQ(share.connectionsMaxIdle, Millis(540'000));

  config.set("connections.max.idle.ms", 540'000);
  EXPECT_FALSE(settingsOf(ClientKind::Consumer).generalMaxIdle);
}

TEST(ClientSettings, AnAdminsDefaultTimeoutIsAtLeastItsRequestTimeout) {
  const Config config{{"bootstrap.servers", "a:1"}, {"request.timeout.ms", "70000"}};
  EXPECT_EQ(client::clientSettings(config, ClientKind::Admin, "").value().apiTimeout, Millis(70'000));
}

}  // namespace
}  // namespace klamm
