import java.io.BufferedReader;
import java.io.PrintStream;
import java.util.function.Function;

/** Checks another program's output against Kafka's classes. The last line holds "end" and the line count. */
final class Differences {
    /** Returns an empty string if both agree. Throws if Kafka rejects the bytes. */
    interface Comparison {
        String difference(String[] columns) throws Exception;
    }

    private static final int PRINTED = 20;

    private final String what;
    private final Function<String[], String> name;
    private final Comparison comparison;

    Differences(String what, Function<String[], String> name, Comparison comparison) {
        this.what = what;
        this.name = name;
        this.comparison = comparison;
    }

    /** Returns the number of differences, plus one if lines are missing. */
    int count(BufferedReader in, PrintStream out) throws Exception {
        int lines = 0;
        int differences = 0;
        boolean ended = false;
        for (String line = in.readLine(); line != null; line = in.readLine()) {
            String[] columns = line.split("\t", -1);
            if (columns[0].equals("end")) {
                ended = Integer.parseInt(columns[1]) == lines;
                continue;
            }
            lines++;
            String difference = difference(columns);
            if (!difference.isEmpty() && ++differences <= PRINTED) {
                out.println(name.apply(columns) + " " + difference);
            }
        }
        out.println(lines + " " + what + " read by Kafka, " + differences + " differences" + (ended ? "" : ", the end is missing"));
        return differences + (ended && lines > 0 ? 0 : 1);
    }

    private String difference(String[] columns) {
        try {
            return comparison.difference(columns);
        } catch (Exception fault) {
            return "is refused: " + (fault.getCause() == null ? fault : fault.getCause());
        }
    }
}
