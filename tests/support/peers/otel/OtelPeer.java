// Relays one record with the Java client and OpenTelemetry's instrumentation. See "Tracing" in ../README.md.
import io.opentelemetry.api.trace.propagation.W3CTraceContextPropagator;
import io.opentelemetry.context.Context;
import io.opentelemetry.context.propagation.ContextPropagators;
import io.opentelemetry.instrumentation.kafkaclients.v2_6.KafkaTelemetry;
import io.opentelemetry.sdk.OpenTelemetrySdk;
import io.opentelemetry.sdk.trace.*;
import java.time.Duration;
import java.util.*;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.*;

public class OtelPeer implements SpanProcessor {
    public boolean isStartRequired() { return false; }
    public boolean isEndRequired() { return true; }
    public void onStart(Context parent, ReadWriteSpan span) {}

    public void onEnd(ReadableSpan span) {
        var ids = span.getSpanContext();
        System.out.println(String.join(" ", ids.getTraceId(), ids.getSpanId(), span.getParentSpanContext().getSpanId(), span.getName()));
    }

    public static void main(String[] arguments) throws Exception {
        var telemetry = KafkaTelemetry.create(OpenTelemetrySdk.builder()
            .setTracerProvider(SdkTracerProvider.builder().addSpanProcessor(new OtelPeer()).build())
            .setPropagators(ContextPropagators.create(W3CTraceContextPropagator.getInstance()))
            .build());
        Map<String, Object> config = Map.of("bootstrap.servers", arguments[0], "auto.offset.reset", "earliest");
        try (var consumer = telemetry.wrap(new KafkaConsumer<>(config, new StringDeserializer(), new StringDeserializer()));
             var producer = telemetry.wrap(new KafkaProducer<>(config, new StringSerializer(), new StringSerializer()))) {
            consumer.assign(List.of(new TopicPartition(arguments[1], 0)));
            for (boolean isDone = false; !isDone; ) {
                for (var record : consumer.poll(Duration.ofSeconds(1))) {
                    producer.send(new ProducerRecord<>(arguments[2], record.value())).get();
                    isDone = true;
                }
            }
        }
    }
}
