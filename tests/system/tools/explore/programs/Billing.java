// Copies the topic orders to invoices, at least once:  Billing correct|commit-in-finally
//
// The bug: a last commit in `finally` also runs after a failed send, and covers the whole poll.

import java.time.Duration;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

public class Billing {
  static boolean isAtEnd(KafkaConsumer<?, ?> consumer) {
    var ends = consumer.endOffsets(consumer.assignment());
    return !ends.isEmpty() && ends.keySet().stream().allMatch(one -> consumer.position(one) >= ends.get(one));
  }

  public static void main(String[] args) throws Exception {
    String servers = System.getenv("KAFKA_BOOTSTRAP_SERVERS");
    Map<String, Object> writing = Map.of("bootstrap.servers", servers);
    Map<String, Object> reading = Map.of("bootstrap.servers", servers, "group.id", "billing",
        "auto.offset.reset", "earliest", "enable.auto.commit", false, "max.poll.records", 3, "fetch.max.wait.ms", 50);
    try (var consumer = new KafkaConsumer<>(reading, new StringDeserializer(), new StringDeserializer());
         var producer = new KafkaProducer<>(writing, new StringSerializer(), new StringSerializer())) {
      consumer.subscribe(List.of("orders"));
      try {
        while (!isAtEnd(consumer)) {
          var orders = consumer.poll(Duration.ofMillis(200));
          for (var order : orders) producer.send(new ProducerRecord<>("invoices", order.key(), order.value())).get();
          if (!orders.isEmpty()) consumer.commitSync();
        }
      } finally {
        if (args[0].equals("commit-in-finally")) consumer.commitSync();
      }
    }
  }
}
