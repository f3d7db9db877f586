#include <klamm/serdes/avro.h>

#include "support/fixtures/serdes_fixture.h"
#include "support/process/allocations.h"

namespace klamm::test {

TEST_F(SerdesTest, AllocatesNothingPerRecord) {
  otherwise = [](const auto&) { return schema(R"("long")", R"(,"id":1)"); };
  const auto serializer = avroSerializer<std::int64_t>(connect(), R"("long")");
  const auto deserializer = avroDeserializer<std::int64_t>(connect(), R"("long")");
  constexpr std::string_view kTopic = "a-topic-whose-name-is-too-long-for-a-short-string";
  Bytes out;
  std::size_t before = 0;
  for (std::int64_t value = 0; value < 50; ++value) {
    out.clear();
    serializer->serialize({kTopic, role, headers}, value, out);
    ASSERT_EQ(deserializer->deserialize({kTopic, role, {}}, out), value);
    if (value == 0) before = allocationCount();
  }
  EXPECT_EQ(allocationCount(), before);
}

}  // namespace klamm::test
