#include "processing/error_headers.h"

#include <gtest/gtest.h>

#include <string>

namespace klamm::processing {
namespace {

TEST(RetryHeaders, KeepEveryTimestampType) {
  for (const auto type : {TimestampType::NoTimestampType, TimestampType::CreateTime, TimestampType::LogAppendTime}) {
    const HeaderList headers = retryHeaders({.topic = "orders", .timestampType = type}, {}, 0);
    std::string encoded;
    for (const Header& header : headers) {
      for (const std::string_view field : {header.key, asText(header.value.value_or(BytesView()))})
        encoded.append(1, static_cast<char>(2 * field.size())).append(field);  // a varint of one byte
    }
    EXPECT_EQ(readRetryHeaders(HeadersView(headers.size(), asBytes(encoded))).timestampType, type);
  }
}

}  // namespace
}  // namespace klamm::processing
