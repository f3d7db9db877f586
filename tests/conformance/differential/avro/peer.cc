// Klamm's side of run.py, which describes the lines.

#include <iostream>
#include <sstream>
#include <string>

#include "avro/avro.h"
#include "support/fixtures/hex.h"

namespace {

using namespace klamm;

void column(const auto& compute) try { std::cout << compute() << '\t'; } catch (const KafkaException& thrown) {
  std::cout << '!' << thrown.error().context() << '\t';
}

void runCase(std::istringstream line) {
  std::string json;
  std::string blocks;
  const auto nextSchema = [&] {
    std::getline(line, json, '\t');
    return AvroSchema::parse(json);
  };
  const AvroSchema writer = nextSchema();
  const AvroSchema reader = nextSchema();
  const AvroSchema printedByJava = nextSchema();
  std::cout << (printedByJava.toString() == reader.toString() ? "" : "!Java's text is another schema: ")
            << reader.toString() << '\t' << (reader.incompatibilities(writer).empty() ? "COMPATIBLE" : "INCOMPATIBLE")
            << '\t';
  const auto resolver = AvroReader<>(reader).forWriter(writer);
  while (std::getline(line, json, '\t') && std::getline(line, blocks, '\t')) {
    Bytes data;
    for (const auto style : {avro::JsonStyle::Standard, avro::JsonStyle::Readable}) {
      const std::string printed = avro::toJson(writer, fromHex(blocks), SIZE_MAX, style).value_or("!");
      column([&] {
        data.clear();
        const Status status = avro::fromJson(writer, style == avro::JsonStyle::Standard ? json : printed, style, data);
        if (!status) throwError(status.error());
        return toHex(data);
      });
      std::cout << printed << '\t';
    }
    column([&] { return toHex(AvroWriter<>(writer).write(AvroReader<>(writer).read(data))); });
    column([&] { return toHex(AvroWriter<>(reader).write(resolver.read(fromHex(blocks)))); });
  }
  std::cout << '\n';
}

}  // namespace

int main() {
  for (std::string line; std::getline(std::cin, line);) runCase(std::istringstream(line));
}
