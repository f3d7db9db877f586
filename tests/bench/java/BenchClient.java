import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.HashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Properties;
import java.util.SplittableRandom;
import java.util.concurrent.atomic.AtomicLong;
import java.util.concurrent.locks.LockSupport;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.ConsumerRecords;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.Callback;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;
import org.apache.kafka.common.serialization.ByteArraySerializer;

/** Java's clients in the modes of clients/klamm_client.cc. Kafka's own tools have no keys and only millisecond resolution. */
public final class BenchClient {
    static final Map<String, String> VALUES = new HashMap<>();
    static final Properties PRODUCER = new Properties(), CONSUMER = new Properties();

    private static final int BLOCK = 1024;
    static final AtomicLong SENT = new AtomicLong(), DONE = new AtomicLong();
    private static volatile boolean over;

    private static long[] due, sent;
    private static int counted;

    static int number(String name) { return Integer.parseInt(VALUES.get(name)); }

    static void read(String[] words) {
        for (int at = 1; at + 1 < words.length; at += 2) {
            String name = words[at].substring(2), value = words[at + 1];
            if (!name.equals("set")) {
                VALUES.put(name, value);
                continue;
            }
            String[] pair = value.split("=", 2);
            (List.of("consume", "process").contains(words[0]) ? CONSUMER : PRODUCER).put(pair[0], pair[1]);
        }
        PRODUCER.put("bootstrap.servers", VALUES.get("bootstrap"));
        CONSUMER.put("bootstrap.servers", VALUES.get("bootstrap"));
    }

    private static synchronized void add(long dueAt, long sentAt) {
        long now = System.nanoTime();
        due[counted] = now - dueAt;
        sent[counted++] = now - sentAt;
    }

    private static void print() {
        StringBuilder text = new StringBuilder("{\"records\": " + counted);
        for (String prefix : List.of("", "call_")) {
            long[] delays = Arrays.copyOf(prefix.isEmpty() ? due : sent, counted);
            Arrays.sort(delays);
            String[] names = {"p50_us", "p99_us", "p999_us", "max_us"};
            double[] shares = {0.5, 0.99, 0.999, 1};
            for (int n = 0; n < names.length; n++)
                text.append(String.format(Locale.ROOT, ", \"%s%s\": %.1f", prefix, names[n], delays[Math.min((int) (shares[n] * counted), counted - 1)] / 1000.0));
        }
        System.out.println(text.append("}"));
    }

    private interface Send { void at(int n, long due); }

    private static void schedule(Send send) {
        int count = number("count") + number("warmup");
        long step = 1_000_000_000L / number("rate"), start = System.nanoTime() + 20_000_000L;
        for (int n = 0; n < count; n++) {
            long dueAt = start + n * step, wait;
            while ((wait = dueAt - System.nanoTime()) > 0) LockSupport.parkNanos(wait);
            send.at(n, dueAt);
        }
    }

    private static List<byte[]> payload() throws Exception {
        List<byte[]> lines = new ArrayList<>();
        for (String line : Files.readAllLines(Path.of(VALUES.get("payload")))) lines.add(line.getBytes());
        return lines;
    }

    private static KafkaProducer<byte[], byte[]> producer() {
        return new KafkaProducer<>(PRODUCER, new ByteArraySerializer(), new ByteArraySerializer());
    }

    private static KafkaConsumer<byte[], byte[]> consumer() {
        KafkaConsumer<byte[], byte[]> consumer = new KafkaConsumer<>(CONSUMER, new ByteArrayDeserializer(), new ByteArrayDeserializer());
        List<TopicPartition> partitions = new ArrayList<>();
        for (int n = 0; n < number("partitions"); n++) partitions.add(new TopicPartition(VALUES.get("topic"), n));
        consumer.assign(partitions);
        consumer.seekToBeginning(partitions);
        return consumer;
    }

    static void abandon(Throwable error) {
        error.printStackTrace();
        Runtime.getRuntime().halt(1);
    }

    private record Reading(long records, long at, long cpu) {}

    private static Reading await(long records, long millis) throws InterruptedException {
        long deadline = System.nanoTime() + millis * 1_000_000;
        while (DONE.get() < records && System.nanoTime() < deadline) Thread.sleep(5);
        return new Reading(DONE.get(), System.nanoTime(), ProcessHandle.current().info().totalCpuDuration().orElseThrow().toNanos());
    }

    /** The loop of clients/throughput.h. The warm-up may take half of the records, for the JIT compiler. */
    static void measure(Runnable work) throws InterruptedException {
        Reading start = await(0, 0);
        for (int n = 0; n < number("threads"); n++) new Thread(work).start();
        if (await(1, 20_000).records == 0) throw new IllegalStateException("no record was acknowledged or read");
        Reading begin = await(number("count") / 2, number("warmup-millis")), end = await(number("count"), number("millis"));
        over = true;
        if (end.records == begin.records) begin = start;
        double records = end.records - begin.records;
        System.out.printf(Locale.ROOT, "{\"rate\": %.0f, \"cpu_ns\": %.1f, \"done\": %d, \"sent\": %d}%n",
                          records / (end.at - begin.at) * 1e9, (end.cpu - begin.cpu) / records, end.records, SENT.get());
        Runtime.getRuntime().halt(0);
    }

    private static void produce() throws Exception {
        List<byte[]> lines = payload();
        KafkaProducer<byte[], byte[]> producer = producer();
        String topic = VALUES.get("topic");
        boolean hasKeys = number("keys") != 0;
        long limit = number("count");
        Callback onResult = (metadata, error) -> {
            if (error != null) abandon(error);
            DONE.incrementAndGet();
        };
        measure(() -> {
            SplittableRandom random = new SplittableRandom(1);
            for (long first = SENT.getAndAdd(BLOCK); first < limit && !over; first = SENT.getAndAdd(BLOCK)) {
                for (long n = first; n < first + BLOCK; n++) {
                    byte[] key = hasKeys ? ByteBuffer.allocate(8).putLong(Long.reverseBytes(n)).array() : null;
                    producer.send(new ProducerRecord<>(topic, key, lines.get(random.nextInt(lines.size()))), onResult);
                }
            }
        });
    }

    private static void consume() throws Exception {
        int size = number("size");
        measure(() -> {
            for (KafkaConsumer<byte[], byte[]> consumer = consumer();;) {
                ConsumerRecords<byte[], byte[]> records = consumer.poll(Duration.ofMillis(100));
                for (ConsumerRecord<byte[], byte[]> record : records) {
                    if (record.value().length != size) throw new IllegalStateException("a value does not have the size given by --size");
                }
                DONE.addAndGet(records.count());
            }
        });
    }

    private static void readAll(AtomicLong ready) {
        try (KafkaConsumer<byte[], byte[]> consumer = consumer()) {
            int total = number("count") + number("warmup"), warmup = number("warmup");
            for (int seen = 0; seen < total; ready.set(1)) {
                for (ConsumerRecord<byte[], byte[]> record : consumer.poll(Duration.ofMillis(100))) {
                    ByteBuffer moments = ByteBuffer.wrap(record.key());
                    if (++seen > warmup) add(moments.getLong(), moments.getLong());
                }
            }
        }
    }

    private static void latency(boolean endToEnd) throws Exception {
        due = new long[number("count")];
        sent = new long[number("count")];
        List<byte[]> lines = payload();
        AtomicLong ready = new AtomicLong(), failed = new AtomicLong();
        Thread reader = new Thread(() -> readAll(ready));
        if (endToEnd) reader.start();
        while (endToEnd && ready.get() == 0) Thread.sleep(1);
        int warmup = number("warmup");
        try (KafkaProducer<byte[], byte[]> producer = producer()) {
            schedule((n, dueAt) -> {
                long now = System.nanoTime();
                byte[] key = endToEnd ? ByteBuffer.allocate(16).putLong(dueAt).putLong(now).array() : null;
                producer.send(new ProducerRecord<>(VALUES.get("topic"), key, lines.get(n % lines.size())), (metadata, error) -> {
                    if (error != null) failed.incrementAndGet();
                    else if (!endToEnd && n >= warmup) add(dueAt, now);
                });
            });
        }
        if (endToEnd) reader.join();
        if (failed.get() > 0) throw new IllegalStateException(failed.get() + " records could not be sent");
        print();
    }

    public static void main(String[] words) throws Exception {
        Thread.setDefaultUncaughtExceptionHandler((thread, error) -> abandon(error));
        read(words);
        switch (words[0]) {
            case "produce" -> produce();
            case "consume" -> consume();
            case "latency" -> latency(false);
            case "end-to-end" -> latency(true);
            default -> throw new IllegalArgumentException("unknown mode " + words[0]);
        }
    }
}
