// A unit test with an embedded broker and registry, in an external project.

#include <gtest/gtest.h>
#include <klamm/broker/embedded.h>
#include <klamm/producer.h>
#include <klamm/registry.h>
#include <klamm/serdes/avro.h>

#include <string>

TEST(Schemas, AreRegisteredAndChecked) {
  auto kafka = klamm::broker::Embedded::start();
  const klamm::EmbeddedRegistry server(kafka.clientConfig());
  const auto registry = klamm::SchemaRegistry::connect({{"schema.registry.url", server.url()}});
  klamm::Producer<std::string, klamm::AvroValue> producer(
      kafka.clientConfig(), {.valueSerializer = klamm::avroSerializer(registry, R"("string")")});
  producer.send({.topic = "orders", .value = "tea"}).get();
  EXPECT_EQ(kafka.values("orders").at(0), std::string("\0\0\0\0\1\6tea", 9));
  EXPECT_THROW(registry.registerSchema("orders-value", {.text = R"("int")"}), klamm::SchemaRegistryException);
  registry.close();
  EXPECT_THROW((void)registry.getAllSubjects(), klamm::RegistryAccessException);
}
