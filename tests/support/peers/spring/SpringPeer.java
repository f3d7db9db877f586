import static org.springframework.kafka.retrytopic.RetryTopicHeaders.DEFAULT_HEADER_ATTEMPTS;

import java.util.Map;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;
import org.springframework.context.annotation.AnnotationConfigApplicationContext;
import org.springframework.context.annotation.Bean;
import org.springframework.context.annotation.Configuration;
import org.springframework.kafka.annotation.BackOff;
import org.springframework.kafka.annotation.DltHandler;
import org.springframework.kafka.annotation.EnableKafka;
import org.springframework.kafka.annotation.KafkaListener;
import org.springframework.kafka.annotation.RetryableTopic;
import org.springframework.kafka.config.ConcurrentKafkaListenerContainerFactory;
import org.springframework.kafka.config.KafkaListenerEndpointRegistry;
import org.springframework.kafka.core.DefaultKafkaConsumerFactory;
import org.springframework.kafka.core.DefaultKafkaProducerFactory;
import org.springframework.kafka.core.KafkaTemplate;
import org.springframework.kafka.listener.DeadLetterPublishingRecoverer;
import org.springframework.kafka.listener.DefaultErrorHandler;
import org.springframework.kafka.support.KafkaHeaders;
import org.springframework.messaging.handler.annotation.Header;
import org.springframework.scheduling.concurrent.ThreadPoolTaskScheduler;
import org.springframework.util.backoff.FixedBackOff;

/** A Spring application that follows the plans of ../README.md. Spring itself decodes every header that it reports. */
@EnableKafka
@Configuration(proxyBeanMethods = false)
public class SpringPeer {
    private static String bootstrap;

    @Bean
    KafkaTemplate<String, String> kafkaTemplate() {
        Map<String, Object> settings = Map.of("bootstrap.servers", bootstrap);
        return new KafkaTemplate<>(new DefaultKafkaProducerFactory<>(settings, new StringSerializer(), new StringSerializer()));
    }

    @Bean
    ConcurrentKafkaListenerContainerFactory<String, String> kafkaListenerContainerFactory(KafkaTemplate<String, String> template) {
        Map<String, Object> settings = Map.of("bootstrap.servers", bootstrap, "auto.offset.reset", "earliest");
        var factory = new ConcurrentKafkaListenerContainerFactory<String, String>();
        factory.setConsumerFactory(new DefaultKafkaConsumerFactory<>(settings, new StringDeserializer(), new StringDeserializer()));
        factory.getContainerProperties().setPollTimeout(100);  // a paused partition resumes only between polls
        factory.setCommonErrorHandler(new DefaultErrorHandler(new DeadLetterPublishingRecoverer(template), new FixedBackOff(0, 0)));
        return factory;
    }

    @Bean
    ThreadPoolTaskScheduler taskScheduler() { return new ThreadPoolTaskScheduler(); }

    public static class Listeners {
        @RetryableTopic(attempts = "3", backOff = @BackOff(delay = 1000, multiplier = 2), retryTopicSuffix = ".billing.retry", autoCreateTopics = "false")
        @KafkaListener(topics = "orders", groupId = "spring")
        public void withRetryTopics(ConsumerRecord<String, String> record,
                                    @Header(name = DEFAULT_HEADER_ATTEMPTS, defaultValue = "1") int attempt,
                                    @Header(name = KafkaHeaders.ORIGINAL_TOPIC, required = false) String topic,
                                    @Header(name = KafkaHeaders.ORIGINAL_PARTITION, required = false) Integer partition,
                                    @Header(name = KafkaHeaders.ORIGINAL_OFFSET, required = false) Long offset,
                                    @Header(name = KafkaHeaders.ORIGINAL_TIMESTAMP, required = false) Long timestamp) {
            if (topic == null) report("start", record.topic(), record.key(), record.partition(), record.offset(), record.timestamp(), attempt);
            else report("start", topic, record.key(), partition, offset, timestamp, attempt);
            if (record.value().charAt(attempt - 1) == 's') throw new IllegalStateException("planned failure");
        }

        @DltHandler
        public void deadLetter(ConsumerRecord<String, String> record,
                               @Header(name = KafkaHeaders.DLT_ORIGINAL_TOPIC, required = false) String topic,
                               @Header(name = KafkaHeaders.DLT_ORIGINAL_PARTITION, defaultValue = "-1") int partition,
                               @Header(name = KafkaHeaders.DLT_ORIGINAL_OFFSET, defaultValue = "-1") long offset,
                               @Header(name = KafkaHeaders.DLT_ORIGINAL_TIMESTAMP, defaultValue = "-1") long timestamp) {
            report("dead", topic, record.key(), partition, offset, timestamp, 0);
        }

        /** The factory's error handler sends every record to plain-dlt. */
        @KafkaListener(topics = "plain", groupId = "spring-plain")
        public void withoutRetries(String value) { throw new IllegalStateException("planned failure"); }
    }

    private static void report(String event, String topic, String key, int partition, long offset, long timestamp, int attempt) {
        System.out.println("%s %s %s %s %s %s %s 0 %s".formatted(event, topic, key, partition, offset, timestamp, attempt, System.currentTimeMillis()));
    }

    public static void main(String[] args) throws InterruptedException {
        bootstrap = args[0];
        var context = new AnnotationConfigApplicationContext(SpringPeer.class, Listeners.class);
        for (var container : context.getBean(KafkaListenerEndpointRegistry.class).getListenerContainers())
            while (container.getAssignedPartitions().isEmpty()) Thread.sleep(20);
        report("ready", "-", "-", 0, 0, 0, 0);
    }
}
