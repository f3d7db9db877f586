import java.io.PrintStream;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.Collections;
import java.util.HashMap;
import java.util.HexFormat;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Random;
import java.util.Set;
import java.util.TreeMap;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.FutureTask;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.stream.Collectors;
import org.apache.kafka.clients.consumer.ConsumerGroupMetadata;
import org.apache.kafka.clients.consumer.ConsumerPartitionAssignor;
import org.apache.kafka.clients.consumer.ConsumerPartitionAssignor.Assignment;
import org.apache.kafka.clients.consumer.ConsumerPartitionAssignor.GroupSubscription;
import org.apache.kafka.clients.consumer.ConsumerPartitionAssignor.Subscription;
import org.apache.kafka.clients.consumer.CooperativeStickyAssignor;
import org.apache.kafka.clients.consumer.RangeAssignor;
import org.apache.kafka.clients.consumer.RoundRobinAssignor;
import org.apache.kafka.clients.consumer.StickyAssignor;
import org.apache.kafka.common.Cluster;
import org.apache.kafka.common.Node;
import org.apache.kafka.common.PartitionInfo;
import org.apache.kafka.common.TopicPartition;

/**
 * Prints random groups, and what Kafka's assignors make of them. Lists have commas, and "-" is a missing value.
 *
 * <pre>
 *     group
 *     partition  TOPIC  NUMBER  RACKS
 *     member     ID  INSTANCE  RACK  TOPICS  GENERATION  OWNED  STICKY_USER_DATA
 *     result     ASSIGNOR  (ID  PARTITIONS)...       without members if Kafka's assignor failed
 *     end        GROUPS
 * </pre>
 *
 * The result of cooperative-sticky is the one after its last round.
 */
final class AssignorRows {
    private static final class Member {
        String instance;
        String rack;
        List<String> topics;
        int generation = -1;
        List<TopicPartition> owned = new ArrayList<>();
    }

    private final Random random;
    private final List<String> topics = new ArrayList<>();
    private final List<Node> nodes = new ArrayList<>();
    private final List<PartitionInfo> partitions = new ArrayList<>();
    private final TreeMap<String, Member> members = new TreeMap<>();
    private final int racks;
    private final boolean sameTopics;

    private AssignorRows(Random random) {
        this.random = random;
        racks = random.nextBoolean() ? 0 : 1 + random.nextInt(4);
        sameTopics = random.nextBoolean();
        for (int i = 0; i < 6; i++) nodes.add(new Node(i, "host", 9092, rack(racks)));
        int replicas = 1 + random.nextInt(3);
        int commonSize = random.nextInt(13);
        for (int i = random.nextInt(6); i >= 0; i--) {
            topics.add("t" + i);
            int size = random.nextBoolean() ? commonSize : random.nextInt(25);
            for (int number = 0; number < size; number++) {
                Collections.shuffle(nodes, random);
                Node[] chosen = nodes.subList(0, replicas).toArray(Node[]::new);
                partitions.add(new PartitionInfo("t" + i, number, chosen[0], chosen, chosen));
            }
        }
        for (int i = random.nextInt(9); i >= 0; i--) addMember();
        if (random.nextInt(8) > 0) addHistory();
    }

    private String rack(int count) {
        return racks == 0 || random.nextInt(10) == 0 ? null : "r" + random.nextInt(count);
    }

    private void addMember() {
        Member member = new Member();
        int number = random.nextInt(1000);
        member.instance = random.nextInt(3) == 0 ? "i" + number * 7 % 1000 : null;
        member.rack = rack(racks + random.nextInt(2));
        member.topics = topics.stream().filter(topic -> sameTopics || random.nextInt(3) > 0).toList();
        if (member.topics.isEmpty()) member.topics = List.of("missing");
        members.put("m" + number, member);
    }

    /** Gives the members partitions. Then some leave, some join, and some claim partitions from an older generation. */
    private void addHistory() {
        List<Member> all = new ArrayList<>(members.values());
        if (random.nextBoolean()) {
            assign(new RoundRobinAssignor(), owned()).forEach((id, list) -> members.get(id).owned.addAll(list));
        } else {
            for (PartitionInfo one : partitions) {
                if (random.nextInt(8) > 0) all.get(random.nextInt(all.size())).owned.add(nameOf(one));
            }
        }
        int stale = 10;
        for (Member member : all) {
            member.generation = random.nextInt(6) == 0 ? --stale : 10;
            for (PartitionInfo one : partitions) {
                if (member.generation < 10 && random.nextInt(8) == 0 && !member.owned.contains(nameOf(one))) member.owned.add(nameOf(one));
            }
        }
        // Kafka's sticky assignors often fail on a stale claim to a topic that the member no longer wants.
        for (Member member : all) member.owned.removeIf(one -> member.generation < 10 && !member.topics.contains(one.topic()));
        members.values().removeIf(member -> member != all.get(0) && random.nextInt(6) == 0);
        for (int i = random.nextInt(3); i > 0; i--) addMember();
    }

    private static TopicPartition nameOf(PartitionInfo partition) {
        return new TopicPartition(partition.topic(), partition.partition());
    }

    private Map<String, List<TopicPartition>> owned() {
        return members.keySet().stream().collect(Collectors.toMap(id -> id, id -> members.get(id).owned));
    }

    @SuppressWarnings("removal")
    private ByteBuffer stickyUserData(Member member) {
        StickyAssignor assignor = new StickyAssignor();
        assignor.onAssignment(new Assignment(member.owned), new ConsumerGroupMetadata("g", member.generation, "", Optional.empty()));
        return assignor.subscriptionUserData(Set.of());
    }

    private Map<String, List<TopicPartition>> assign(ConsumerPartitionAssignor assignor, Map<String, List<TopicPartition>> owned) {
        Map<String, Subscription> subscriptions = new HashMap<>();
        members.forEach((id, member) -> {
            ByteBuffer userData = assignor instanceof StickyAssignor ? stickyUserData(member) : null;
            Subscription subscription = new Subscription(member.topics, userData, owned.get(id), member.generation, Optional.ofNullable(member.rack));
            subscription.setGroupInstanceId(Optional.ofNullable(member.instance));
            subscriptions.put(id, subscription);
        });
        Cluster cluster = new Cluster("c", nodes, partitions, Set.of(), Set.of());
        Map<String, List<TopicPartition>> result = new TreeMap<>();
        assignor.assign(cluster, new GroupSubscription(subscriptions)).groupAssignment().forEach((id, one) -> result.put(id, one.partitions()));
        return result;
    }

    /** Members rejoin as long as one of them must give up a partition. */
    private Map<String, List<TopicPartition>> assignCooperatively() {
        Map<String, List<TopicPartition>> owned = owned();
        for (int round = 0; round < 20; round++) {
            Map<String, List<TopicPartition>> before = owned;
            Map<String, List<TopicPartition>> after = assign(new CooperativeStickyAssignor(), before);
            if (members.keySet().stream().allMatch(id -> after.get(id).containsAll(before.get(id)))) return after;
            owned = after;
        }
        return Map.of();
    }

    private static String joined(List<?> values) {
        return values.stream().map(AssignorRows::text).collect(Collectors.joining(","));
    }

    private static String text(Object value) {
        return value == null ? "-" : value.toString();
    }

    /** Kafka's sticky assignors throw on some groups, and never return on others. */
    private void printResult(PrintStream out, ConsumerPartitionAssignor assignor) throws InterruptedException {
        FutureTask<Map<String, List<TopicPartition>>> task =
            new FutureTask<>(() -> assignor instanceof CooperativeStickyAssignor ? assignCooperatively() : assign(assignor, owned()));
        Thread thread = new Thread(task);
        thread.setDaemon(true);
        thread.start();
        out.print("result\t" + assignor.name());
        try {
            task.get(5, TimeUnit.SECONDS).forEach((id, list) -> out.print("\t" + id + "\t" + joined(list)));
        } catch (ExecutionException | TimeoutException failure) {
            System.err.println(assignor.name() + ": " + failure);
        }
        out.println();
    }

    private void print(PrintStream out) throws InterruptedException {
        out.println("group");
        for (PartitionInfo one : partitions) {
            out.println("partition\t" + one.topic() + "\t" + one.partition() + "\t" + joined(List.of(one.replicas()).stream().map(Node::rack).toList()));
        }
        members.forEach((id, member) -> out.println(String.join("\t", "member", id, text(member.instance), text(member.rack), joined(member.topics),
            text(member.generation), joined(member.owned), HexFormat.of().formatHex(stickyUserData(member).array()))));
        for (ConsumerPartitionAssignor assignor : List.of(new RangeAssignor(), new RoundRobinAssignor(), new StickyAssignor(), new CooperativeStickyAssignor())) {
            printResult(out, assignor);
        }
    }

    static void write(PrintStream out, int groups, long seed) throws InterruptedException {
        Random random = new Random(seed);
        for (int i = 0; i < groups; i++) new AssignorRows(random).print(out);
        out.println("end\t" + groups);
    }
}
