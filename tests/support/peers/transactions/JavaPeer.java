import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Scanner;
import java.util.concurrent.Future;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/** Runs the transaction commands of ../README.md with Kafka's Java clients. */
public final class JavaPeer {
    private static String bootstrap;
    private static KafkaProducer<String, String> producer;

    private static KafkaConsumer<String, String> consumer(String key, String value) {
        return new KafkaConsumer<>(
            Map.of("bootstrap.servers", bootstrap, "auto.offset.reset", "earliest", "fetch.max.wait.ms", "50", key, value),
            new StringDeserializer(), new StringDeserializer());
    }

    private static void init(String id) {
        if (producer != null) producer.close(Duration.ZERO);
        producer = new KafkaProducer<>(Map.of("bootstrap.servers", bootstrap, "transactional.id", id, "transaction.timeout.ms", "600000"),
                                       new StringSerializer(), new StringSerializer());
        producer.initTransactions();
    }

    private static void send(String topic, List<String> values) throws Exception {
        List<Future<?>> results = new ArrayList<>();
        for (String value : values) results.add(producer.send(new ProducerRecord<>(topic, value)));
        for (Future<?> result : results) result.get();
    }

    private static void offset(String group, String topic, long offset) {
        try (var consumer = consumer("group.id", group)) {
            producer.sendOffsetsToTransaction(Map.of(new TopicPartition(topic, 0), new OffsetAndMetadata(offset)), consumer.groupMetadata());
        }
    }

    private static String read(String topic, String last) {
        List<String> values = new ArrayList<>();
        try (var consumer = consumer("isolation.level", "read_committed")) {
            consumer.assign(List.of(new TopicPartition(topic, 0)));
            while (!values.contains(last)) consumer.poll(Duration.ofSeconds(1)).forEach(record -> values.add(record.value()));
        }
        return String.join(" ", values);
    }

    private static String run(String[] words) throws Exception {
        switch (words[0]) {
            case "init" -> init(words[1]);
            case "begin" -> producer.beginTransaction();
            case "send" -> send(words[1], List.of(words).subList(2, words.length));
            case "offset" -> offset(words[1], words[2], Long.parseLong(words[3]));
            case "commit" -> producer.commitTransaction();
            case "abort" -> producer.abortTransaction();
            case "read" -> { return read(words[1], words[2]); }
            default -> throw new IllegalArgumentException("unknown command " + words[0]);
        }
        return "";
    }

    interface Interpreter {
        String run(String[] words) throws Exception;
    }

    /** Answers each line of stdin. */
    static void serve(Interpreter interpreter) {
        for (Scanner lines = new Scanner(System.in); lines.hasNextLine();) {
            try {
                System.out.println("ok " + interpreter.run(lines.nextLine().split(" ")));
            } catch (Exception error) {
                System.out.println("error " + error);
            }
        }
    }

    public static void main(String[] arguments) {
        bootstrap = arguments[0];
        serve(JavaPeer::run);
    }
}
