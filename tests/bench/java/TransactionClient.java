import java.util.ArrayList;
import java.util.List;
import java.util.Properties;
import java.util.Scanner;
import java.util.SplittableRandom;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.ByteArraySerializer;

/** Java's producer in the loop of clients/transaction_load.h. */
public final class TransactionClient {
    private record Load(String topic, String ending, int records, long millis) {
        boolean transactional() { return ending.equals("commit"); }
    }

    private static final SplittableRandom RANDOM = new SplittableRandom(1);
    private static byte[][] payload;

    private static double cpuSeconds() { return ProcessHandle.current().info().totalCpuDuration().orElseThrow().toNanos() / 1e9; }

    /** Returns the microseconds that the commit or flush took. */
    private static double sendGroup(KafkaProducer<byte[], byte[]> producer, Load load) {
        if (load.transactional()) producer.beginTransaction();
        for (int n = 0; n < load.records; n++) {
            producer.send(new ProducerRecord<>(load.topic, 0, null, payload[RANDOM.nextInt(payload.length)]), (metadata, error) -> {
                if (error != null) error.printStackTrace();
            });
        }
        long sent = System.nanoTime();
        if (load.transactional()) producer.commitTransaction();
        if (load.ending.equals("flush")) producer.flush();
        return (System.nanoTime() - sent) / 1e3;
    }

    private static String measure(Properties settings, Load load) {
        try (var producer = new KafkaProducer<>(settings, new ByteArraySerializer(), new ByteArraySerializer())) {
            if (load.transactional()) producer.initTransactions();
            sendGroup(producer, load);
            producer.flush();
            List<Double> delays = new ArrayList<>();
            double cpuAtStart = cpuSeconds();
            long start = System.nanoTime();
            do delays.add(sendGroup(producer, load));
            while (System.nanoTime() - start < load.millis * 1_000_000);
            producer.flush();
            double seconds = (System.nanoTime() - start) / 1e9, cpu = cpuSeconds() - cpuAtStart;
            delays.sort(null);
            return String.format("{\"groups\": %s, \"seconds\": %s, \"cpu\": %s}%n{\"call_p50_us\": %s, \"call_p99_us\": %s}",
                                 delays.size(), seconds, cpu, delays.get(delays.size() / 2), delays.get(delays.size() * 99 / 100));
        }
    }

    public static void main(String[] arguments) throws Exception {
        BenchClient.read(arguments);
        payload = BenchClient.payload().toArray(byte[][]::new);
        for (Scanner input = new Scanner(System.in); input.hasNext();) {
            Load load = new Load(input.next(), input.next(), input.nextInt(), input.nextLong());
            Properties settings = new Properties();
            settings.putAll(BenchClient.PRODUCER);
            if (load.transactional()) settings.put("transactional.id", load.topic);
            System.out.println(measure(settings, load));
        }
    }
}
