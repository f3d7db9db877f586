// The side of Apache's Java library in serdes.py. With two arguments, it generates the class for a schema file.

import java.io.*;
import java.lang.management.ManagementFactory;
import java.util.*;
import org.apache.avro.Schema;
import org.apache.avro.compiler.specific.SpecificCompiler;
import org.apache.avro.generic.*;
import org.apache.avro.io.*;
import org.apache.avro.specific.*;

public class AvroBench {
  static final int RECORDS = 100;
  static BinaryDecoder decoder;
  static Object reused;

  interface Operation {
    void run(int index) throws IOException;
  }

  /** Avoids the locks of ByteArrayOutputStream. */
  static final class Sink extends OutputStream {
    final byte[] bytes = new byte[256];
    int size;

    @Override
    public void write(int value) {
      bytes[size++] = (byte) value;
    }

    @Override
    public void write(byte[] from, int offset, int length) {
      System.arraycopy(from, offset, bytes, size, length);
      size += length;
    }
  }

  /** Prints many periods. The best one counts, so the first ones only warm up. */
  static void measure(String name, double seconds, Operation operation) throws IOException {
    var threads = ManagementFactory.getThreadMXBean();
    reused = null;
    for (int period = 0; period < 24; period++) {
      long start = threads.getCurrentThreadCpuTime(), used = 0, count = 0;
      for (; used < seconds * 1e9; used = threads.getCurrentThreadCpuTime() - start)
        for (int pass = 0; pass < 100; pass++, count += RECORDS)
          for (int i = 0; i < RECORDS; i++) operation.run(i);
      System.out.println(name + "\t" + (double) used / count);
    }
  }

  static Object read(DatumReader<Object> reader, byte[] data, Object into) throws IOException {
    return reader.read(into, decoder = DecoderFactory.get().binaryDecoder(data, decoder));
  }

  @SuppressWarnings("unchecked")
  public static void main(String[] args) throws IOException {
    if (args.length == 2) {
      SpecificCompiler.compileSchema(new File(args[0]), new File(args[1]));
      return;
    }
    Schema schema = new Schema.Parser().parse(args[0]), evolved = new Schema.Parser().parse(args[1]);
    double seconds = Double.parseDouble(args[3]);
    String name = args[4];
    GenericData model = name.contains("generic") ? new GenericData() : new SpecificData();
    model.setFastReaderEnabled(!name.contains("custom"));
    if (model instanceof SpecificData specific) specific.setCustomCoders(name.contains("custom"));
    DatumReader<Object> reader = model.createDatumReader(schema), resolver = model.createDatumReader(schema, evolved);
    DatumWriter<Object> writer = model.createDatumWriter(schema);

    var data = new byte[RECORDS][];
    var values = new Object[RECORDS];
    var sink = new Sink();
    Encoder encoder = EncoderFactory.get().binaryEncoder(sink, null);
    Operation encode = i -> {
      sink.size = 0;
      writer.write(values[i], encoder);
      encoder.flush();
    };
    try (var file = new FileInputStream(args[2])) {
      for (int i = 0; i < RECORDS; i++) {
        values[i] = read(reader, data[i] = file.readNBytes(file.read()), null);
        encode.run(i);
        if (!Arrays.equals(data[i], Arrays.copyOf(sink.bytes, sink.size))) throw new Error("the bytes differ");
      }
    }
    measure(name + "\tencode", seconds, encode);
    measure(name + "\tdecode", seconds, i -> reused = read(reader, data[i], reused));
    measure(name + "\tevolved", seconds, i -> reused = read(resolver, data[i], reused));
    if (reused instanceof SpecificRecord != model instanceof SpecificData) throw new Error("no generated class");
    if (model instanceof SpecificData) return;
    measure(name + ", new records\tdecode", seconds, i -> reused = read(reader, data[i], null));
    measure(name + ", new records\tevolved", seconds, i -> reused = read(resolver, data[i], null));
  }
}
