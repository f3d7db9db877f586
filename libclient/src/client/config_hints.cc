#include "client/config_hints.h"

#include <fmt/format.h>

#include <algorithm>
#include <vector>

#include "base/text.h"

namespace klamm::client {
namespace {

/// The clients that must not ignore a key, as bits of ClientKind.
enum Refuses : unsigned { kNobody = 0, kProducer = 1, kConsumer = 2, kAll = 7 };

struct ForeignKey {
  std::string_view name = {};  ///< a final * matches any ending
  std::string_view use = {};   ///< Kafka's key, if it has one
  std::string_view note = {};  ///< follows "use KEY", or stands alone
  Refuses refuses = kNobody;
  std::string_view harmless = {};  ///< the values that match Klamm's behaviour
};

constexpr std::string_view kAskBrokers = "the client always asks each broker for its versions";
constexpr std::string_view kSetLogger = "Config::setLogger() controls logging";

/// The first row that matches applies.
constexpr ForeignKey kForeignKeys[] = {
    // librdkafka: connections and metadata
    {"max.in.flight", "max.in.flight.requests.per.connection", "", kProducer, "5"},
    {"message.max.bytes", "max.request.size"},
    {"receive.message.max.bytes", "fetch.max.bytes"},
    {"topic.metadata.refresh.interval.ms", "metadata.max.age.ms"},
    {"topic.metadata.refresh.fast.*", "retry.backoff.ms"},
    {"topic.metadata.propagation.max.ms", "max.block.ms"},
    {"topic.blacklist", "", "leave these topics out of the subscription", kConsumer},
    {"socket.timeout.ms", "request.timeout.ms"},
    {"socket.send.buffer.bytes", "send.buffer.bytes"},
    {"socket.receive.buffer.bytes", "receive.buffer.bytes"},
    {"socket.keepalive.enable", "", "keep-alive is always on"},
    {"socket.nagle.disable", "", "Nagle's algorithm is always off"},
    {"broker.address.*", "", "the client resolves a host for each connection, and tries all its addresses"},
    {"reconnect.backoff.jitter.ms", "reconnect.backoff.ms"},
    {"api.version.*", "", kAskBrokers},
    {"broker.version.fallback", "", kAskBrokers},
    {"statistics.interval.ms", "", "call metrics() instead"},
    {"debug", "", kSetLogger},
    {"log_level", "", kSetLogger},
    {"log.queue", "", kSetLogger},
    {"log.thread.name", "", kSetLogger},
    {"log.connection.close", "", kSetLogger},
    {"plugin.library.paths", "", "pass objects in ProducerOptions::interceptors or ConsumerOptions::interceptors",
     kAll},
    // librdkafka: security
    {"ssl.crl.location", "", "revocation lists are not supported", kAll},
    {"ssl.curves.list", "", "set Groups in OpenSSL's configuration file", kAll},
    {"ssl.sigalgs.list", "", "set SignatureAlgorithms in OpenSSL's configuration file", kAll},
    {"ssl.providers", "", "load providers in OpenSSL's configuration file", kAll},
    {"ssl.engine.*", "", "OpenSSL engines are not supported", kAll, "dynamic"},
    {"ssl.ca.certificate.stores", "", "only Windows has these stores, so use ssl.ca.location", kAll, "root"},
    {"enable.ssl.certificate.verification", "",
     "certificates are always verified, so put the broker's authority in ssl.ca.location", kAll},
    {"sasl.oauthbearer.config", "", "put the options of OAuthBearerLoginModule in sasl.jaas.config", kAll},
    {"enable.sasl.oauthbearer.unsecure.jwt", "", "put unsecuredLoginStringClaim_sub in sasl.jaas.config", kAll},
    {"sasl.oauthbearer.method", "", "the methods are default and oidc", kAll},
    {"sasl.oauthbearer.assertion.private.key.pem", "", "use sasl.oauthbearer.assertion.private.key.file", kAll},
    {"sasl.oauthbearer.metadata.authentication.type", "", "return the token from a token callback", kAll, "none"},
    // librdkafka: producer
    {"request.required.acks", "acks", "", kProducer, "-1, all"},
    {"message.timeout.ms", "delivery.timeout.ms", "", kProducer},
    {"message.send.max.retries", "retries", "or preferably delivery.timeout.ms", kProducer, "2147483647"},
    {"enable.gapless.guarantee", "transactional.id", "and send in transactions", kProducer, "false"},
    {"queuing.strategy", "", "records are always sent in order", kProducer, "fifo"},
    {"queue.buffering.max.ms", "linger.ms"},
    {"sticky.partitioning.linger.ms", "batch.size"},
    {"queue.buffering.*", "buffer.memory"},
    {"batch.num.messages", "batch.size"},
    {"compression.level", "", "use compression.gzip.level, compression.lz4.level or compression.zstd.level"},
    {"delivery.report.only.error", "", "a send's callback always runs, so check its error"},
    // librdkafka: consumer
    {"enable.auto.offset.store", "", "set enable.auto.commit=false, and commit the offsets that you have processed",
     kConsumer, "true"},
    {"auto.commit.enable", "enable.auto.commit", "", kConsumer, "true"},
    {"offset.store.method", "", "offsets are stored on the broker; call seek() to use others", kConsumer, "broker"},
    {"offset.store.*", "", "offsets are stored on the broker"},
    {"group.protocol.type", "", "the protocol type is always consumer", kConsumer, "consumer"},
    {"enable.partition.eof", "", "check whether currentLag() is 0 instead"},
    {"fetch.message.max.bytes", "max.partition.fetch.bytes"},
    {"fetch.wait.max.ms", "fetch.max.wait.ms"},
    {"fetch.error.backoff.ms", "retry.backoff.ms"},
    {"fetch.queue.backoff.ms", "", "the consumer fetches again as soon as there is room"},
    {"queued.min.messages", "max.partition.fetch.bytes"},
    {"queued.max.messages.kbytes", "fetch.max.bytes"},
    {"consume.callback.max.messages", "max.poll.records"},
    // Old Kafka clients, and the broker
    {"broker.list", "bootstrap.servers"},
    {"zookeeper.connect", "", "clients talk to brokers only: use bootstrap.servers"},
    {"timeout.ms", "request.timeout.ms", "or delivery.timeout.ms"},
    {"metadata.fetch.timeout.ms", "max.block.ms"},
    {"block.on.buffer.full", "max.block.ms"},
    {"queue.enqueue.timeout.ms", "max.block.ms"},
    {"producer.type", "", "sends are always asynchronous; wait for the future to send synchronously"},
    {"serializer.class", "", "the template arguments of Producer and ProducerOptions choose serializers"},
    {"compressed.topics", "compression.type"},
    {"consumer.timeout.ms", "", "poll() takes its timeout as an argument"},
    {"rebalance.max.retries", "", "the group protocol no longer has this limit"},
    {"auto.create.topics.enable", "", "use allow.auto.create.topics; the broker has auto.create.topics.enable"},
};

struct ForeignValue {
  std::string_view name;
  std::string_view values;
  std::string_view use;
};

constexpr ForeignValue kForeignValues[] = {
    {"auto.offset.reset", "smallest, beginning", "earliest"},
    {"auto.offset.reset", "largest, end", "latest"},
    {"auto.offset.reset", "error", "none"},
    {"compression.type", "inherit", "none"},
};

bool isListed(std::string_view value, std::string_view list) {
  const std::vector<std::string> entries = splitList(list);
  return std::find(entries.begin(), entries.end(), lowerCase(trimmed(value))) != entries.end();
}

bool isRowFor(const ForeignKey& key, std::string_view name) {
  return key.name.ends_with('*') ? name.starts_with(key.name.substr(0, key.name.size() - 1)) : name == key.name;
}

}  // namespace

KeyHint hintForKey(const Config& config, std::string_view name, ClientKind client) {
  for (const ForeignKey& key : kForeignKeys) {
    if (!isRowFor(key, name)) continue;
    const std::string value = config.find(name).value_or("");
    // A file that serves both libraries sets both keys.
    const bool isReplaced = name == "enable.auto.offset.store"
                                ? !config.get(config::enableAutoCommit, ClientKind::Consumer)
                                : config.has(key.use);
    const bool isHarmless = trimmed(value).empty() || isListed(value, key.harmless) || isReplaced;
    return {key.use.empty() ? std::string(key.note) : std::string(trimmed(fmt::format("use {} {}", key.use, key.note))),
            !isHarmless && (key.refuses & static_cast<unsigned>(client)) != 0};
  }
  return {};
}

std::string_view kafkaValue(std::string_view name, std::string_view value) {
  for (const ForeignValue& row : kForeignValues) {
    if (row.name == name && isListed(value, row.values)) return row.use;
  }
  return {};
}

}  // namespace klamm::client
