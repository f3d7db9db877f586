// The side of Apache's C library in serdes.py. It cannot fill in defaults, so it has no case with an evolved reader.

#include <avro.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

enum { RECORDS = 100 };
static char data[RECORDS][256], out[256];
static size_t sizes[RECORDS];
static avro_value_t values[RECORDS], reused;
static avro_reader_t reader;
static avro_writer_t writer;

static void check(int failed) {
  if (!failed) return;
  fprintf(stderr, "libavro failed or wrote other bytes: %s\n", avro_strerror());
  exit(1);
}

static void encode(int i) {
  avro_writer_reset(writer);
  check(avro_value_write(writer, &values[i]));
}

static void decode(int i) {
  avro_reader_memory_set_source(reader, data[i], sizes[i]);
  check(avro_value_read(reader, &reused));
}

static void measure(const char* name, void (*operation)(int), double seconds) {
  const clock_t start = clock();
  double used = 0, count = 0;
  for (; used < seconds; used = (double)(clock() - start) / CLOCKS_PER_SEC)
    for (int pass = 0; pass < 100; ++pass, count += RECORDS)
      for (int i = 0; i < RECORDS; ++i) operation(i);
  printf("C\t%s\t%f\n", name, used * 1e9 / count);
}

int main(int argc, char** argv) {
  avro_schema_t schema;
  check(argc < 5 || avro_schema_from_json_length(argv[1], strlen(argv[1]), &schema));
  avro_value_iface_t* type = avro_generic_class_from_schema(schema);
  reader = avro_reader_memory(NULL, 0);
  writer = avro_writer_memory(out, sizeof out);
  FILE* file = fopen(argv[3], "rb");
  check(!file || avro_generic_value_new(type, &reused));
  for (int i = 0; i < RECORDS; ++i) {
    sizes[i] = fread(data[i], 1, (unsigned char)fgetc(file), file);
    decode(i);
    check(avro_generic_value_new(type, &values[i]) || avro_value_copy(&values[i], &reused));
    encode(i);
    check(memcmp(out, data[i], sizes[i]));
  }
  measure("encode", encode, atof(argv[4]));
  measure("decode", decode, atof(argv[4]));
}
