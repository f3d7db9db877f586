// Java's side of run.py, which describes the lines.

import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.*;
import java.util.*;
import java.util.concurrent.Callable;
import org.apache.avro.*;
import org.apache.avro.generic.*;
import org.apache.avro.io.*;

public class Peer {
  static final PrintStream OUT = new PrintStream(new BufferedOutputStream(System.out), false, UTF_8);
  static final EncoderFactory ENCODERS = new EncoderFactory().configureBlockSize(64);

  interface Format {
    Encoder open(OutputStream out) throws IOException;
  }

  static byte[] write(Schema schema, Object value, Format format) throws IOException {
    var out = new ByteArrayOutputStream();
    Encoder encoder = format.open(out);
    new GenericDatumWriter<Object>(schema) {
      @Override
      protected Iterable<Map.Entry<Object, Object>> getMapEntries(Object map) {
        var sorted = new TreeMap<Object, Object>(Comparator.comparing(Object::toString));
        sorted.putAll((Map<?, ?>) map);
        return sorted.entrySet();
      }
    }.write(value, encoder);
    encoder.flush();
    return out.toByteArray();
  }

  static byte[] binary(Schema schema, Object value) throws IOException {
    return write(schema, value, out -> ENCODERS.binaryEncoder(out, null));
  }

  static Object read(Schema writer, Schema reader, byte[] data) throws IOException {
    // Without padding, 1.12.2 refuses an array of int that is read as double: it expects the reader's size per item.
    byte[] padded = Arrays.copyOf(data, data.length + 4096);
    return new GenericDatumReader<>(writer, reader, new GenericData())
        .read(null, DecoderFactory.get().binaryDecoder(padded, null));
  }

  /** Parses a schema and adds aliases, given as "new=old,". */
  static Schema withAliases(String text, String aliases) {
    Schema schema = new Schema.Parser().parse(text);
    var seen = new HashSet<String>();
    for (var rest = new ArrayDeque<>(List.of(schema)); !rest.isEmpty(); ) {
      Schema type = rest.pop();
      for (String pair : aliases.split(","))
        if (pair.startsWith(type.getFullName() + "=")) type.addAlias(pair.split("=")[1]);
      switch (type.getType()) {
        case UNION -> rest.addAll(type.getTypes());
        case ARRAY -> rest.add(type.getElementType());
        case MAP -> rest.add(type.getValueType());
        case RECORD -> {
          if (seen.add(type.getFullName())) type.getFields().forEach(field -> rest.add(field.schema()));
        }
        default -> {}
      }
    }
    return schema;
  }

  static void column(Callable<Object> compute) {
    try {
      Object result = compute.call();
      OUT.print(result instanceof byte[] bytes ? HexFormat.of().formatHex(bytes) : result);
    } catch (Exception e) {
      OUT.print("!" + e.toString().replaceAll("\\s", " "));
    }
    OUT.print('\t');
  }

  public static void main(String[] args) throws IOException {
    var in = new BufferedReader(new InputStreamReader(System.in, UTF_8));
    for (String line; (line = in.readLine()) != null; OUT.print('\n')) {
      String[] columns = line.split("\t", -1);
      Schema writer = new Schema.Parser().parse(columns[0]);
      Schema reader = new Schema.Parser().parse(columns[1]);
      Schema aliased = withAliases(columns[1], columns[2]);
      column(() -> reader);
      column(() -> SchemaCompatibility.checkReaderWriterCompatibility(reader, writer).getType());
      for (int i = 3; i < columns.length - 1; i++) {
        Object value = read(writer, writer, HexFormat.of().parseHex(columns[i]));
        byte[] data = binary(writer, value);
        column(() -> data);
        column(() -> new String(write(writer, value, out -> ENCODERS.jsonEncoder(writer, out)), UTF_8));
        column(() -> write(writer, value, out -> ENCODERS.blockingBinaryEncoder(out, null)));
        for (Schema each : List.of(reader, aliased)) column(() -> binary(each, read(writer, each, data)));
      }
    }
    OUT.flush();
  }
}
