import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.time.Duration;
import java.util.Collection;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import org.apache.kafka.clients.consumer.ConsumerRebalanceListener;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.errors.WakeupException;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;

/** One member of ./dev bench groups, on a thread of its own. groups.py describes the commands and events. */
public final class GroupClient extends Thread implements ConsumerRebalanceListener {
    private final KafkaConsumer<byte[], byte[]> consumer;
    private final String topic;

    private GroupClient(String name, Properties settings, String topic) {
        super(name);
        this.consumer = new KafkaConsumer<>(settings, new ByteArrayDeserializer(), new ByteArrayDeserializer());
        this.topic = topic;
    }

    private void report(String event, Collection<TopicPartition> partitions) {
        StringBuilder line = new StringBuilder().append(System.currentTimeMillis()).append(' ').append(getName()).append(' ').append(event);
        for (TopicPartition partition : partitions) line.append(' ').append(partition.partition());
        System.out.println(line);
    }

    @Override
    public void onPartitionsRevoked(Collection<TopicPartition> partitions) { report("revoked", partitions); }

    @Override
    public void onPartitionsAssigned(Collection<TopicPartition> partitions) { report("assigned", partitions); }

    @Override
    public void run() {
        report("joining", List.of());
        try (consumer) {
            consumer.subscribe(List.of(topic), this);
            while (true) report("read", consumer.poll(Duration.ofDays(1)).partitions());
        } catch (WakeupException stopped) {
            report("closed", List.of());
        }
    }

    public static void main(String[] args) throws Exception {
        Thread.setDefaultUncaughtExceptionHandler((thread, error) -> BenchClient.abandon(error));
        BenchClient.read(args);
        Map<String, GroupClient> members = new HashMap<>();
        BufferedReader input = new BufferedReader(new InputStreamReader(System.in));
        for (String line; (line = input.readLine()) != null;) {
            String[] words = line.split(" ");
            if (words[0].equals("stop")) {
                members.remove(words[1]).consumer.wakeup();
            } else {
                BenchClient.CONSUMER.put("group.id", words[2]);
                members.put(words[1], new GroupClient(words[1], BenchClient.CONSUMER, BenchClient.VALUES.get("topic")));
                members.get(words[1]).start();
            }
        }
        System.exit(0);
    }
}
