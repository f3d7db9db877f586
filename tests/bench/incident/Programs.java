// The application of the incidents on Java's client. programs.py describes its arguments and events.
// It has one more role: "auditor" prints all committed records of the topic and of its copy, and ends.
import java.time.Duration;
import java.util.*;
import java.util.function.BiConsumer;
import java.util.stream.Stream;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.errors.TimeoutException;
import org.apache.kafka.common.serialization.*;

public class Programs {
  static final Duration POLL = Duration.ofMillis(100);
  static final int KEYS = 60, COPY_PARTITIONS = 6;
  static final Map<String, String> options = new HashMap<>();
  static final long start = System.nanoTime();
  static volatile boolean stopping;
  static String topic;
  static long count;

  static void report(String kind, Object text) {
    System.out.println(kind + " " + System.nanoTime() + " " + text.toString().replace('\n', ' '));
  }

  static void reportRecord(String kind, ConsumerRecord<String, String> record) {
    report(kind, record.value().trim() + " " + record.partition() + " " + record.offset());
  }

  static String describe(Throwable error) {
    return error + (error.getCause() == null ? "" : "; cause: " + error.getCause());
  }

  static Map<String, Object> settings(String prefix) {
    Map<String, Object> settings = new HashMap<>();
    options.forEach((key, value) -> {
      if (key.startsWith(prefix)) settings.put(key.substring(prefix.length()), value);
    });
    return settings;
  }

  static Producer<String, String> newProducer() {
    return new KafkaProducer<>(settings("producer."), new StringSerializer(), new StringSerializer());
  }

  static Consumer<String, String> newConsumer() {
    return new KafkaConsumer<>(settings("consumer."), new StringDeserializer(), new StringDeserializer());
  }

  static void producer() throws InterruptedException {
    int rate = Integer.parseInt(options.get("rate")), burst = Integer.parseInt(options.get("burst"));
    try (var producer = newProducer()) {
      while (!stopping) {
        long due = start + count * 1_000_000_000 / rate;
        while (System.nanoTime() < due) Thread.sleep((due - System.nanoTime()) / 1_000_000 + 1);
        for (int i = 0; i < burst; i++) sendNext(producer, due);
        report("sent", count);
      }
    }
  }

  static void sendNext(Producer<String, String> producer, long due) {
    String key = "key-" + count % KEYS, text = due + " " + count++;
    Callback onDelivery = (sent, error) -> {
      if (error == null) report("acknowledged", text + " " + sent.partition() + " " + sent.offset());
      else report("failed", text + " " + describe(error));
    };
    try {
      producer.send(new ProducerRecord<>(topic, key, String.format("%-100s", text)), onDelivery);
    } catch (KafkaException error) {
      onDelivery.onCompletion(null, error);
    }
  }

  static void read(BiConsumer<Consumer<String, String>, ConsumerRecords<String, String>> handle)
      throws InterruptedException {
    try (var consumer = newConsumer()) {
      consumer.subscribe(List.of(topic));
      while (!stopping) {
        ConsumerRecords<String, String> records;
        try {
          records = consumer.poll(POLL);
        } catch (KafkaException error) {
          report("error", describe(error));
          Thread.sleep(POLL.toMillis());
          continue;
        }
        if (records.isEmpty()) continue;
        handle.accept(consumer, records);
        Thread.sleep(Integer.parseInt(options.get("pause.ms")));
      }
    }
  }

  static void member() throws InterruptedException {
    read((consumer, records) -> records.forEach(record -> reportRecord("read", record)));
  }

  static void copier() throws InterruptedException {
    try (var producer = newProducer()) {
      repeat(producer::initTransactions);
      read((consumer, records) -> copy(consumer, producer, records));
    }
  }

  static void copy(
      Consumer<String, String> consumer, Producer<String, String> producer, ConsumerRecords<String, String> records) {
    try {
      producer.beginTransaction();
      for (var record : records) {
        int partition = record.partition() % COPY_PARTITIONS;
        producer.send(new ProducerRecord<>(topic + "-copy", partition, record.key(), record.value()));
      }
      repeat(() -> producer.sendOffsetsToTransaction(records.nextOffsets(), consumer.groupMetadata()));
      repeat(producer::commitTransaction);
    } catch (KafkaException error) {
      report("error", describe(error));
      for (var partition : records.partitions()) consumer.seek(partition, records.records(partition).get(0).offset());
      repeat(producer::abortTransaction);
      return;
    }
    records.forEach(record -> reportRecord("copied", record));
  }

  /** Repeats a call of a transaction until it no longer times out. */
  static void repeat(Runnable call) {
    while (true) {
      try {
        call.run();
        return;
      } catch (TimeoutException error) {
        report("error", describe(error));
      }
    }
  }

  static void auditor() {
    try (var consumer = newConsumer()) {
      var partitions = Stream.of(topic, topic + "-copy")
          .flatMap(name -> consumer.partitionsFor(name).stream())
          .map(info -> new TopicPartition(info.topic(), info.partition()))
          .toList();
      consumer.assign(partitions);
      var ends = consumer.endOffsets(partitions);
      while (partitions.stream().anyMatch(partition -> consumer.position(partition) < ends.get(partition))) {
        for (var record : consumer.poll(POLL)) reportRecord(record.topic().equals(topic) ? "stored" : "copy", record);
      }
    }
  }

  /** On SIGTERM, lets the calling thread finish. */
  static void stopOnSignal() {
    Thread main = Thread.currentThread();
    Runtime.getRuntime().addShutdownHook(new Thread(() -> {
      stopping = true;
      try {
        main.join();
      } catch (InterruptedException error) {
        throw new IllegalStateException(error);
      }
    }));
  }

  public static void main(String[] args) throws InterruptedException {
    topic = args[1];
    Stream.of(args).skip(2).map(word -> word.split("=", 2)).forEach(pair -> options.put(pair[0], pair[1]));
    if (args[0].equals("auditor")) {
      auditor();
      return;
    }
    stopOnSignal();
    while (!stopping) {
      try {
        switch (args[0]) {
          case "producer" -> producer();
          case "member" -> member();
          case "copier" -> copier();
          default -> throw new IllegalArgumentException("unknown role " + args[0]);
        }
      } catch (RuntimeException error) {
        report("restart", describe(error));
        Thread.sleep(1000);
      }
    }
  }
}
