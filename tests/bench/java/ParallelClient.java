import io.confluent.parallelconsumer.ParallelConsumerOptions;
import io.confluent.parallelconsumer.ParallelStreamProcessor;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.locks.LockSupport;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;
import org.apache.kafka.common.serialization.StringDeserializer;

/** Confluent's Parallel Consumer in the mode `process` of clients/klamm_client.cc. */
public final class ParallelClient {
    public static void main(String[] args) throws InterruptedException {
        Thread.setDefaultUncaughtExceptionHandler((thread, error) -> BenchClient.abandon(error));
        BenchClient.read(args);
        long handlerNanos = BenchClient.number("handler-millis") * 1_000_000L;
        var processor = ParallelStreamProcessor.createEosStreamProcessor(ParallelConsumerOptions.<String, byte[]>builder()
            .consumer(new KafkaConsumer<>(BenchClient.CONSUMER, new StringDeserializer(), new ByteArrayDeserializer()))
            .ordering(ParallelConsumerOptions.ProcessingOrder.KEY)
            .maxConcurrency(BenchClient.number("concurrency"))
            .messageBufferSize(BenchClient.number("buffered-records"))
            .commitMode(ParallelConsumerOptions.CommitMode.PERIODIC_CONSUMER_ASYNCHRONOUS)
            .commitInterval(Duration.ofSeconds(1))
            .build());
        processor.subscribe(List.of(BenchClient.VALUES.get("topic")));
        BenchClient.measure(() -> processor.poll(context -> {
            if (handlerNanos > 0) pause(handlerNanos);
            BenchClient.DONE.incrementAndGet();
        }));
    }

    private static void pause(long nanos) {
        long end = System.nanoTime() + nanos;
        for (long left = nanos; left > 0; left = end - System.nanoTime()) LockSupport.parkNanos(left);
    }
}
