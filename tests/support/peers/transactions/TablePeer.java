import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.concurrent.Future;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.consumer.ConsumerGroupMetadata;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.clients.producer.RecordMetadata;
import org.apache.kafka.common.Metric;
import org.apache.kafka.common.MetricName;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.header.Headers;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/** Runs the commands for compacted topics in ../README.md with Kafka's Java clients. */
public final class TablePeer {
    private static final Map<String, KafkaProducer<String, String>> PRODUCERS = new HashMap<>();
    private static final Map<String, KafkaConsumer<String, String>> CONSUMERS = new HashMap<>();
    private static final Map<String, ConsumerGroupMetadata> IDENTITIES = new HashMap<>();
    private static String bootstrap;

    private static Map<String, Object> settings(List<String> pairs) {
        Map<String, Object> settings = new HashMap<>(Map.of("bootstrap.servers", bootstrap, "retry.backoff.ms", "10"));
        for (String pair : pairs) settings.put(pair.split("=")[0], pair.split("=")[1]);
        return settings;
    }

    private static KafkaConsumer<String, String> consumer(String setting) {
        var settings = settings(List.of(setting, "fetch.max.wait.ms=10", "enable.auto.commit=false"));
        return CONSUMERS.computeIfAbsent(setting, key -> new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer()));
    }

    private static String describe(long offset, long timestamp, Headers headers, String key, String value) {
        return offset + "," + timestamp + "," + new String(headers.lastHeader("n").value()) + "," + key + (value == null ? "" : "=" + value);
    }

    private static void open(String name, List<String> pairs) {
        var settings = settings(pairs);
        var producer = new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer());
        var previous = PRODUCERS.put(name, producer);
        if (previous != null) previous.close(Duration.ZERO);
        if (settings.containsKey("transactional.id")) producer.initTransactions();
    }

    private static String send(KafkaProducer<String, String> producer, String topic, List<String> pairs) throws Exception {
        List<ProducerRecord<String, String>> records = new ArrayList<>();
        List<Future<RecordMetadata>> results = new ArrayList<>();
        for (String pair : pairs) {
            String[] parts = pair.split("=", -1);
            long timestamp = System.currentTimeMillis() - records.size() * 7 % 20;  // unordered within a batch
            var record = new ProducerRecord<>(topic, 0, timestamp, parts[0], parts.length > 1 ? parts[1] : null);
            record.headers().add("n", String.valueOf(records.size()).getBytes());
            records.add(record);
            results.add(producer.send(record));
        }
        producer.flush();
        List<String> words = new ArrayList<>();
        for (var record : records)
            words.add(describe(results.get(words.size()).get().offset(), record.timestamp(), record.headers(), record.key(), record.value()));
        return String.join(" ", words);
    }

    private static void offset(String[] words) {
        var consumer = consumer("group.id=" + words[1]);
        var offsets = Map.of(new TopicPartition(words[2], 0), new OffsetAndMetadata(Long.parseLong(words[3])));
        if (words.length > 4) PRODUCERS.get(words[4]).sendOffsetsToTransaction(offsets, IDENTITIES.getOrDefault(words[1], consumer.groupMetadata()));
        else consumer.commitSync(offsets);
    }

    private static String committed(String group, TopicPartition partition) throws Exception {
        try (Admin admin = Admin.create(settings(List.of()))) {  // a consumer would wait for open transactions
            var offset = admin.listConsumerGroupOffsets(group).partitionsToOffsetAndMetadata().get().get(partition);
            return String.valueOf(offset == null ? -1 : offset.offset());
        }
    }

    private static void delete(String group) throws Exception {
        try (Admin admin = Admin.create(settings(List.of()))) {
            admin.deleteConsumerGroups(List.of(group)).all().get();
        }
    }

    private static String read(TopicPartition partition, String isolation) {
        List<String> words = new ArrayList<>();
        var consumer = consumer("isolation.level=" + isolation);
        consumer.assign(List.of(partition));
        consumer.seekToBeginning(List.of(partition));
        // A late marker moves the end, and lets the cleaner remove records in favour of those past the old end.
        while (consumer.position(partition) < consumer.endOffsets(List.of(partition)).get(partition)) {
            for (var record : consumer.poll(Duration.ofMillis(100)))
                words.add(describe(record.offset(), record.timestamp(), record.headers(), record.key(), record.value()));
        }
        words.add(0, String.valueOf(consumer.position(partition)));
        consumer.unsubscribe();
        return String.join(" ", words);
    }

    private static void join(String group, String topic, List<String> pairs) {
        var settings = settings(pairs);
        settings.putAll(Map.of("group.id", group, "enable.auto.commit", "false"));
        var member = new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer());
        member.subscribe(List.of(topic));
        CONSUMERS.put("group.id=" + group, member);
    }

    private static String poll(KafkaConsumer<String, String> member) {
        member.poll(Duration.ofMillis(10));
        return String.valueOf(member.assignment().size());
    }

    private static void addMetrics(List<String> words, String stage, Map<MetricName, ? extends Metric> metrics) {
        metrics.forEach((name, metric) -> {
            String tags = new TreeMap<>(name.tags()).toString().replaceAll("[{} ]", "");
            words.add(String.join(";", stage, name.group(), name.name(), tags, metric.metricValue().toString().replace(" ", "")));
        });
    }

    /** Has the same steps as tests/system/clients/metrics_workload.py. */
    private static String measure(String from, String to, List<String> pairs) throws Exception {
        List<String> words = new ArrayList<>();
        try (var consumer = new KafkaConsumer<>(settings(pairs), new StringDeserializer(), new StringDeserializer());
             var producer = new KafkaProducer<>(settings(pairs), new StringSerializer(), new StringSerializer());
             Admin admin = Admin.create(settings(pairs))) {
            consumer.subscribe(List.of(from));
            for (boolean isLast = false; !isLast;) {
                var records = consumer.poll(Duration.ofSeconds(60));
                if (words.isEmpty()) addMetrics(words, "first", consumer.metrics());
                for (var record : records) {
                    producer.send(new ProducerRecord<>(to, record.value()));
                    isLast = record.key().equals("last");
                }
                consumer.commitSync();
            }
            producer.send(new ProducerRecord<>(to, "x".repeat(2_000_000)));
            producer.flush();
            admin.describeCluster().nodes().get();
            for (var metrics : List.of(consumer.metrics(), producer.metrics(), admin.metrics())) addMetrics(words, "last", metrics);
        }
        return String.join(" ", words);
    }

    private static String run(String[] words) throws Exception {
        switch (words[0]) {
            case "open" -> open(words[1], List.of(words).subList(2, words.length));
            case "begin" -> PRODUCERS.get(words[1]).beginTransaction();
            case "commit" -> PRODUCERS.get(words[1]).commitTransaction();
            case "abort" -> PRODUCERS.get(words[1]).abortTransaction();
            case "send" -> { return send(PRODUCERS.get(words[1]), words[2], List.of(words).subList(3, words.length)); }
            case "offset" -> offset(words);
            case "committed" -> { return committed(words[1], new TopicPartition(words[2], 0)); }
            case "delete" -> delete(words[1]);
            case "read" -> { return read(new TopicPartition(words[1], 0), words[2]); }
            case "join" -> join(words[1], words[2], List.of(words).subList(3, words.length));
            case "poll" -> { return poll(consumer("group.id=" + words[1])); }
            case "remember" -> IDENTITIES.put(words[1], consumer("group.id=" + words[1]).groupMetadata());
            case "measure" -> { return measure(words[1], words[2], List.of(words).subList(3, words.length)); }
            default -> throw new IllegalArgumentException("unknown command " + words[0]);
        }
        return "";
    }

    public static void main(String[] arguments) {
        bootstrap = arguments[0];
        JavaPeer.serve(TablePeer::run);
    }
}
