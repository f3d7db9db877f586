import java.io.File;
import java.io.IOException;
import java.lang.management.ManagementFactory;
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
import java.util.concurrent.atomic.AtomicLongArray;
import java.util.concurrent.locks.LockSupport;
import java.util.function.Function;
import java.util.function.Supplier;
import java.util.function.ToIntFunction;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.ConsumerRecords;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.KafkaShareConsumer;
import org.apache.kafka.clients.producer.Callback;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;
import org.apache.kafka.common.serialization.ByteArraySerializer;
import org.apache.kafka.common.serialization.StringDeserializer;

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
            Properties settings = List.of("consume", "strings", "share").contains(words[0]) ? CONSUMER : PRODUCER;
            settings.put(pair[0], pair[1]);
        }
        PRODUCER.put("bootstrap.servers", VALUES.get("bootstrap"));
        CONSUMER.put("bootstrap.servers", VALUES.get("bootstrap"));
    }

    private static synchronized void add(long dueAt, long sentAt) {
        long now = System.nanoTime();
        due[counted] = now - dueAt;
        sent[counted] = now - sentAt;
        counted++;
    }

    private static void print(String otherFigures) {
        StringBuilder text = new StringBuilder("{\"records\": " + counted + otherFigures);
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

    private static void schedule(int first, int end, int rate, Send send) {
        long step = 1_000_000_000L / rate, start = System.nanoTime() + 20_000_000L;
        for (int n = first; n < end; n++) {
            long dueAt = start + (n - first) * step;
            for (long wait = dueAt - System.nanoTime(); wait > 0; wait = dueAt - System.nanoTime()) LockSupport.parkNanos(wait);
            send.at(n, dueAt);
        }
    }

    /** Returns the CPU time of one step of a schedule that sends nothing. */
    private static double pacingMicros(int steps, int rate) {
        var threads = ManagementFactory.getThreadMXBean();
        AtomicLong start = new AtomicLong();
        schedule(0, steps + 1, rate, (n, dueAt) -> {
            if (n == 0) start.set(threads.getCurrentThreadCpuTime());
        });
        return (threads.getCurrentThreadCpuTime() - start.get()) / 1e3 / steps;
    }

    /** At an everyday rate, the JIT compiler still takes most of the CPU after the warm-up. A service pays that only once. */
    private static long cpuNanosWithoutCompiler() throws IOException {
        long nanos = 0;
        for (File thread : new File("/proc/self/task").listFiles()) {
            try {
                if (!Files.readString(thread.toPath().resolve("comm")).contains("CompilerThre"))
                    nanos += Long.parseLong(Files.readString(thread.toPath().resolve("schedstat")).split(" ")[0]);
            } catch (IOException error) {
                if (thread.exists()) throw error;  // idle compiler threads end
            }
        }
        return nanos;
    }

    private static byte[] key(long n) { return ByteBuffer.allocate(8).putLong(Long.reverseBytes(n)).array(); }

    static List<byte[]> payload() throws Exception {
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

    private record Snapshot(long records, long at, long cpu) {}

    private static Snapshot await(long records, long millis) throws InterruptedException {
        long deadline = System.nanoTime() + millis * 1_000_000;
        while (DONE.get() < records && System.nanoTime() < deadline) Thread.sleep(5);
        return new Snapshot(DONE.get(), System.nanoTime(), ProcessHandle.current().info().totalCpuDuration().orElseThrow().toNanos());
    }

    /** The loop of clients/throughput.h. The warm-up may take half of the records, for the JIT compiler. */
    static void measure(Runnable work) throws InterruptedException {
        Snapshot start = await(0, 0);
        for (int n = 0; n < number("threads"); n++) new Thread(work).start();
        if (await(1, 20_000).records == 0) throw new IllegalStateException("no record was acknowledged or read");
        Snapshot begin = await(number("count") / 2, number("warmup-millis")), end = await(number("count"), number("millis"));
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
                    byte[] key = hasKeys ? key(n) : null;
                    producer.send(new ProducerRecord<>(topic, key, lines.get(random.nextInt(lines.size()))), onResult);
                }
            }
        });
    }

    private static <T> void readAll(Supplier<Function<Duration, ConsumerRecords<T, T>>> open, ToIntFunction<T> sizeOf) throws Exception {
        int size = number("size");
        measure(() -> {
            for (var poll = open.get();;) {
                ConsumerRecords<T, T> records = poll.apply(Duration.ofMillis(100));
                for (ConsumerRecord<T, T> record : records) {
                    if (sizeOf.applyAsInt(record.value()) != size) throw new IllegalStateException("a value does not have the size given by --size");
                }
                DONE.addAndGet(records.count());
            }
        });
    }

    private static KafkaConsumer<String, String> member() {
        CONSUMER.put("group.id", VALUES.get("group"));
        CONSUMER.put("auto.offset.reset", "earliest");
        KafkaConsumer<String, String> consumer = new KafkaConsumer<>(CONSUMER, new StringDeserializer(), new StringDeserializer());
        consumer.subscribe(List.of(VALUES.get("topic")));
        return consumer;
    }

    private static KafkaShareConsumer<String, String> shareMember() {
        CONSUMER.put("group.id", VALUES.get("group"));
        var consumer = new KafkaShareConsumer<>(CONSUMER, new StringDeserializer(), new StringDeserializer());
        consumer.subscribe(List.of(VALUES.get("topic")));
        return consumer;
    }

    private static void latency() throws Exception {
        due = new long[number("count")];
        sent = new long[number("count")];
        List<byte[]> lines = payload();
        int warmup = number("warmup");
        try (KafkaProducer<byte[], byte[]> producer = producer()) {
            schedule(0, warmup + number("count"), number("rate"), (n, dueAt) -> {
                long now = System.nanoTime();
                producer.send(new ProducerRecord<>(VALUES.get("topic"), lines.get(n % lines.size())), (metadata, error) -> {
                    if (error != null) abandon(error);
                    if (n >= warmup) add(dueAt, now);
                });
            });
        }
        print("");
    }

    private static void awaitRead(int records) throws InterruptedException {
        for (long deadline = System.nanoTime() + 60_000_000_000L; DONE.get() < records; Thread.sleep(5)) {
            if (System.nanoTime() > deadline) throw new IllegalStateException("some records were not read within 60 s");
        }
    }

    /** The loop of clients/end_to_end.h. */
    private static void endToEnd() throws Exception {
        int warmup = number("warmup"), count = number("count"), total = warmup + count;
        due = new long[count];
        sent = new long[count];
        List<byte[]> lines = payload();
        AtomicLongArray dueByKey = new AtomicLongArray(total), sentByKey = new AtomicLongArray(total);
        long cpu;
        try (KafkaConsumer<byte[], byte[]> consumer = consumer(); KafkaProducer<byte[], byte[]> producer = producer()) {
            Thread reader = new Thread(() -> {
                while (!over) {  // the CPU time of a thread disappears when it ends
                    for (ConsumerRecord<byte[], byte[]> record : consumer.poll(Duration.ofMillis(100))) {
                        int n = (int) Long.reverseBytes(ByteBuffer.wrap(record.key()).getLong());
                        if (n >= warmup) add(dueByKey.get(n), sentByKey.get(n));
                        DONE.incrementAndGet();
                    }
                }
            });
            reader.start();
            String topic = VALUES.get("topic");
            Callback onResult = (metadata, error) -> {
                if (error != null) abandon(error);
            };
            Send send = (n, dueAt) -> {
                dueByKey.set(n, dueAt);
                sentByKey.set(n, System.nanoTime());
                producer.send(new ProducerRecord<>(topic, key(n), lines.get(n % lines.size())), onResult);
            };
            cpuNanosWithoutCompiler();  // loads its classes
            schedule(0, warmup, number("warmup-rate"), send);
            awaitRead(warmup);
            producer.flush();
            if ("1".equals(VALUES.get("pause"))) {
                System.out.println("warm");
                System.in.read();
            }
            long start = cpuNanosWithoutCompiler();
            schedule(warmup, total, number("rate"), send);
            awaitRead(total);
            producer.flush();
            cpu = cpuNanosWithoutCompiler() - start;
            over = true;
            reader.join();
        }
        print(String.format(Locale.ROOT, ", \"cpu_us\": %.2f, \"pacing_us\": %.2f", cpu / 1e3 / count, pacingMicros(count / 10 + 1, number("rate"))));
    }

    public static void main(String[] words) throws Exception {
        Thread.setDefaultUncaughtExceptionHandler((thread, error) -> abandon(error));
        read(words);
        switch (words[0]) {
            case "produce" -> produce();
            case "consume" -> readAll(() -> consumer()::poll, (byte[] value) -> value.length);
            case "strings" -> readAll(() -> member()::poll, String::length);
            case "share" -> readAll(() -> shareMember()::poll, String::length);
            case "latency" -> latency();
            case "end-to-end" -> endToEnd();
            default -> throw new IllegalArgumentException("unknown mode " + words[0]);
        }
    }
}
