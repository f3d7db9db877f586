#include "client/config/foreign_keys.h"

#include <algorithm>

#include "base/text.h"

namespace klamm::client {
namespace {

using enum KeyAction;
enum ClientBits : unsigned { kProducer = 1, kConsumer = 2, kAll = 7 };

constexpr std::string_view kBooleans = "1=true, t=true, 0=false, f=false";
constexpr std::string_view kResets = "smallest=earliest, beginning=earliest, largest=latest, end=latest, error=none";
constexpr std::string_view kAskBrokers = "the client always asks each broker for its versions";

// The columns are: names, action, clients, target, advice, redundant, spellings.
// librdkafka accepts each of its topic keys with the prefix "topic." too.
constexpr ForeignKey kKeys[] = {
    {"request.required.acks, topic.request.required.acks, topic.acks", Fallback, kProducer, "acks"},
    {"message.timeout.ms, topic.message.timeout.ms, topic.delivery.timeout.ms", Fallback, kProducer,
     "delivery.timeout.ms",
     "without transactions, also the default of max.block.ms; a short timeout shortens request.timeout.ms", "",
     "0=2147483647"},
    {"message.send.max.retries", Fallback, kProducer, "retries"},
    {"message.max.bytes", Fallback, kProducer, "max.request.size",
     "also limits batch.size; Klamm counts up to 87 bytes more for a record, which must fit in buffer.memory too"},
    {"max.in.flight", Fallback, kProducer, "max.in.flight.requests.per.connection",
     "at most 5, unless enable.idempotence=false"},
    {"queue.buffering.max.ms", Fallback, kProducer, "linger.ms", "rounded down to whole milliseconds"},
    {"topic.compression.codec, topic.compression.type", Fallback, kProducer, "compression.type",
     "overrides compression.codec", "inherit"},
    {"topic.auto.offset.reset", Fallback, kConsumer, "auto.offset.reset", "", "", kResets},
    {"fetch.message.max.bytes", Fallback, kConsumer, "max.partition.fetch.bytes"},
    {"fetch.wait.max.ms", Fallback, kConsumer, "fetch.max.wait.ms"},
    {"topic.metadata.refresh.interval.ms", Fallback, kAll, "metadata.max.age.ms", "", "",
     "-1=9223372036854775807, 0=9223372036854775807"},
    {"socket.send.buffer.bytes", Fallback, kAll, "send.buffer.bytes", "", "", "0=-1"},
    {"socket.receive.buffer.bytes", Fallback, kAll, "receive.buffer.bytes", "", "", "0=-1"},

    {"metadata.broker.list", Alias, kAll, "bootstrap.servers"},
    {"compression.codec", Alias, kProducer, "compression.type", "", "inherit"},
    {"topic.partitioner", Alias, kProducer, "partitioner"},
    {"sasl.mechanisms", Alias, kAll, "sasl.mechanism"},
    {"sasl.oauthbearer.client.id", Alias, kAll, "sasl.oauthbearer.client.credentials.client.id"},
    {"sasl.oauthbearer.client.secret", Alias, kAll, "sasl.oauthbearer.client.credentials.client.secret"},
    {"sasl.oauthbearer.assertion.jwt.template.file", Alias, kAll, "sasl.oauthbearer.assertion.template.file"},
    {"ssl.ca.pem", Alias, kAll, "ssl.truststore.certificates"},
    {"ssl.certificate.pem", Alias, kAll, "ssl.keystore.certificate.chain"},
    {"ssl.key.pem", Alias, kAll, "ssl.keystore.key"},

    {"sasl.username", Login, kAll, "username"},
    {"sasl.password", Login, kAll, "password"},
    {"sasl.kerberos.principal", Login, kAll, "principal"},
    {"sasl.kerberos.keytab", Login, kAll, "keyTab"},
    {"sasl.oauthbearer.extensions", Login, kAll, "extension_"},
    {"https.ca.location", Login, kAll, "ssl.truststore.location", "", "probe"},
    {"https.ca.pem", Login, kAll, "ssl.truststore.certificates"},

    {"partitioner", Apply, kProducer},
    {"ssl.ca.location, ssl.certificate.location, ssl.key.location", Apply, kAll},
    {"sasl.oauthbearer.grant.type", Apply, kAll, "", "", "client_credentials"},

    {"auto.offset.reset", Shared, kConsumer, "", "", "", kResets},
    {"enable.auto.commit, enable.idempotence, check.crcs, enable.metrics.push, "
     "sasl.oauthbearer.assertion.claim.jti.include",
     Shared, kAll, "", "", "", kBooleans},
    {"allow.auto.create.topics", Shared, kProducer, "", "only the broker can keep a producer from creating topics", "",
     kBooleans},
    {"auto.commit.interval.ms", Shared, kConsumer, "",
     "0 commits as often as possible; enable.auto.commit=false turns automatic commits off"},
    {"delivery.timeout.ms", Shared, kProducer, "", "must be at least linger.ms + request.timeout.ms, so 0 is refused"},
    {"linger.ms", Shared, kProducer, "", "must be a whole number"},
    {"max.in.flight.requests.per.connection", Shared, kProducer, "",
     "must be at most 5, unless enable.idempotence=false"},
    {"request.timeout.ms", Shared, kAll, "", "limits the wait for any response, not only the wait for replicas"},
    {"metadata.max.age.ms", Shared, kAll, "", "sets how often metadata is refreshed, not when it expires"},
    {"ssl.cipher.suites", Shared, kAll, "", "takes names with commas, also for TLS 1.3; colons are refused"},
    {"sasl.kerberos.kinit.cmd", Shared, kAll, "", "Klamm never runs the command"},

    {"enable.gapless.guarantee", Refuse, kProducer, "transactional.id", "use transactional.id and send in transactions",
     "false"},
    {"queuing.strategy, topic.queuing.strategy, msg_order_cmp, topic.msg_order_cmp", Refuse, kProducer, "",
     "records are always sent in order", "fifo"},
    {"partitioner_cb, topic.partitioner_cb", Refuse, kProducer, "",
     "pass a partitioner when you create the producer, or set each record's partition"},
    {"enable.auto.offset.store", Refuse, kConsumer, "",
     "set enable.auto.commit=false, and commit the offsets that you have processed", "true"},
    // These are not aliases of Java's key, because librdkafka's group consumer ignores them.
    {"auto.commit.enable, topic.auto.commit.enable, topic.enable.auto.commit", Refuse, kConsumer, "enable.auto.commit",
     "use enable.auto.commit", "true"},
    {"offset.store.method, topic.offset.store.method", Refuse, kConsumer, "",
     "offsets are stored on the broker; call seek() to use others", "broker"},
    {"group.protocol.type", Refuse, kConsumer, "", "the protocol type is always consumer", "consumer"},
    {"topic.blacklist", Refuse, kProducer | kConsumer, "", "leave these topics out of subscriptions and sends"},
    {"test.mock.num.brokers", Refuse, kAll, "", "start a test cluster, and set bootstrap.servers to its address", "0"},
    {"plugin.library.paths", Refuse, kAll, "",
     "only the C++ clients have interceptors, and take them as objects in their options"},
    {"ssl.crl.location", Refuse, kAll, "", "revocation lists are not supported"},
    {"ssl.curves.list", Refuse, kAll, "", "set Groups in OpenSSL's configuration file"},
    {"ssl.sigalgs.list", Refuse, kAll, "", "set SignatureAlgorithms in OpenSSL's configuration file"},
    {"ssl.providers", Refuse, kAll, "", "load providers in OpenSSL's configuration file", "default"},
    {"ssl.engine.location, ssl.engine.id, ssl_engine_callback_data", Refuse, kAll, "",
     "OpenSSL engines are not supported", "dynamic"},
    {"ssl.ca.certificate.stores", Refuse, kAll, "", "only Windows has these stores, so use ssl.ca.location", "root"},
    {"ssl_ca, ssl_certificate, ssl_key", Refuse, kAll, "", "use ssl.ca.pem, ssl.certificate.pem and ssl.key.pem"},
    {"enable.ssl.certificate.verification, ssl.certificate.verify_cb", Refuse, kAll, "",
     "certificates are always verified, so put the broker's authority in ssl.ca.location", "true"},
    {"sasl.oauthbearer.config", Refuse, kAll, "", "put the options of OAuthBearerLoginModule in sasl.jaas.config"},
    {"enable.sasl.oauthbearer.unsecure.jwt", Refuse, kAll, "", "put unsecuredLoginStringClaim_sub in sasl.jaas.config",
     "false"},
    {"sasl.oauthbearer.method", Refuse, kAll, "", "the methods are default and oidc", "default, oidc"},
    {"sasl.oauthbearer.assertion.private.key.pem", Refuse, kAll, "", "use sasl.oauthbearer.assertion.private.key.file"},
    {"sasl.oauthbearer.metadata.authentication.type, oauthbearer_token_refresh_cb", Refuse, kAll, "",
     "return the token from a token callback", "none"},

    {"queue.buffering.max.messages", Ignore, kAll, "", "use buffer.memory, which counts bytes", "0"},
    {"queue.buffering.max.kbytes", Ignore, kAll, "", "use buffer.memory, which counts bytes"},
    {"batch.num.messages, sticky.partitioning.linger.ms", Ignore, kAll, "", "use batch.size, which counts bytes"},
    {"compression.level, topic.compression.level", Ignore, kAll, "",
     "use compression.gzip.level, compression.lz4.level or compression.zstd.level", "-1"},
    {"delivery.report.only.error", Ignore, kAll, "", "the delivery callback always runs, so check its error", "false"},
    {"topic.metadata.propagation.max.ms", Ignore, kAll, "", "use max.block.ms"},
    {"enable.partition.eof", Ignore, kAll, "", "check whether the partition's current lag is 0 instead", "false"},
    {"queued.min.messages, queued.max.messages.kbytes, receive.message.max.bytes", Ignore, kAll, "",
     "use fetch.max.bytes and max.partition.fetch.bytes"},
    {"fetch.queue.backoff.ms", Ignore, kAll, "", "the consumer fetches again as soon as there is room"},
    {"consume.callback.max.messages, topic.consume.callback.max.messages", Ignore, kAll, "", "use max.poll.records"},
    {"topic.auto.commit.interval.ms", Ignore, kAll, "", "use auto.commit.interval.ms"},
    {"offset.store.path, topic.offset.store.path, offset.store.sync.interval.ms, topic.offset.store.sync.interval.ms",
     Ignore, kAll, "", "offsets are stored on the broker"},
    // Java's one key covers all of these, and also restricts delivery.timeout.ms and default.api.timeout.ms.
    {"socket.timeout.ms, topic.request.timeout.ms, api.version.request.timeout.ms, metadata.request.timeout.ms", Ignore,
     kAll, "", "use request.timeout.ms"},
    {"fetch.error.backoff.ms, topic.metadata.refresh.fast.interval.ms", Ignore, kAll, "", "use retry.backoff.ms"},
    {"socket.keepalive.enable", Ignore, kAll, "", "keep-alive is always on", "true"},
    {"socket.nagle.disable", Ignore, kAll, "", "Nagle's algorithm is always off", "true"},
    {"socket.max.fails", Ignore, kAll, "", "the client closes a connection when a request times out", "1"},
    {"broker.address.ttl, broker.address.family", Ignore, kAll, "",
     "the client resolves a host for each connection, and tries all its addresses", "any"},
    {"api.version.request", Ignore, kAll, "", kAskBrokers, "true"},
    {"api.version.fallback.ms, broker.version.fallback", Ignore, kAll, "", kAskBrokers, "*"},
    {"client.software.name, client.software.version", Ignore, kAll, "", "use client.id"},
    {"statistics.interval.ms", Ignore, kAll, "", "call metrics() instead", "0"},
    {"debug, log_level, log.queue, log.thread.name, log.connection.close", Ignore, kAll, "",
     "set the level of the client's logger instead"},
    {"builtin.features, coordinator.query.interval.ms, enable.random.seed, enable.sparse.connections, "
     "enable_sasl_queue, enabled_events, internal.termination.signal, message.copy.max.bytes, "
     "queue.buffering.backpressure.threshold, test.mock.broker.rtt, topic.metadata.refresh.sparse",
     Ignore, kAll, "", "it only controls librdkafka's internals"},
    {"produce.offset.report, topic.produce.offset.report, reconnect.backoff.jitter.ms, socket.blocking.max.ms, "
     "topic.metadata.refresh.fast.cnt",
     Ignore, kAll, "", "librdkafka no longer uses it either"},
    {"background_event_cb, closesocket_cb, connect_cb, consume_cb, default_topic_conf, dr_cb, dr_msg_cb, error_cb, "
     "interceptors, log_cb, offset_commit_cb, opaque, topic.opaque, open_cb, rebalance_cb, resolve_cb, socket_cb, "
     "stats_cb, throttle_cb",
     Ignore, kAll, "", "a callback or an object cannot be set as text"},

    {"broker.list", Obsolete, kAll, "", "use bootstrap.servers"},
    {"zookeeper.connect", Obsolete, kAll, "", "clients talk to brokers only: use bootstrap.servers"},
    {"timeout.ms", Obsolete, kAll, "", "use request.timeout.ms or delivery.timeout.ms"},
    {"metadata.fetch.timeout.ms, block.on.buffer.full, queue.enqueue.timeout.ms", Obsolete, kAll, "",
     "use max.block.ms"},
    {"producer.type", Obsolete, kAll, "",
     "sends are always asynchronous; to send synchronously, wait for each record's result"},
    {"serializer.class", Obsolete, kAll, "", "pass serializers when you create the producer, or send bytes"},
    {"compressed.topics", Obsolete, kAll, "", "use compression.type"},
    {"consumer.timeout.ms", Obsolete, kAll, "", "poll() takes its timeout as an argument"},
    {"rebalance.max.retries", Obsolete, kAll, "", "the group protocol no longer has this limit"},
    {"auto.create.topics.enable", Obsolete, kAll, "",
     "use allow.auto.create.topics; the broker has auto.create.topics.enable"},
};

bool isListed(std::string_view entry, std::string_view list) noexcept {
  while (!list.empty()) {
    const std::string_view first = list.substr(0, list.find(','));
    if (first == entry) return true;
    list.remove_prefix(std::min(first.size() + 2, list.size()));
  }
  return false;
}

std::string respelled(std::string_view value, std::string_view spellings) {
  for (const std::string& pair : splitList(spellings)) {
    const std::size_t equals = pair.find('=');
    if (pair.substr(0, equals) == lowerCase(trimmed(value))) return pair.substr(equals + 1);
  }
  return std::string(value);
}

}  // namespace

bool ForeignKey::isRedundant(std::string_view value) const {
  if (value.empty()) return action != Shared;
  const std::string word = lowerCase(trimmed(value));
  return redundant == "*" || isListed(word, redundant) || isListed(respelled(word, kBooleans), redundant);
}

std::string ForeignKey::javaSpelling(std::string_view value) const { return respelled(value, spellings); }

std::span<const ForeignKey> foreignKeys() noexcept { return kKeys; }

const ForeignKey* findForeignKey(std::string_view name) noexcept {
  for (const ForeignKey& key : kKeys) {
    if (isListed(name, key.names)) return &key;
  }
  return nullptr;
}

bool isLibrdkafkaKey(std::string_view name) noexcept {
  const ForeignKey* key = findForeignKey(name);
  return key != nullptr && (key->isRenamed() || key->action == Login || key->action == Apply);
}

std::string sharedKeyValue(std::string_view name, std::string_view value) {
  const ForeignKey* key = findForeignKey(name);
  return key != nullptr && key->action == Shared ? key->javaSpelling(value) : std::string(value);
}

}  // namespace klamm::client
