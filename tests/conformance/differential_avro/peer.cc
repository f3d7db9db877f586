// Klamm's side of differential_avro.py, which describes the lines.

#include <fmt/format.h>

#include <iostream>
#include <sstream>
#include <string>

#include "avro/avro.h"

namespace {

using namespace klamm;

std::string toHex(const Bytes& bytes) {
  std::string text;
  for (const std::byte byte : bytes) text += fmt::format("{:02x}", static_cast<int>(byte));
  return text;
}

Bytes fromHex(const std::string& text) {
  Bytes bytes;
  for (std::size_t i = 0; i < text.size(); i += 2)
    bytes.push_back(static_cast<std::byte>(std::stoi(text.substr(i, 2), nullptr, 16)));
  return bytes;
}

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
