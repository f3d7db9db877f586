import java.io.IOException;
import java.io.PrintStream;
import java.util.List;
import java.util.TreeMap;
import org.apache.kafka.common.config.AbstractConfig;
import org.apache.kafka.common.config.ConfigDef;
import org.apache.kafka.common.utils.Utils;

/** Prints the values of each properties file after Kafka's config providers have run. */
final class ProvidedValues {
    private ProvidedValues() {
    }

    static void write(PrintStream out, List<String> files) throws IOException {
        for (String file : files) {
            StringBuilder line = new StringBuilder("values");
            try {
                new TreeMap<>(new AbstractConfig(new ConfigDef(), Utils.loadProps(file), false).originals()).forEach((key, value) -> {
                    if (!key.startsWith("config.providers")) {
                        line.append('\t').append(key).append('=').append(value.toString().replace('\n', '|'));
                    }
                });
            } catch (RuntimeException refused) {
                line.append("\trejected");
            }
            out.println(line);
        }
    }
}
