import java.io.ByteArrayOutputStream;
import java.io.PrintStream;
import java.util.Arrays;
import java.util.Scanner;
import org.apache.kafka.common.utils.internals.Exit;

/**
 * Runs many of Kafka's tools in one process, because starting a JVM takes longer than most tools do.
 * Each input line holds a main class and its arguments, separated by tabs. For each line, writes the exit code, stdout and
 * stderr, each followed by a zero byte.
 */
public class ManyTools {
    private static class Ended extends RuntimeException {
        final int code;

        Ended(int code) {
            this.code = code;
        }
    }

    private static int run(String[] words) throws Exception {
        try {
            Class.forName(words[0]).getMethod("main", String[].class).invoke(null, (Object) Arrays.copyOfRange(words, 1, words.length));
            return 0;
        } catch (java.lang.reflect.InvocationTargetException thrown) {
            if (thrown.getCause() instanceof Ended) return ((Ended) thrown.getCause()).code;
            System.err.println(thrown.getCause());  // as the JVM would
            return 1;
        }
    }

    public static void main(String[] none) throws Exception {
        Exit.setExitProcedure((code, message) -> {
            throw new Ended(code);
        });
        PrintStream out = System.out;
        Scanner lines = new Scanner(System.in, "UTF-8");
        while (lines.hasNextLine()) {
            ByteArrayOutputStream output = new ByteArrayOutputStream();
            ByteArrayOutputStream errors = new ByteArrayOutputStream();
            System.setOut(new PrintStream(output, true));
            System.setErr(new PrintStream(errors, true));
            int code = run(lines.nextLine().split("\t"));
            out.print(code + "\0");
            out.write(output.toByteArray());
            out.print("\0");
            out.write(errors.toByteArray());
            out.print("\0");
            out.flush();
        }
    }
}
