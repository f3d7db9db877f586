#include <klamm/serdes/protobuf.h>

#include "base/encoding.h"
#include "invoice.pb.h"
#include "support/fixtures/serdes_fixture.h"

namespace klamm::test {
namespace {

using namespace std::literals;
using Line = shop::InvoicePage::Line;

constexpr const char* kFetchDescriptor = "GET /schemas/ids/2?format=serialized&subject=t-value";

struct ProtobufSerdes : SerdesTest {
  ProtobufSerdes() {
    const std::string guid = "61626364-6566-6768-696a-6b6c6d6e6f70";
    const Response stored =
        schema("package shop; message Invoice {} message InvoicePage { message Title {} message Line {} }",
               R"(,"schemaType":"PROTOBUF","id":2,"guid":")" + guid + '"');
    responses = {{"POST /subjects/money.proto/versions", status(200, R"({"id":1})")},
                 {"POST /subjects/money.proto", status(200, R"({"id":1,"version":4})")},
                 {"POST /subjects/t-value/versions", stored},
                 {"GET /schemas/ids/2", stored},
                 {kFetchDescriptor, stored},
                 {"GET /schemas/guids/" + guid, stored}};
    line.set_item("tea");
  }
  SchemaRegistry registry = connect();
  Line line;
};

TEST_F(ProtobufSerdes, RegistersImportsExceptWellKnownOnes) {
  EXPECT_EQ(write(protobufSerializer<shop::Invoice>(registry), {}), framed(2, "\0"s));
  ASSERT_EQ(requests.size(), 3U);
  EXPECT_THAT(requests[2].body,
              testing::EndsWith(R"("references":[{"name":"money.proto","subject":"money.proto","version":4}]})"));
}

TEST_F(ProtobufSerdes, NamesANestedMessageInBothForms) {
  const auto reader = protobufDeserializer<Line>(registry);
  EXPECT_EQ(write(protobufSerializer<Line>(registry), line), framed(2, "\4\2\2\n\3tea"));
  EXPECT_EQ(read(reader, framed(2, "\4\2\2\n\3tea")).item(), "tea");
  EXPECT_EQ(write(protobufSerializer<Line>(registry, {{"value.schema.id.serializer", "header"}}), line), "\n\3tea");
  EXPECT_EQ(asText(*headers.data()->value), "\1abcdefghijklmnop\4\2\2");
  EXPECT_EQ(read(reader, "\n\3tea").item(), "tea");
  EXPECT_EQ(read(reader, "").item(), "");
}

TEST_F(ProtobufSerdes, TakesANestedMessagesIndexFromTheRegistrysCopy) {
  google::protobuf::FileDescriptorProto file;
  Line::descriptor()->file()->CopyTo(&file);
  file.mutable_message_type(1)->mutable_nested_type()->DeleteSubrange(0, 1);
  responses[kFetchDescriptor] = schema(toBase64(file.SerializeAsString()), R"(,"schemaType":"PROTOBUF")");
  EXPECT_EQ(write(protobufSerializer<Line>(registry), line), framed(2, "\4\2\0\n\3tea"s));
}

TEST_F(ProtobufSerdes, RefusesMissingFieldsAndBadBytes) {
  shop::Invoice invoice;
  invoice.mutable_total();
  EXPECT_FAILS(write(protobufSerializer<shop::Invoice>(registry), invoice), "total.cents");
  for (const std::string& payload : {""s, "\1"s, "\2\1"s, "\xfe\xff\xff\x7f"s, "\0\n\5"s, "\0\n\0"s})
    EXPECT_FAILS(read(protobufDeserializer<shop::Invoice>(registry), framed(2, payload)), "SERIALIZATION_FAILED");
}

TEST_F(ProtobufSerdes, RefusesAnotherMessageOfASchemaThatHasTheExpectedOne) {
  const std::string text = R"(
      /* message Old {} */ enum Kind { A = 0; } // message Older {
      message Invoice { option (note) = { message { text: "} message X {" } }; }
      message InvoicePage {
        map<string, int32> totals = 1;
        message Title { oneof kind { string message = 1; } }
        message Line { string item = 1; }
      }
      package shop;)";
  google::protobuf::FileDescriptorProto file;
  Line::descriptor()->file()->CopyTo(&file);
  responses["GET /schemas/ids/3"] = schema(text, R"(,"schemaType":"PROTOBUF")");
  responses["GET /schemas/ids/4"] = schema(toBase64(file.SerializeAsString()), R"(,"schemaType":"PROTOBUF")");
  responses["GET /schemas/ids/5"] = schema(
      "message Mail {}", R"(,"schemaType":"PROTOBUF","references":[{"name":"i.proto","subject":"i","version":1}])");
  responses["GET /subjects/i/versions/1?deleted=true"] = schema(text, R"(,"schemaType":"PROTOBUF","id":3)");
  const auto reader = protobufDeserializer<Line>(registry);
  EXPECT_EQ(read(reader, framed(3, "\4\2\2\n\3tea")).item(), "tea");
  EXPECT_EQ(read(reader, framed(3, "\4\2\4\n\3tea")).item(), "tea");  // this writer has counted the map
  EXPECT_EQ(read(reader, framed(4, "\4\2\2\n\3tea")).item(), "tea");
  EXPECT_FAILS(read(reader, framed(3, "\4\2\0"s)),
               "shop.InvoicePage.Title, not shop.InvoicePage.Line.*SCHEMA_MISMATCH");
  EXPECT_FAILS(read(reader, framed(3, "\2\2")), "message shop.InvoicePage, not");
  EXPECT_FAILS(read(reader, framed(3, "\4\2\6")), "no message of its schema.*SERIALIZATION_FAILED");
  EXPECT_FAILS(read(reader, framed(4, "\4\2\0"s)), "Title, not.*SCHEMA_MISMATCH");
  EXPECT_FAILS(read(reader, framed(5, "\0"s)), "message Mail, not");
  EXPECT_FAILS(read(protobufDeserializer<shop::Invoice>(registry), framed(3, "\2\0"s)), "no failure");
  headers.add("__value_schema_id", framed(3, "\4\2\0"s));
  EXPECT_FAILS(read(reader, "\4\2\2"), "Title, not");
}

TEST_F(ProtobufSerdes, ReadsOnlyAMessageWithItsNameOrAFormerOne) {
  const auto serve = [&](int id, const std::string& text, const std::string& more = "") {
    responses[formatted("GET /schemas/ids/{}", id)] = schema(text, R"(,"schemaType":"PROTOBUF","id":1)" + more);
  };
  serve(3, "\xEF\xBB\xBFpackage old;\r\nmessage Row {}\r\nmessage InvoicePage { message Line {} }\r\n");
  const std::string row = framed(3, "\0\n\3tea"s);
  const auto reader = protobufDeserializer<Line>(registry);
  EXPECT_EQ(read(reader, framed(3, "\4\2\0\n\3tea"s)).item(), "tea");
  EXPECT_FAILS(read(reader, row), "old.Row, not shop.InvoicePage.Line.*SCHEMA_MISMATCH");
  for (const char* former : {"Row", "old.Row"})
    EXPECT_EQ(read(protobufDeserializer<Line>(registry, {"Item", former}), row).item(), "tea");
  EXPECT_FAILS(read(protobufDeserializer<Line>(registry, {"other.Row"}), row), "SCHEMA_MISMATCH");

  serve(4, "package events; message Invoice { shop.Invoice body = 1; }",
        R"(,"references":[{"name":"i.proto","subject":"i","version":1}])");
  responses["GET /subjects/i/versions/1?deleted=true"] = responses["GET /schemas/ids/2"];
  EXPECT_FAILS(read(protobufDeserializer<shop::Invoice>(registry), framed(4, "\0"s)), "events.Invoice, not shop");
}

TEST_F(ProtobufSerdes, FindsItsMessageInTheLatestSchema) {
  google::protobuf::FileDescriptorProto file;
  Line::descriptor()->file()->CopyTo(&file);
  file.mutable_message_type()->DeleteSubrange(0, 1);
  responses["GET /subjects/t-value/versions/latest?format=serialized"] =
      schema(toBase64(file.SerializeAsString()), R"(,"schemaType":"PROTOBUF","id":9,"version":3)");
  Response& verdict = responses["POST /compatibility/subjects/t-value/versions/3?verbose=true"];
  verdict = status(200, R"({"is_compatible":true})");
  const Config latest{{"use.latest.version", true}};
  EXPECT_EQ(write(protobufSerializer<Line>(registry, latest), line), framed(9, "\4\0\2\n\3tea"s));
  EXPECT_FAILS(write(protobufSerializer<shop::Invoice>(registry, latest), {}), "no message shop.Invoice");
  verdict = status(200, R"({"is_compatible":false,"messages":["retyped"]})");
  EXPECT_FAILS(write(protobufSerializer<Line>(registry, latest), line), "version 3.*retyped");
}

}  // namespace
}  // namespace klamm::test
