import static java.nio.charset.StandardCharsets.UTF_8;
import static java.util.stream.Collectors.joining;

import java.io.IOException;
import java.io.PrintStream;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.*;
import java.util.concurrent.*;
import java.util.function.Function;
import java.util.regex.Pattern;
import org.apache.kafka.clients.admin.*;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.Cluster;
import org.apache.kafka.common.ElectionType;
import org.apache.kafka.common.IsolationLevel;
import org.apache.kafka.common.TopicIdPartition;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.errors.RecordDeserializationException;
import org.apache.kafka.common.header.Header;
import org.apache.kafka.common.header.Headers;
import org.apache.kafka.common.serialization.Deserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/**
 * Makes the calls of README.md with Kafka's clients, as interpreter.cc does with Klamm's. Prints a port, and runs one
 * program for each connection to it. Exits when its standard input ends.
 */
public final class Interpreter {
    private final Map<String, ConsumerCalls> consumers = new HashMap<>();
    private final Map<String, ProducerCalls> producers = new HashMap<>();
    private final Map<String, ShareCalls> shareConsumers = new HashMap<>();
    private Admin admin;

    static List<String> after(List<String> words, int count) { return words.subList(count, words.size()); }
    static String keyOf(String word) { return word.split("=")[0]; }
    static String valueOf(String word) { return word.substring(word.indexOf('=') + 1); }
    static long numberOf(String word) { return Long.parseLong(valueOf(word)); }
    static String nullable(String word) { return word.equals("null") ? null : word; }

    static TopicPartition partitionOf(String word) {
        String[] parts = keyOf(word).split(":");
        return new TopicPartition(parts[0], Integer.parseInt(parts[1]));
    }

    static <K, V> Map<K, V> mapOf(List<String> words, Function<String, K> key, Function<String, V> value) {
        Map<K, V> map = new LinkedHashMap<>();
        for (String word : words) map.put(key.apply(word), value.apply(word));
        return map;
    }

    static Set<TopicPartition> partitionsOf(List<String> words) {
        return mapOf(words, Interpreter::partitionOf, word -> word).keySet();
    }

    static Map<TopicPartition, OffsetAndMetadata> offsetsOf(List<String> words) {
        return mapOf(words, Interpreter::partitionOf, word -> new OffsetAndMetadata(numberOf(word), "note"));
    }

    static Map<String, Object> configOf(List<String> words) {
        return mapOf(words, Interpreter::keyOf, Interpreter::valueOf);
    }

    static String nameOf(ConsumerRecord<?, ?> record) {
        return record.topic() + ":" + record.partition() + "=" + record.offset();
    }

    static String show(Object value) {
        if (value instanceof Optional<?> optional) return show(optional.orElse(null));
        if (value instanceof Future<?> future)
            return resultOrException(() -> future.get() == null ? "ok" : show(future.get()));
        if (value instanceof Collection<?> values) return values.stream().map(Interpreter::show).collect(joining(" "));
        if (value instanceof Map<?, ?> map) return show(map.entrySet());
        if (value instanceof Map.Entry<?, ?> entry) return show(entry.getKey()) + "=" + show(entry.getValue());
        if (value instanceof byte[] bytes) return new String(bytes, UTF_8);
        if (value instanceof ByteBuffer bytes) return UTF_8.decode(bytes).toString();
        if (value instanceof TopicPartition partition) return partition.topic() + ":" + partition.partition();
        if (value instanceof OffsetAndMetadata committed) return committed.offset() + "/" + committed.metadata();
        if (value instanceof OffsetAndTimestamp found) return show(found.offset());
        if (value instanceof RecordMetadata sent) return sent.partition() + "@" + sent.offset();
        if (value instanceof ListOffsetsResult.ListOffsetsResultInfo listed) return show(listed.offset());
        if (value instanceof TopicDescription topic) return show(topic.partitions().size());
        if (value instanceof TransactionDescription transaction) return show(transaction.state());
        if (value instanceof ConsumerGroupDescription group)
            return group.groupState()
                + group.members().stream().map(m -> "," + m.clientId()).sorted().collect(joining());
        if (value instanceof ShareGroupDescription group)
            return group.groupState() + group.members().stream().map(m -> "," + show(m)).collect(joining());
        if (value instanceof ShareMemberDescription member)
            return member.clientId()
                + member.assignment().topicPartitions().stream().map(p -> "/" + show(p)).sorted().collect(joining());
        if (value instanceof SharePartitionOffsetInfo info) return info.startOffset() + "/" + show(info.lag());
        if (value instanceof TopicIdPartition partition) return show(partition.topicPartition());
        if (value instanceof ConsumerRecord<?, ?> record)
            return nameOf(record) + "," + record.key() + "," + record.value() + "," + record.timestamp() + ","
                + show(record.leaderEpoch()) + show(record.headers());
        if (value instanceof ConsumerGroupMetadata member)
            return (member.generationId() > 0 ? "generation" : "none")
                + (member.memberId().isEmpty() ? ",none," : ",member,") + show(member.groupInstanceId());
        if (value instanceof Headers headers) {
            String text = "";
            for (Header header : headers) text += "," + header.key() + "/" + show(header.value());
            return text;
        }
        if (value instanceof ExecutionException wrapper) return show(wrapper.getCause());
        if (value instanceof RecordDeserializationException bad)
            return "!RecordDeserializationException " + show(bad.topicPartition()) + "=" + bad.offset() + ","
                + show(bad.keyBuffer()) + "," + show(bad.valueBuffer()) + "," + bad.timestamp() + "," + bad.origin()
                + show(bad.headers());
        if (value instanceof Throwable thrown) return "!" + thrown.getClass().getSimpleName();
        return String.valueOf(value);
    }

    static String resultOrException(Callable<Object> call) {
        try {
            return show(call.call());
        } catch (Exception thrown) {
            return show(thrown);
        }
    }

    /** Pauses new partitions, so that the polls of a rebalance return no records. */
    record Listener(KafkaConsumer<?, ?> consumer, String action, List<String> events)
        implements ConsumerRebalanceListener {
        public void onPartitionsAssigned(Collection<TopicPartition> partitions) {
            note("assigned", partitions);
            consumer.pause(partitions);
            if (action.equals("seek")) partitions.forEach(partition -> consumer.seek(partition, 0));
        }

        public void onPartitionsRevoked(Collection<TopicPartition> partitions) {
            note("revoked", partitions);
            if (action.equals("commit")) consumer.commitSync();
        }

        public void onPartitionsLost(Collection<TopicPartition> partitions) { note("lost", partitions); }

        void note(String event, Collection<TopicPartition> partitions) {
            events.add(event + partitions.stream().map(partition -> "," + show(partition)).sorted().collect(joining()));
        }
    }

    /** A cooperative assignor with a predictable result: partition n goes to subscriber n, modulo their number. */
    public static final class ModuloAssignor implements ConsumerPartitionAssignor {
        public String name() { return "modulo"; }
        public List<RebalanceProtocol> supportedProtocols() { return List.of(RebalanceProtocol.COOPERATIVE); }

        public GroupAssignment assign(Cluster cluster, GroupSubscription group) {
            Map<TopicPartition, String> owners = new HashMap<>();
            Map<String, List<String>> subscribers = new HashMap<>();
            Map<String, Assignment> assignments = new HashMap<>();
            new TreeMap<>(group.groupSubscription()).forEach((id, member) -> {
                member.ownedPartitions().forEach(partition -> owners.put(partition, id));
                member.topics().forEach(topic -> subscribers.computeIfAbsent(topic, key -> new ArrayList<>()).add(id));
                assignments.put(id, new Assignment(new ArrayList<>()));
            });
            subscribers.forEach((topic, ids) -> cluster.partitionsForTopic(topic).forEach(info -> {
                TopicPartition partition = new TopicPartition(topic, info.partition());
                String id = ids.get(info.partition() % ids.size());
                if (owners.getOrDefault(partition, id).equals(id)) assignments.get(id).partitions().add(partition);
            }));
            return new GroupAssignment(assignments);
        }
    }

    static String drain(List<?> values) {
        String text = show(values);
        values.clear();
        return text;
    }

    static Deserializer<String> deserializer(boolean isStrict, Set<String> accepted) {
        return (topic, bytes) -> {
            String text = show(bytes);
            if (isStrict && text.startsWith("bad") && !accepted.contains(text)) throw new RuntimeException("bad");
            return text;
        };
    }

    static final class ConsumerCalls {
        final Set<String> accepted = new HashSet<>();
        final List<String> events = new ArrayList<>();
        final KafkaConsumer<String, String> consumer;
        ConsumerGroupMetadata kept;

        ConsumerCalls(boolean isStrict, Map<String, Object> config) {
            Deserializer<String> deserializer = deserializer(isStrict, accepted);
            config.replace("partition.assignment.strategy", "modulo", List.of(ModuloAssignor.class));
            consumer = new KafkaConsumer<>(config, deserializer, deserializer);
        }

        ConsumerGroupMetadata takeGroupMetadata() {
            ConsumerGroupMetadata member = kept != null ? kept : consumer.groupMetadata();
            kept = null;
            return member;
        }

        Listener listener(List<String> args) { return new Listener(consumer, args.get(0), events); }

        Object call(String verb, List<String> args) throws Exception {
            return switch (verb) {
                case "poll" -> poll(Long.parseLong(args.get(0)));
                case "pollUntilWakeup" -> pollUntilWakeup();
                case "commitAsync" -> commitAsync(partitionsOf(args));
                case "events" -> drain(events);
                case "generation" -> consumer.groupMetadata().generationId();
                case "groupMetadata" -> consumer.groupMetadata();
                case "assignment" -> consumer.assignment();
                case "subscription" -> consumer.subscription();
                case "paused" -> consumer.paused();
                case "position" -> mapOf(args, word -> word, word -> consumer.position(partitionOf(word)));
                case "committed" -> consumer.committed(partitionsOf(args)).entrySet().stream()
                    .filter(entry -> entry.getValue() != null).toList();
                case "beginningOffsets" -> consumer.beginningOffsets(partitionsOf(args));
                case "endOffsets" -> consumer.endOffsets(partitionsOf(args));
                case "offsetsForTimes" ->
                    consumer.offsetsForTimes(mapOf(args, Interpreter::partitionOf, Interpreter::numberOf));
                case "partitionsFor" -> consumer.partitionsFor(args.get(0)).size();
                default -> change(verb, args);
            };
        }

        String change(String verb, List<String> args) {
            switch (verb) {
                case "subscribe" -> consumer.subscribe(after(args, 1), listener(args));
                case "subscribePattern" -> consumer.subscribe(Pattern.compile(args.get(1)), listener(args));
                case "subscribeOnBroker" -> consumer.subscribe(new SubscriptionPattern(args.get(1)), listener(args));
                case "keepGroupMetadata" -> kept = consumer.groupMetadata();
                case "unsubscribe" -> consumer.unsubscribe();
                case "assign" -> consumer.assign(partitionsOf(args));
                case "seek" -> consumer.seek(partitionOf(args.get(0)), numberOf(args.get(0)));
                case "seekToBeginning" -> consumer.seekToBeginning(partitionsOf(args));
                case "seekToEnd" -> consumer.seekToEnd(partitionsOf(args));
                case "pause" -> consumer.pause(partitionsOf(args));
                case "resume" -> consumer.resume(partitionsOf(args));
                case "commitSync" -> {
                    if (args.isEmpty()) consumer.commitSync();
                    else consumer.commitSync(offsetsOf(args));
                }
                case "enforceRebalance" -> consumer.enforceRebalance();
                case "wakeup" -> consumer.wakeup();
                case "close" -> consumer.close(CloseOptions.groupMembershipOperation(
                    CloseOptions.GroupMembershipOperation.valueOf(args.isEmpty() ? "DEFAULT" : args.get(0))));
                case "accept" -> accepted.addAll(args);
                default -> throw new Error("unknown consumer call " + verb);
            }
            return "";
        }

        List<String> poll(long timeout) {
            ConsumerRecords<String, String> records = consumer.poll(Duration.ofMillis(timeout));
            List<String> words = new ArrayList<>();
            for (ConsumerRecord<String, String> record : records) words.add(show(record));
            records.nextOffsets().forEach((partition, next) ->
                words.add(show(partition) + "=next," + next.offset() + "," + show(next.leaderEpoch())));
            return words;
        }

        List<String> pollUntilWakeup() {
            Executor later = CompletableFuture.delayedExecutor(10, TimeUnit.MILLISECONDS);
            CompletableFuture<Void> waker = CompletableFuture.runAsync(consumer::wakeup, later);
            try {
                return poll(30_000);
            } finally {
                waker.join();
            }
        }

        String commitAsync(Set<TopicPartition> partitions) {
            List<String> result = new ArrayList<>();
            consumer.commitAsync((offsets, error) -> result.add(error != null ? show(error) : "ok " + show(offsets)));
            while (result.isEmpty()) {
                consumer.committed(partitions);  // drives the network
                consumer.commitSync(Map.of());  // runs the callback
            }
            return result.get(0);
        }
    }

    static final class ShareCalls {
        final Set<String> accepted = new HashSet<>();
        final List<String> events = new ArrayList<>();
        final Map<String, ConsumerRecord<String, String>> delivered = new HashMap<>();
        final KafkaShareConsumer<String, String> consumer;
        int hiddenFailures;  // of the deserializer, which no poll has thrown

        ShareCalls(Map<String, Object> config) {
            consumer = new KafkaShareConsumer<>(config, this::deserialize, this::deserialize);
            consumer.setAcknowledgementCommitCallback((offsets, error) -> offsets.forEach((partition, numbers) ->
                numbers.forEach(offset -> events.add(show(partition) + "=" + offset + "," + outcome(error)))));
        }

        String deserialize(String topic, byte[] bytes) {
            try {
                return deserializer(true, accepted).deserialize(topic, bytes);
            } catch (RuntimeException error) {
                hiddenFailures++;
                throw error;
            }
        }

        ConsumerRecords<String, String> poll(long timeoutMs) {
            try {
                return consumer.poll(Duration.ofMillis(timeoutMs));
            } catch (RecordDeserializationException error) {
                hiddenFailures--;
                throw error;
            }
        }

        static String outcome(Exception error) { return error == null ? "ok" : show(error); }

        Object call(String verb, List<String> args) {
            List<String> words = new ArrayList<>();
            switch (verb) {
                case "events" -> words.add(drain(events));
                case "subscription" -> words.addAll(consumer.subscription());
                case "acquisitionLockTimeoutMs" -> words.add(show(consumer.acquisitionLockTimeoutMs()));
                case "hiddenFailures" -> words.add(show(hiddenFailures));
                case "poll" -> poll(Long.parseLong(args.get(0))).forEach(record -> {
                    delivered.put(nameOf(record), record);
                    words.add(show(record) + ",#" + show(record.deliveryCount()));
                });
                case "commitSync" -> consumer.commitSync().forEach((partition, error) ->
                    words.add(show(partition) + "=" + outcome(error.orElse(null))));
                case "commitAsync" -> consumer.commitAsync();
                case "acknowledge" ->
                    consumer.acknowledge(delivered.get(args.get(0)), AcknowledgeType.valueOf(args.get(1)));
                case "acknowledgeOffset" -> consumer.acknowledge(partitionOf(args.get(0)).topic(),
                    partitionOf(args.get(0)).partition(), numberOf(args.get(0)), AcknowledgeType.valueOf(args.get(1)));
                case "subscribe" -> consumer.subscribe(args);
                case "unsubscribe" -> consumer.unsubscribe();
                case "wakeup" -> consumer.wakeup();
                case "close" -> consumer.close();
                case "accept" -> accepted.addAll(args);
                default -> throw new Error("unknown share consumer call " + verb);
            }
            return words;
        }
    }

    final class ProducerCalls {
        final List<Future<RecordMetadata>> sent = new ArrayList<>();
        final KafkaProducer<String, String> producer;

        ProducerCalls(Map<String, Object> config) {
            producer = new KafkaProducer<>(config, new StringSerializer(), new StringSerializer());
        }

        String call(String verb, List<String> args) {
            switch (verb) {
                case "results" -> { return drain(sent); }
                case "send" -> send(args);
                case "flush" -> producer.flush();
                case "initTransactions" -> producer.initTransactions();
                case "beginTransaction" -> producer.beginTransaction();
                case "sendOffsetsToTransaction" -> producer.sendOffsetsToTransaction(
                    offsetsOf(after(args, 1)), consumers.get(args.get(0)).takeGroupMetadata());
                case "commitTransaction" -> producer.commitTransaction();
                case "abortTransaction" -> producer.abortTransaction();
                case "close" -> producer.close();
                default -> throw new Error("unknown producer call " + verb);
            }
            return "";
        }

        void send(List<String> args) {
            Integer partition = nullable(args.get(1)) == null ? null : Integer.valueOf(args.get(1));
            var record = new ProducerRecord<>(
                args.get(0), partition, Long.valueOf(args.get(2)), nullable(args.get(3)), nullable(args.get(4)));
            if (args.size() > 5) record.headers().add("first", args.get(5).getBytes(UTF_8)).add("second", null);
            sent.add(producer.send(record));
        }
    }

    static OffsetSpec specOf(String word) {
        long time = numberOf(word);
        return time == -1 ? OffsetSpec.latest() : time == -2 ? OffsetSpec.earliest() : OffsetSpec.forTimestamp(time);
    }

    Object callAboutTopics(String verb, List<String> args) throws Exception {
        return switch (verb) {
            case "createTopics" -> {
                CreateTopicsResult result = admin.createTopics(args.stream().map(word ->
                    new NewTopic(keyOf(word), Optional.of((int) numberOf(word)), Optional.empty())).toList());
                yield mapOf(args, Interpreter::keyOf, word -> result.numPartitions(keyOf(word)));
            }
            case "createPartitions" -> admin.createPartitions(
                mapOf(args, Interpreter::keyOf, word -> NewPartitions.increaseTo((int) numberOf(word)))).values();
            case "deleteTopics" -> admin.deleteTopics(args).topicNameValues();
            case "describeTopics" -> admin.describeTopics(args).topicNameValues();
            case "listOffsets" -> {
                ListOffsetsResult result = admin.listOffsets(
                    mapOf(after(args, 1), Interpreter::partitionOf, Interpreter::specOf),
                    new ListOffsetsOptions(IsolationLevel.valueOf(args.get(0).toUpperCase(Locale.ROOT))));
                yield mapOf(after(args, 1), Interpreter::keyOf, word -> result.partitionResult(partitionOf(word)));
            }
            case "alterPartitionReassignments" -> admin.alterPartitionReassignments(Map.of(partitionOf(args.get(0)),
                Optional.of(new NewPartitionReassignment(after(args, 1).stream().map(Integer::valueOf).toList()))))
                .values();
            case "electLeaders" -> admin.electLeaders(ElectionType.PREFERRED, partitionsOf(args)).partitions().get()
                .values().iterator().next().map(Interpreter::show).orElse("");
            default -> throw new Error("unknown admin call " + verb);
        };
    }

    Object callAdmin(String verb, List<String> args) throws Exception {
        String group = args.get(0);
        return switch (verb) {
            case "describeConsumerGroups" -> admin.describeConsumerGroups(args).describedGroups();
            case "deleteConsumerGroups" -> admin.deleteConsumerGroups(args).deletedGroups();
            case "listConsumerGroupOffsets" -> admin.listConsumerGroupOffsets(group).partitionsToOffsetAndMetadata();
            case "alterConsumerGroupOffsets" -> {
                var result = admin.alterConsumerGroupOffsets(group, offsetsOf(after(args, 1)));
                yield mapOf(after(args, 1), Interpreter::keyOf, word -> result.partitionResult(partitionOf(word)));
            }
            case "deleteConsumerGroupOffsets" -> {
                var result = admin.deleteConsumerGroupOffsets(group, partitionsOf(after(args, 1)));
                yield mapOf(after(args, 1), Interpreter::keyOf, word -> result.partitionResult(partitionOf(word)));
            }
            case "removeMember" -> {
                MemberToRemove member = new MemberToRemove(args.get(1));
                var options = new RemoveMembersFromConsumerGroupOptions(List.of(member));
                yield Map.of(args.get(1), admin.removeMembersFromConsumerGroup(group, options).memberResult(member));
            }
            case "removeAllMembers" ->
                admin.removeMembersFromConsumerGroup(group, new RemoveMembersFromConsumerGroupOptions()).all();
            case "describeShareGroups" -> admin.describeShareGroups(args).describedGroups();
            case "deleteShareGroups" -> admin.deleteShareGroups(args).deletedGroups();
            case "listShareGroupOffsets" -> admin.listShareGroupOffsets(Map.of(group, new ListShareGroupOffsetsSpec()))
                .partitionsToOffsetInfo(group);
            case "alterShareGroupOffsets" -> {
                var offsets = mapOf(after(args, 1), Interpreter::partitionOf, Interpreter::numberOf);
                var result = admin.alterShareGroupOffsets(group, offsets);
                yield mapOf(after(args, 1), Interpreter::keyOf, word -> result.partitionResult(partitionOf(word)));
            }
            case "deleteShareGroupOffsets" -> mapOf(after(args, 1), topic -> topic,
                admin.deleteShareGroupOffsets(group, Set.copyOf(after(args, 1)))::topicResult);
            case "describeTransactions" -> mapOf(args, id -> id, admin.describeTransactions(args)::description);
            case "fenceProducers" -> admin.fenceProducers(args).fencedProducers();
            default -> callAboutTopics(verb, args);
        };
    }

    Object call(String client, String verb, List<String> args) throws Exception {
        if (verb.equals("new")) return create(client, args);
        if (client.startsWith("c")) return consumers.get(client).call(verb, args);
        if (client.startsWith("p")) return producers.get(client).call(verb, args);
        if (client.startsWith("s")) return shareConsumers.get(client).call(verb, args);
        return callAdmin(verb, args);
    }

    String create(String client, List<String> args) {
        if (client.startsWith("c"))
            consumers.put(client, new ConsumerCalls(args.get(0).equals("strict"), configOf(after(args, 1))));
        else if (client.startsWith("p")) producers.put(client, new ProducerCalls(configOf(args)));
        else if (client.startsWith("s")) shareConsumers.put(client, new ShareCalls(configOf(args)));
        else admin = Admin.create(configOf(args));
        return "";
    }

    void serve(Socket connection) {
        try (connection) {
            connection.setTcpNoDelay(true);
            PrintStream out = new PrintStream(connection.getOutputStream());
            for (Scanner lines = new Scanner(connection.getInputStream()); lines.hasNextLine();) {
                List<String> words = List.of(lines.nextLine().split(" "));
                out.print(resultOrException(() -> call(words.get(0), words.get(1), after(words, 2))) + "\n");
            }
        } catch (IOException error) {
            error.printStackTrace();
        }
        for (String client : consumers.keySet()) resultOrException(() -> call(client, "close", List.of()));
        for (String client : shareConsumers.keySet()) resultOrException(() -> call(client, "close", List.of()));
        for (ProducerCalls calls : producers.values()) calls.producer.close(Duration.ZERO);
        if (admin != null) admin.close(Duration.ZERO);
    }

    public static void main(String[] arguments) throws IOException {
        ServerSocket server = new ServerSocket(0, 100, InetAddress.getLoopbackAddress());
        System.out.println(server.getLocalPort());
        new Thread(() -> {
            new Scanner(System.in).hasNextLine();
            System.exit(0);
        }).start();
        while (true) {
            Socket connection = server.accept();
            new Thread(() -> new Interpreter().serve(connection)).start();
        }
    }
}
