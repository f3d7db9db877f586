import java.io.PrintStream;
import org.apache.kafka.common.errors.ApiException;
import org.apache.kafka.common.errors.RetriableException;
import org.apache.kafka.common.protocol.Errors;

/**
 * The error codes of the protocol, in tab-separated columns:
 *
 * <pre>
 * CODE NAME EXCEPTION true|false     is the error retriable?
 * </pre>
 *
 * EXCEPTION is the class without its package, or - for NONE.
 */
final class ErrorRows {
    private ErrorRows() {
    }

    static void write(PrintStream out) {
        for (Errors error : Errors.values()) {
            ApiException exception = error.exception();
            out.println(String.join("\t", "" + error.code(), error.name(), exception == null ? "-" : exception.getClass().getSimpleName(),
                "" + (exception instanceof RetriableException)));
        }
    }
}
