import java.util.List;
import java.util.Map;
import org.apache.kafka.common.config.ConfigDef;
import org.apache.kafka.connect.data.Schema;
import org.apache.kafka.connect.source.SourceConnector;
import org.apache.kafka.connect.source.SourceRecord;
import org.apache.kafka.connect.source.SourceTask;

/** A connector that writes the numbers from 1 to its setting "last" to the topic with its name. It resumes at its stored offset. */
public final class NumberSource extends SourceConnector {
    public static final class Task extends SourceTask {
        private static final Map<String, String> PARTITION = Map.of("source", "numbers");
        private String topic;
        private long number, last;

        @Override public void start(Map<String, String> settings) {
            var offset = context.offsetStorageReader().offset(PARTITION);
            number = offset == null ? 0 : (Long) offset.get("number");
            last = Long.parseLong(settings.get("last"));
            topic = settings.get("name");
        }

        @Override public List<SourceRecord> poll() throws InterruptedException {
            Thread.sleep(10);
            if (number >= last) return null;
            number++;
            return List.of(new SourceRecord(PARTITION, Map.of("number", number), topic, Schema.INT64_SCHEMA, number));
        }

        @Override public void stop() {}
        @Override public String version() { return "1"; }
    }

    private Map<String, String> settings;

    @Override public void start(Map<String, String> given) { settings = given; }
    @Override public Class<Task> taskClass() { return Task.class; }
    @Override public List<Map<String, String>> taskConfigs(int maxTasks) { return List.of(settings); }
    @Override public void stop() {}
    @Override public ConfigDef config() { return new ConfigDef(); }
    @Override public String version() { return "1"; }
}
