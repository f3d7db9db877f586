#include "base/encoding.h"
#include "support/features.h"
#include "support/process/captured_stderr.h"
#include "unit/schemas/schemas.h"

namespace klamm::formats::test {
namespace {

using namespace std::string_literals;

Parsed proto(const std::string& text, const Imports& imports = {}) {
  return parsed(SchemaType::Protobuf, text, imports);
}

TEST(ProtobufFormat, EachFormKeepsTheIndexesThatJavaGivesIt) {
  KLAMM_NEEDS_PROTOBUF;
  const auto source = proto(R"(syntax = "proto3"; package shop;  // a comment
    message Order { message A {} map<string, A> by_name = 1; message B {} optional B last_b = 2; })");
  const std::string fromProtoc =
      "Cgh0OC5wcm90bxIEc2hvcCLDAQoFT3JkZXISMAoHYnlfbmFtZRgBIAMoCzIXLnNob3AuT3JkZXIuQnlOYW1lRW50cnlSBmJ5TmFtZRIpCgZs"
      "YXN0X2IYAiABKAsyDS5zaG9wLk9yZGVyLkJIAFIFbGFzdEKIAQEaAwoBQRpICgtCeU5hbWVFbnRyeRIQCgNrZXkYASABKAlSA2tleRIjCgV2"
      "YWx1ZRgCIAEoCzINLnNob3AuT3JkZXIuQVIFdmFsdWU6AjgBGgMKAUJCCQoHX2xhc3RfYmIGcHJvdG8z";
  const std::string withEntry = R"(syntax = "proto3"; package shop; message Order {
    repeated .shop.Order.ByNameEntry by_name = 1 [json_name = "byName"]; optional .shop.Order.B last_b = 2;
    message A {} message ByNameEntry { option map_entry = true; string key = 1; A value = 2; } message B {} })";
  const auto counted = proto(withEntry);
  EXPECT_THAT(counted->text(/*normalize=*/false),
              testing::ContainsRegex("message A .*message ByNameEntryPlaceholder .*message B .*map<"));
  for (const std::string& form : {fromProtoc, withEntry, counted->text(/*normalize=*/false), counted->serialized()}) {
    const auto schema = proto(form);
    EXPECT_EQ(schema->text(/*normalize=*/false), counted->text(/*normalize=*/false));
    EXPECT_EQ(schema->findMessage("shop.Order.B").value(), (MessagePath{0, 2}));
    EXPECT_EQ(schema->recordName({0, 2}), "shop.Order.B");
    EXPECT_FALSE(schema->toJson({}, {0, 1}, 9));
  }
  EXPECT_EQ(counted->text(/*normalize=*/true), source->text(/*normalize=*/true));
  EXPECT_EQ(verdict(source, counted), "OK");
  for (const std::string& form :
       {source->text(/*normalize=*/false), source->text(/*normalize=*/true), source->serialized()}) {
    const auto schema = proto(form);
    EXPECT_EQ(schema->identity(), source->identity());
    EXPECT_EQ(schema->findMessage("shop.Order.B").value(), (MessagePath{0, 1}));
    EXPECT_EQ(schema->recordName({0, 1}), "shop.Order.B");
  }
  EXPECT_EQ(source->recordName({0, 2}), "shop.Order.B") << "from a client that counts maps in their places";
  for (const MessagePath& path : {MessagePath{1}, {-1}, {0, 3}, {0, -1}, {0, 0, 0}})
    EXPECT_FALSE(source->toJson({}, path, 9));
  EXPECT_FALSE(source->findMessage("Order.ByNameEntry"));
}

TEST(ProtobufFormat, KnowsWhenAnIndexCanMeanTwoMessages) {
  KLAMM_NEEDS_PROTOBUF;
  const auto mapFirst = proto("message M { map<bool, M> m = 1; message A {} message B {} }");
  EXPECT_EQ(mapFirst->recordName({0, 1}), "M.B");
  EXPECT_EQ(mapFirst->otherRecordName({0, 1}), "M.A");
  for (const MessagePath& path : {MessagePath{}, {0}, {0, 0}, {0, 2}, {0, 3}, {-1}})
    EXPECT_EQ(mapFirst->otherRecordName(path), "");
  EXPECT_EQ(proto("message M { message A {} message B {} map<bool, M> m = 1; }")->otherRecordName({0, 1}), "");
}

TEST(ProtobufFormat, CountsGroupsOnlyInADescriptor) {
  KLAMM_NEEDS_PROTOBUF;
  const auto text =
      proto("message M { optional group G = 1 {} message A { map<bool, M> m = 1; message X {} message Y {} } }");
  EXPECT_EQ(text->findMessage("M.A.X").value(), (MessagePath{0, 0, 0}));
  EXPECT_EQ(text->recordName({0, 0, 1}), "M.A.Y");
  // message M { optional group G = 1 {} message A {} }
  const auto descriptor =
      proto(toBase64("\x22\x1d\n\1M\x12\x0e\n\1g\x18\1\x20\1\x28\n\x32\3M.G\x1a\3\n\1G\x1a\3\n\1A"));
  for (const bool normalize : {false, true}) {
    EXPECT_EQ(proto(descriptor->text(normalize))->recordName({0, 0}), "M.G");
    EXPECT_EQ(proto(descriptor->text(normalize))->recordName({0, 1}), "M.A");
  }
}

TEST(ProtobufFormat, TakesJavasEntryNamesAndPublicImportWrappers) {
  KLAMM_NEEDS_PROTOBUF;
  const std::string text = "syntax = 'proto3'; message M { map<bool, M> byId = 1; }";
  EXPECT_EQ(proto("syntax = 'proto3'; message M { repeated byIdEntry byId = 1;"
                  "message byIdEntry { option map_entry = true; bool key = 1; M value = 2; } }")
                ->text(/*normalize=*/false),
            proto(text)->text(/*normalize=*/false));
  EXPECT_EQ(proto("import public 'm.proto';", {{"m.proto", text}})->recordName({0}), "M");
}

TEST(ProtobufFormat, RefusesVersionsOfAnImportThatEncodeDifferently) {
  KLAMM_NEEDS_PROTOBUF;
  const auto problemWith = [](const std::string& used, const std::string& unused) {
    const std::string start =
        "syntax = 'proto3'; package p; enum C { EUR = 0; } message Y { enum C { CHF = 0; } } message M { ";
    const Imports imports{
        {"m.proto", start + used + " }", "version 1"},
        {.name = "moved.proto", .text = start + "}", .origin = "an import of version 2", .isUnused = true},
        {.name = "m.proto", .text = start + unused + " }", .origin = "version 2", .isUnused = true}};
    const auto schema = parseSchema({SchemaType::Protobuf, "import 'm.proto'; message N {}", imports});
    return schema ? "" : schema.error().context();
  };
  const std::string alike[][2] = {{"int32 a = 1;", "int32 renamed = 1; C added = 2;"},
                                  {"enum E { EUR = 0; }", "enum E { EUR = 0; CHF = 1; }"},
                                  {"map<string, C> a = 1;", "map<string, C> b = 1;"},
                                  {"int64 a = 1; string b = 2;", "int32 a = 1; bytes b = 2;"},
                                  {"C a = 1; .p.Y b = 2; Y.C c = 3;", ".p.C a = 1; Y b = 2; p.Y.C c = 3;"}};
  for (const auto& [used, unused] : alike) EXPECT_EQ(problemWith(used, unused), "");
  const std::string different[][2] = {{"enum E { EUR = 0; }", "enum E { CHF = 0; EUR = 1; }"},
                                      {"int32 a = 1;", "int32 a = 2;"},
                                      {"int32 a = 1;", "sint32 b = 1;"},
                                      {"int32 a = 1;", "int64 a = 1;"},
                                      {"int32 a = 1;", "repeated int32 a = 1;"},
                                      {"map<string, int32> a = 1;", "map<string, sint32> b = 1;"},
                                      {"C a = 1;", "Y.C a = 1;"},
                                      {"C a = 1;", "C a = 1; enum C { USD = 0; }"}};
  for (const auto& [used, unused] : different)
    EXPECT_THAT(problemWith(used, unused), HasSubstr("in version 1 and differently in version 2")) << unused;
}

TEST(ProtobufFormat, LimitsASchemaTogetherWithItsImports) {
  KLAMM_NEEDS_PROTOBUF;
  Imports imports;
  for (int i = 0; i < 13; ++i)
    imports.push_back(
        {std::to_string(i), "message M" + std::to_string(i) + "{ reserved " + times(1999, "^,") + "9999; }"});
  const auto schema = parseSchema({SchemaType::Protobuf, "message M {}", imports});
  EXPECT_THAT(schema ? "" : schema.error().context(), HasSubstr("too many declarations"));
}

TEST(ProtobufFormat, KeepsCustomOptionsThatResembleMapEntry) {
  KLAMM_NEEDS_PROTOBUF;
  for (const std::string option : {"(my.FooMessageOptions.map_entry) = true", "(x) = { a: 1; option map_entry: 1 }"})
    EXPECT_THAT(proto("message A { option " + option + "; }")->text(/*normalize=*/false), HasSubstr("map_entry"));
}

// A registry compares new schemas with the stored text, so this form must not change.
constexpr const char* kPrintedProto = R"(syntax = "proto2";
package io.confluent;

import "confluent/meta.proto";
import public "google/type/money.proto";
option java_package = "a.b";
option (undeclared).x = { a : [ 1 , 2 ] };

extend .io.confluent.M {
  optional sint32 extra = 100;
}

message M {
  reserved 10 to 12;
  reserved "old";
  required bytes a = 1 [json_name = "A", default = "\000\377\""];
  optional .google.type.Money b = 2 [(.confluent.field_meta) = { doc: "d" tags: "PII" }];
  repeated group Item = 3 {
    optional double c = 1 [default = -inf];
  }
  oneof choice {
    .io.confluent.E e = 4;
  }
  extensions 100 to max;
}

enum E {
  reserved -2;
  X = 1 [deprecated = true];
}

service S {
  rpc Call(stream .io.confluent.M) returns (.io.confluent.M) {
  }
}
)";

TEST(ProtobufFormat, PrintsEveryDeclaration) {
  KLAMM_NEEDS_PROTOBUF;
  EXPECT_EQ(proto(kPrintedProto)->text(/*normalize=*/false), kPrintedProto);
  EXPECT_EQ(proto(proto(kPrintedProto)->serialized())->text(/*normalize=*/false), kPrintedProto);
}

TEST(ProtobufFormat, NormalizingSortsFields) {
  KLAMM_NEEDS_PROTOBUF;
  const auto sorted = proto("message M { optional bool a = 1; optional bool b = 2; } enum E { X = 5; Y = 1; Z = 2; }");
  const auto other = proto("message M { optional bool b = 2; optional bool a = 1; } enum E { X = 5; Z = 2; Y = 1; }");
  EXPECT_NE(other->text(/*normalize=*/false), sorted->text(/*normalize=*/false));
  EXPECT_EQ(other->text(/*normalize=*/true), sorted->text(/*normalize=*/false));
}

TEST(ProtobufFormat, KnowsTheFilesThatClientsNeverRegister) {
  KLAMM_NEEDS_PROTOBUF;
  std::string text =
      "import 'confluent/types/decimal.proto'; import 'confluent/type/variant.proto'; import "
      "'google/protobuf/api.proto';";
  for (const char* name :
       {"calendar_period", "color", "date", "datetime", "dayofweek", "decimal", "expr", "fraction", "interval",
        "latlng", "localized_text", "money", "month", "phone_number", "postal_address", "quaternion", "timeofday"})
    text += "import 'google/type/"s + name + ".proto';";
  EXPECT_EQ(decoded(proto(text + "message M { optional confluent.type.Decimal d = 1; }"), "\n\2\x18\2"),
            R"({"d":{"scale":2}})");
}

TEST(ProtobufFormat, RefusesInvalidAndHostileSchemasSilently) {
  KLAMM_NEEDS_PROTOBUF;
  const klamm::test::CapturedStderr captured;
  for (const auto& [text, error] :
       Table{{" ", "empty"},
             {"message M {\n optional int32 a; }", "line 2, column 18"},
             {"message M { optional N a = 1 [(x) = 1]; }", "M.a: \"N\" is not defined"},
             {"import 'a.proto';", "imports 'a.proto', but has no reference"},
             {"message M { optional group G = 1 { option map_entry = true; } }", "map_entry"},
             {"import 'google/protobuf/descriptor.proto';"
              "message M { optional group G = 1 { option (google.protobuf.MessageOptions.map_entry) = true; } }",
              "map_entry"},
             {"message M { optional M a = 1 [weak = true]; }", "weak fields"},
             {"abcd", "neither"},
             {"message M { option map_entr_ = false; }", "map_entr_ is unknown"},
             {"message M { reserved " + times(1999, "1,") + "1; }", "range from 1 is empty or overlaps"},
             {toBase64("\x58\x05"), "import's index"},
             {times(20'000, "message M {"), "levels deep"},
             {"option (a) = {" + times(20'000, "a <") + "};", "levels deep"},
             {times(50'000, "{{}}"), "line 1"},
             {"package a" + times(20'000, ".a") + ";", "longer than"},
             {"option (a) = {};" + times(801, "message M% {}"), "more than 800 messages"}})
    EXPECT_THAT(refusal(SchemaType::Protobuf, text), HasSubstr(error));
  EXPECT_EQ(captured.text(), "");
}

constexpr Change kProtoChanges[] = {
    {"optional int32 a = 1;", "optional uint64 b = 1; map<bool, M> c = 2;", "OK", "OK"},
    {"optional int32 a = 1;", "optional sint32 a = 1;", "M.a: field 1 is int32 for the writer, but sint32", "M.a"},
    {"optional float a = 1;", "optional fixed32 a = 1;", "M.a", "M.a"},
    {"optional int32 a = 1;", "optional E a = 1; enum E { X = 0; }", "OK", "OK"},
    {"optional string a = 1;", "repeated bytes a = 1;", "OK", "OK"},
    {"optional int32 a = 1;", "repeated int32 a = 1;", "repeated only for the reader", "only for the writer"},
    {"", "required bool a = 1;", "requires this field", "lacks this required field"},
    {"optional bool a = 1;", "required bool a = 1;", "requires this field", "OK"},
    {"", "message N {}", "OK", "M.N: the reader lacks this message"},
    {"optional M a = 1; message N {}", "optional N a = 1; message N {}", "but .M.N for", "but .M for"},
    {"map<bool, int32> a = 1;", "map<bool, int64> b = 1;", "OK", "OK"},
    {"map<bool, int32> a = 1;", "map<bool, string> a = 1;", "M.AEntry.value", "M.AEntry.value"},
    {"optional bool a = 1;", "oneof o { bool a = 1; bool b = 2; }", "OK", "M.b: the reader lacks"},
    {"optional bool a = 1; optional bool b = 2;", "oneof o { bool a = 1; bool b = 2; }", "both 'a' and 'b'", "OK"},
    {"oneof o { bool a = 1; }", "oneof o { bool a = 1; bool b = 2; }", "OK", "M.b: the reader lacks"},
    {"oneof o { bool a = 1; } optional bool b = 2;", "oneof o { bool a = 1; bool b = 2; }", "both", "OK"},
    {"oneof o { bool a = 1; bool b = 2; }", "oneof p { bool a = 1; }", "M.b: the reader lacks", "OK"},
    {"oneof o { bool a = 1; bool b = 2; }", "optional bool a = 1;", "M.b: the reader lacks", "OK"},
    {"oneof o { bool a = 1; }", "oneof o { bool b = 2; }", "M.a: the reader lacks", "M.b: the reader lacks"},
    {"oneof o { bool a = 1; bool b = 2; }", "optional bool c = 3;", "OK", "OK"},
    {"oneof o { bool a = 1; bool b = 2; }", "oneof p { bool a = 1; bool b = 2; }", "OK", "OK"},
};

TEST(ProtobufFormat, JudgesChanges) {
  KLAMM_NEEDS_PROTOBUF;
  for (const Change& change : kProtoChanges)
    expectVerdicts(change, proto("message M {"s + change.before + "}"), proto("message M {"s + change.after + "}"));
  EXPECT_THAT(verdict(proto("package a;"), proto("package b;")), HasSubstr("package: it is 'b' for the writer"));
  const auto importing = [](const std::string& type) {
    return proto("import 'n.proto'; message M { optional N n = 1; }",
                 {{"n.proto", proto("message N { optional N next = 1; optional " + type + " a = 2; }")->serialized()}});
  };
  EXPECT_EQ(verdict(importing("bytes"), importing("string")), "OK");
  const auto moved = proto("import 'p.proto'; message M { optional p.N n = 1; }",
                           {{"p.proto", "package p; message N { optional string a = 2; }"}});
  EXPECT_EQ(verdict(moved, importing("bytes")), "OK");
  EXPECT_THAT(verdict(moved, importing("bool")), HasSubstr("p.N.a: field 2 is bool"));
  EXPECT_THAT(verdict(importing("bool"), importing("string")), HasSubstr("N.a"));
}

constexpr const char* kValuesProto = R"(syntax = "proto3"; import "google/protobuf/any.proto";
  import "google/protobuf/struct.proto"; import "google/protobuf/timestamp.proto";
  import "google/protobuf/wrappers.proto";
  message M { int32 my_int = 1; sint64 s = 2; float f = 3; bytes b = 4; repeated E e = 5; map<int32, M> m = 6;
    repeated M list = 7; oneof o { bool x = 8; string y = 9; } google.protobuf.Timestamp t = 10;
    google.protobuf.Value v = 11; google.protobuf.Any any = 12; google.protobuf.UInt32Value w = 13; M next = 14; }
  enum E { A = 0; B = 1; })";

TEST(ProtobufFormat, ConvertsValuesBothWays) {
  KLAMM_NEEDS_PROTOBUF;
  const auto schema = proto(kValuesProto);
  for (const auto& [json, payload] :
       Table{{"{}", ""},
             {R"({"myInt":-1,"s":"-2"})", "\x08" + times(9, "\xff") + "\1\x10\3"},
             {R"({"f":0.1,"b":"/w=="})", "\x1d\xcd\xcc\xcc\x3d\x22\1\xff"},
             {R"({"f":"-Infinity"})", "\x1d\0\0\x80\xff"s},
             {R"({"e":["B",7]})", "\x2a\2\1\7"},
             {R"({"m":{"0":{}},"x":false})", "\x32\4\x08\0\x12\0\x40\0"s},
             {R"({"t":"1970-01-01T00:00:01Z","w":0})", "\x52\2\x08\1\x6a\0"s},
             {R"({"v":[null]})", "\x5a\6\x32\4\n\2\x08\0"s},
             {R"({"any":{"@type":"/M","myInt":1}})", "\x62\x08\n\2/M\x12\2\x08\1"},
             {R"({"any":{"@type":"/N","@bytes":"CAE="}})", "\x62\x08\n\2/N\x12\2\x08\1"}}) {
    EXPECT_EQ(encoded(schema, json), payload) << json;
    EXPECT_EQ(decoded(schema, payload), json);
  }
  EXPECT_EQ(encoded(schema, R"({"s":1,"my_int":"1e1","f":0,"next":null})"), "\x08\n\x10\2");
  EXPECT_EQ(decoded(schema, "\x40\1\x4a\1z\x72\2\x28\1\x72\2\x28\1\x78\1"),
            R"({"y":"z","next":{"e":["B","B"]},"@bytes":"eAE="})");
}

TEST(ProtobufFormat, RestoresEachValueAndRefusesWhatDoesNotFit) {
  KLAMM_NEEDS_PROTOBUF;
  const auto schema = proto(kValuesProto);
  for (const std::string payload : {"\x4a\1\xff", "\x1d\1\1\xff\xff", "\x1d\xfd\x43\xae\x15", "\x08\1\x78\1"})
    EXPECT_EQ(encoded(schema, decoded(schema, payload)), payload) << decoded(schema, payload);
  EXPECT_EQ(decoded(schema, encoded(schema, R"({"s":9007199254740993.0})")), R"({"s":"9007199254740993"})");
  for (const auto& [json, error] : Table{{R"({"s":4503599627370497.5})", "expected sint64"},
                                         {R"({"myInt":2,"@bytes":"CAE="})", "field 1 would replace"},
                                         {R"({"y":"z","@bytes":"QAE="})", "field 8 would replace"},
                                         {R"({"@bytes":"CA=="})", "Protobuf fields"},
                                         {R"({"t":"1970-01-01T00:00:00.0000000001Z"})", "at most 9 digits"},
                                         {R"({"m":{"1":{},"1.0":{}}})", "the key appears twice"}})
    EXPECT_THAT(encoded(schema, json), HasSubstr(error));
  EXPECT_THAT(decoded(schema, "\x5a\x09\x11" + times(8, "\xff")), HasSubstr("no form in JSON"));
}

TEST(ProtobufFormat, RoundsANumberToAFloatOrADouble) {
  KLAMM_NEEDS_PROTOBUF;
  const auto schema = proto(kValuesProto);
  for (const auto& [json, stored] : Table{{R"({"v":9007199254740993})", R"({"v":9007199254740992})"},
                                          {R"({"v":1e-400})", R"({"v":0})"},
                                          {R"({"v":0.12345678901234567891})", R"({"v":0.12345678901234568})"},
                                          {R"({"f":1e-50})", R"({"f":0})"},
                                          {R"({"f":"16777217"})", R"({"f":16777216})"}})
    EXPECT_EQ(encoded(schema, json), encoded(schema, stored));
  EXPECT_THAT(encoded(schema, R"({"f":1e60})"), HasSubstr("expected float"));
}

TEST(ProtobufFormat, KeepsThePathsOfAFieldMask) {
  KLAMM_NEEDS_PROTOBUF;
  const auto schema = proto(R"(syntax = "proto3"; import "google/protobuf/field_mask.proto";
    message M { google.protobuf.FieldMask m = 1; })");
  EXPECT_EQ(decoded(schema, "\n\5\n\3a_b"), R"({"m":"aB"})");
  for (const std::string path : {"a_b", "aBc", "a_1", "a,b", "a()"})
    EXPECT_EQ(encoded(schema, decoded(schema, "\n\5\n\3" + path)), "\n\5\n\3" + path);
}

TEST(ProtobufFormat, ConvertsGroupsAndExtensions) {
  KLAMM_NEEDS_PROTOBUF;
  const auto schema = proto(kPrintedProto);
  const std::string json = R"({"A":"","item":[{}],"[io.confluent.extra]":-1})";
  EXPECT_EQ(encoded(schema, json), "\n\0\x1b\x1c\xa0\6\1"s);
  EXPECT_EQ(decoded(schema, encoded(schema, json)), json);
  EXPECT_EQ(encoded(schema, "{}"), "M.a: the required field is missing");
}

TEST(ProtobufFormat, NamesThePathOfABadValue) {
  KLAMM_NEEDS_PROTOBUF;
  const auto schema = proto(kValuesProto);
  for (const auto& [json, error] : Table{{R"({"list":[{},{"myInt":2147483648}]})", "M.list[1].myInt: expected int32"},
                                         {R"({"m":{"1":{"z":1}}})", R"(M.m["1"].z: M has no such field)"},
                                         {R"({"myInt":1.5})", "M.myInt: expected int32"},
                                         {R"({"myInt":1,"my_int":1})", "twice"},
                                         {R"({"f":1e39})", "expected float"},
                                         {R"({"e":["C"]})", "M.e[0]"},
                                         {R"({"x":true,"y":""})", "M.y: oneof 'o' already has 'x'"},
                                         {R"({"t":"0001-01-01T00:00:00+01:00"})", "M.t: expected a time"},
                                         {times(100, R"({"next":)") + "{}" + times(100, "}"), "100 levels"}})
    EXPECT_THAT(encoded(schema, json), HasSubstr(error));
  EXPECT_THAT(decoded(schema, "\x3a\2\x22\5"), HasSubstr("M.list[0].b: the data is truncated"));
  EXPECT_THAT(decoded(schema, "\x20\1"), HasSubstr("M.b: the data has wire type 0"));
}

TEST(ProtobufFormat, OnlyAnOpenEnumTakesUndeclaredNumbers) {
  KLAMM_NEEDS_PROTOBUF;
  const std::string text = "message M { enum E { A = 0; B = 1; } optional E e = 1; }";
  EXPECT_EQ(encoded(proto(text), R"({"e":1})"), "\x08\x01");
  EXPECT_THAT(encoded(proto(text), R"({"e":99})"),
              ::testing::AllOf(HasSubstr("expected"), ::testing::Not(HasSubstr("99"))));
  EXPECT_EQ(encoded(proto("syntax = 'proto3';" + text), R"({"e":99})"), "\x08\x63");
}

TEST(ProtobufFormat, SkipsAByteOrderMark) { EXPECT_EQ(proto("\xEF\xBB\xBFmessage M {}")->recordName({}), "M"); }

TEST(ProtobufFormat, BoundsDepthAndOutput) {
  KLAMM_NEEDS_PROTOBUF;
  const auto schema = proto(kValuesProto);
  EXPECT_THAT(decoded(schema, times(100'000, "\x7b")), HasSubstr("100 levels"));
  std::string payload;
  for (int i = 0; i < 100; ++i)
    payload = encoded(schema, R"({"any":{"@type":"/M","@bytes":")" + toBase64(payload) + "\"}}");
  EXPECT_THAT(decoded(schema, payload), HasSubstr("100 levels"));
  EXPECT_EQ(decoded(schema, "\x40\1", 10), R"({"x":true})");
  EXPECT_THAT(decoded(schema, "\x40\1", 9), HasSubstr("longer than 9 bytes"));
}

#ifndef KLAMM_HAS_PROTOBUF

TEST(ProtobufFormat, NamesTheMissingLibrary) {
  EXPECT_THAT(refusal(SchemaType::Protobuf, "message M {}"), HasSubstr("libprotobuf-dev"));
}

#endif

}  // namespace
}  // namespace klamm::formats::test
