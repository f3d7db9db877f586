// Klamm's registry client, for test_registry_client.py. It prints its results, or the exception.
//
//     klamm-registry-client subjects|tour KEY=VALUE...

#include <klamm/serdes/avro.h>

#include <functional>
#include <iostream>
#include <string>

namespace {

using namespace klamm;

void printRefusal(const std::function<void()>& call) {
  try {
    call();
  } catch (const SchemaRegistryException& thrown) {
    std::cout << "refused " << thrown.status() << ' ' << thrown.errorCode() << '\n';
  }
}

/// Calls each method on an empty registry.
void tour(const SchemaRegistry& registry) {
  const std::string subject = "shop/size ü?";
  const Schema size{.text = R"({"type":"enum","name":"Size","symbols":["S","L"]})"};
  const Schema sizes{.text = R"({"type":"array","items":"Size"})", .references = {{"Size", subject, 1}}};
  const std::int32_t id = registry.registerSchema(subject, size);
  std::cout << "found " << (registry.getId(subject, size) == id) << (registry.getSchemaById(id) == size)
            << (registry.getSchemaMetadata(subject, /*version=*/1).id == id) << '\n';

  HeaderList headers;
  const auto value = AvroValue::array({"L", "S"});
  for (const Config& overrides : {Config(), Config{{"use.latest.version", true}}, Config{{"use.schema.id", id + 1}}}) {
    Bytes bytes;
    avroSerializer(registry, sizes, overrides)->serialize({"t", SerializationRole::Value, headers}, value, bytes);
    std::cout << avroDeserializer(registry)->deserialize({"t", SerializationRole::Value, {}}, bytes) << '\n';
  }
  avroSerializer(registry, sizes, {{"value.schema.id.serializer", "header"}})->prepare("t");
  const RegisteredSchema latest = registry.getLatestSchemaMetadata("t-value");
  std::cout << "by GUID " << (registry.getSchemaByGuid(latest.guid) == sizes) << '\n';

  registry.updateCompatibility("", "FULL");
  registry.updateCompatibility("t-value", "NONE");
  for (const std::string& name : {std::string(), subject, std::string("t-value")})
    std::cout << registry.getCompatibility(name) << '\n';
  std::cout << "compatible " << registry.testCompatibility(subject, size) << '\n';
  registry.registerSchema("t-value", {.text = R"("long")"});
  registry.deleteSchemaVersion("t-value", /*version=*/1);
  for (const std::int32_t version : registry.getAllVersions("t-value")) std::cout << "version " << version << '\n';
  std::cout << "deleted " << registry.deleteSubject("t-value").back() << '\n';
  registry.deleteSubject("t-value", /*permanent=*/true);
  printRefusal([&] { static_cast<void>(registry.getAllVersions("t-value")); });
  printRefusal([&] { static_cast<void>(registry.getSchemaById(99)); });
}

}  // namespace

int main(int argc, char** argv) try {
  Config config;
  for (int i = 2; i < argc; ++i) {
    const std::string setting = argv[i];
    config.set(setting.substr(0, setting.find('=')), setting.substr(setting.find('=') + 1));
  }
  const auto registry = SchemaRegistry::connect(config);
  if (std::string(argv[1]) == "tour") tour(registry);
  for (const std::string& subject : registry.getAllSubjects()) std::cout << subject << '\n';
} catch (const KafkaException& thrown) {
  std::cout << thrown.what() << '\n';
}
