import java.io.IOException;
import java.io.PrintStream;
import java.util.List;
import kafka.server.KafkaConfig;
import org.apache.kafka.common.utils.Utils;

/** Prints a line for each server.properties: "file", then "accepted", or "rejected" and the reason. Tabs separate them. */
final class ServerFiles {
    private ServerFiles() {
    }

    static void write(PrintStream out, List<String> files) throws IOException {
        for (String file : files) {
            try {
                KafkaConfig.fromProps(Utils.loadProps(file), false);
                out.println("file\taccepted");
            } catch (RuntimeException error) {
                out.println("file\trejected\t" + String.valueOf(error.getMessage()).replace('\n', ' '));
            }
        }
    }
}
