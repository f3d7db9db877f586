// Structs and generic values.

#include <format>
#include <map>
#include <unordered_map>

#include "unit/avro/schemas.h"

namespace shop {

enum class Size : std::int8_t { LARGE = -5, SMALL = 1 };
KLAMM_AVRO_SYMBOLS(Size, LARGE, SMALL);

struct Paid {
  std::int32_t id;
};
KLAMM_AVRO_FIELDS(Paid, id);
struct Refunded : Paid {};
KLAMM_AVRO_FIELDS(Refunded, id);

struct Everything {
  bool class_;
  std::uint16_t port;
  float ratio;
  double price;
  klamm::Bytes blob;
  std::array<std::byte, 2> hash;
  std::vector<bool> flags;
  std::map<std::string, Size> sizes;
  std::unordered_map<std::string, klamm::AvroValue> any;
  std::vector<std::optional<std::variant<Refunded, std::string, Paid>>> events;
  std::chrono::sys_days day;
  std::chrono::sys_time<klamm::Millis> time;
  std::unique_ptr<Everything> next;
};
KLAMM_AVRO_FIELDS(Everything, next, class_, port, ratio, price, blob, hash, flags, sizes, any, events, day, time);

struct Order {
  std::int64_t cents;
  Size size;
  std::optional<std::string> note;
};
KLAMM_AVRO_FIELDS(Order, cents, size, note);

enum class Side { BUY, SELL };
KLAMM_AVRO_SYMBOLS(Side, BUY, SELL);
struct Trade {
  Side side;
  std::string text;
  std::int64_t number;
};
KLAMM_AVRO_FIELDS(Trade, side, text, number);

struct Tick {
  std::chrono::sys_time<std::chrono::nanoseconds> at;
  std::optional<std::chrono::microseconds> time;
};
KLAMM_AVRO_FIELDS(Tick, at, time);

}  // namespace shop

namespace klamm::avro::testing {
namespace {

using shop::Order;
using shop::Size;

std::string sizes(const std::string& symbols) { return "{'type':'enum','name':'Size','symbols':[" + symbols + "]}"; }
const std::string kCents = field("cents", "'long'");
const std::string kSize = field("size", sizes("'SMALL','LARGE'"));
const std::string kNote = field("note", "['null','string']", "'none'");
const std::string kEvent =
    "['null'," + record("Paid", field("id", "'int'")) + "," + record("Refunded", field("id", "'int'")) + ",'string']";
AvroSchema orderWith(const std::string& fields) { return schemaOf(record("Order", fields)); }

TEST(AvroCodec, ReadsAndWritesEveryKindOfMemberAndOverwritesOldContent) {
  const auto schema = schemaOf(record(
      "All", field("class", "'boolean'", "false") + field("port", "'int'", "0") + field("ratio", "'float'", "0") +
                 field("price", "'double'", "0") + field("blob", "'bytes'", "''") +
                 field("hash", "{'type':'fixed','name':'Hash','size':2}", "'..'") +
                 field("flags", arrayOf("'boolean'"), "[]") +
                 field("sizes", "{'type':'map','values':" + sizes("'SMALL','LARGE'") + "}", "{}") +
                 field("any", "{'type':'map','values':['int','string']}", "{}") +
                 field("events", arrayOf(kEvent), "[]") + field("day", "{'type':'int','logicalType':'date'}", "0") +
                 field("time", "{'type':'long','logicalType':'timestamp-millis'}", "0") +
                 field("next", "['null','All']", "null")));
  const std::string blob(600, 'x');
  const Bytes full = binary(schema,
                            "{'class':true,'port':65535,'ratio':0.5,'price':4.5,'hash':'ab','flags':[false,true],'"
                            "sizes':{'a':'LARGE','b':'SMALL'},"
                            "'any':{'k':'v'},'events':[null,'s',{'Paid':{'id':1}},{'Refunded':{'id':-2}}],'day':-1,'"
                            "time':1500,'next':{'port':7},'blob':'" +
                                blob + "'}");
  const AvroReader<shop::Everything> reader(schema);
  shop::Everything all = reader.read(full);
  EXPECT_TRUE(all.class_ && all.port == 65535 && all.ratio == 0.5F && all.price == 4.5 && all.next->port == 7);
  EXPECT_TRUE(asText(all.blob) == blob && asText(all.hash) == "ab" && !all.flags.at(0) && all.flags.at(1));
  EXPECT_TRUE(all.sizes.at("a") == Size::LARGE && all.any.at("k") == "v" && !all.events.at(0));
  EXPECT_EQ(std::get<shop::Refunded>(all.events.at(3).value()).id, -2);
  EXPECT_TRUE(all.day == std::chrono::year(1969) / 12 / 31 && all.time.time_since_epoch() == Millis(1500));
  AvroValue value;
  for (const Bytes& data : {full, binary(schema, "{'events':['s',null]}"), full, binary(schema, "{}")}) {
    reader.read(data, all);
    AvroReader<>(schema).read(data, value);
    EXPECT_EQ(AvroWriter<shop::Everything>(schema).write(all), data);
    EXPECT_EQ(AvroWriter<>(schema).write(value), data);
    EXPECT_EQ(value, AvroReader<>(schema).read(data));
  }
  EXPECT_EQ(BAD_DATA(reader.read(binary(schema, "{'next':{'port':65536}}"))),
            "All.next.port: the number is out of range for the C++ type");
  for (std::size_t size = 0; size < full.size(); size += size == 20 ? 590 : 1)
    EXPECT_THAT(BAD_DATA(reader.read(BytesView(full).first(size))), HasSubstr("ends too early"));
}

TEST(AvroCodec, ShortPathsHandleEveryLengthAndOrderOfSymbols) {
  std::vector<shop::Trade> trades;
  std::string text;
  std::string items;
  for (int i = 0; i < 70; text += static_cast<char>('a' + i++ % 26)) {
    trades.push_back({shop::Side::SELL, text, INT64_MIN >> i % 64});
    items += ",{'side':'SELL','text':'" + text + "','number':" + std::to_string(trades.back().number) + "}";
  }
  AvroValue generic;
  for (const char* symbols : {"'BUY','SELL'", "'SELL','BUY'"}) {
    const auto schema = schemaOf(
        arrayOf(record("T", field("side", sizes(symbols)) + field("text", "'string'") + field("number", "'long'"))));
    const Bytes data = binary(schema, "[" + items.substr(1) + "]");
    const AvroWriter<std::vector<shop::Trade>> writer(schema);
    EXPECT_EQ(writer.write(trades), data);
    std::vector<shop::Trade> reused(80, {shop::Side::BUY, std::string(66, '-')});
    AvroReader<std::vector<shop::Trade>>(schema).read(data, reused);
    EXPECT_EQ(writer.write(reused), data);
    if (generic.isNull()) generic = AvroReader<>(schema).read(data);
    EXPECT_EQ(AvroWriter<>(schema).write(generic), data);
    EXPECT_THAT(BAD_DATA(writer.write({{static_cast<shop::Side>(2)}})), HasSubstr("value[0].side: "));
  }
}

TEST(AvroCodec, ChecksTheStructAtConstruction) {
  const std::string cases[][2] = {
      {field("cents", "'string'") + kSize + kNote, "Order.cents: the schema's string does not match std::int64_t"},
      {kCents + kSize, "Order: record Order has no field \"note\""},
      {kCents + kSize + kNote + field("id", "'int'", "0"), "Order.id: KLAMM_AVRO_FIELDS(Order, ...) lacks this field"}};
  for (const auto& each : cases) {
    EXPECT_EQ(BAD_ARGUMENT(AvroWriter<Order>(orderWith(each[0]))), each[1]);
    EXPECT_EQ(BAD_ARGUMENT(AvroReader<Order>(orderWith(each[0]))), each[1]);
  }
  EXPECT_THAT(BAD_ARGUMENT(AvroWriter<Order>(orderWith(kCents + kSize + field("note", "'string'")))),
              HasSubstr("Order.note: the schema's string does not match an empty"));
  EXPECT_THAT(BAD_ARGUMENT(AvroReader<int>(schemaOf("['null','int']"))), HasSubstr("null does not match"));
  EXPECT_THAT(BAD_ARGUMENT(AvroReader<int>(schemaOf("'long'"))), HasSubstr("long does not match std::int32_t"));
  EXPECT_THAT(BAD_ARGUMENT(AvroReader<Size>(schemaOf(sizes("'SMALL','HUGE'")))), HasSubstr("lacks the symbol HUGE"));
  EXPECT_THAT(BAD_ARGUMENT(AvroWriter<Order>(schemaOf(kEvent))), HasSubstr("match by name"));
  EXPECT_THAT(BAD_ARGUMENT(AvroWriter<Millis>(schemaOf("{'type':'long','logicalType':'time-micros'}"))),
              HasSubstr("type for time-millis"));
}

TEST(AvroCodec, ReadsAStructFromAnotherVersion) {
  const auto old = orderWith(field("size", sizes("'LARGE','HUGE','SMALL'")) + field("gone", arrayOf("'string'")) +
                             field("cents", "['null','int']"));
  const auto reader = AvroReader<Order>(orderWith(kCents + kSize + kNote)).forWriter(old);
  const Order order = reader.read(binary(old, "{'size':'LARGE','gone':['a'],'cents':450}"));
  EXPECT_TRUE(order.cents == 450 && order.size == Size::LARGE && order.note == "none");
  EXPECT_EQ(BAD_DATA(reader.read(binary(old, "{'size':'HUGE','gone':[],'cents':1}"))),
            json("Order.size: enum Size has no symbol 'HUGE'"));
  EXPECT_EQ(BAD_DATA(reader.read(binary(old, "{'size':'SMALL','gone':[],'cents':null}"))),
            "Order.cents: the writer's null cannot be read as long");
}

const std::string kPrice = "{'type':'bytes','logicalType':'decimal','precision':6,'scale':2}";

TEST(AvroCodec, ReadsOnlyARecordWithItsNameOrAnAlias) {
  using shop::Paid;
  const auto named = [](const std::string& name) { return record(name, field("id", "'int'")); };
  const auto reader = AvroReader<Paid>(schemaOf(named("shop.Paid").insert(1, "'aliases':['Settled'],")));
  for (const char* name : {"shop.Paid", "old.Paid", "shop.Settled", "old.Settled"})
    EXPECT_EQ(reader.forWriter(schemaOf(named(name))).read(asBytes("\2")).id, 1) << name;
  EXPECT_THAT(MISMATCH(reader.forWriter(schemaOf(named("shop.Refunded"))).read(asBytes("\2"))),
              HasSubstr("record shop.Refunded is named shop.Paid"));
  EXPECT_EQ(reader.forWriter(schemaOf(kEvent)).read(asBytes("\2\2")).id, 1);
  EXPECT_THAT(MISMATCH(reader.forWriter(schemaOf(kEvent)).read(asBytes("\4\2"))), HasSubstr("Refunded"));
  const auto lines = [&](const char* name) { return orderWith(field("lines", arrayOf(named(name)))); };
  EXPECT_THAT(MISMATCH(AvroReader<>(lines("Paid")).forWriter(lines("Lost")).read(asBytes("\2\2"))),
              HasSubstr("Order.lines[0]: "));
}

struct Payment {
  std::int64_t at;
  std::optional<std::chrono::sys_time<std::chrono::microseconds>> due;
  Bytes amount;
  std::array<std::byte, 4> fee;
};
KLAMM_AVRO_FIELDS(Payment, at, due, amount, fee);

AvroSchema paymentWith(const std::string& timeType, int scale) {
  const std::string time = "{'type':'long','logicalType':'" + timeType + "'}";
  const std::string decimal = "'logicalType':'decimal','precision':9,'scale':" + std::to_string(scale) + "}";
  return schemaOf(record("Payment", field("at", time) + field("due", "['null'," + time + "]") +
                                        field("amount", "{'type':'bytes'," + decimal) +
                                        field("fee", "{'type':'fixed','name':'Fee','size':4," + decimal)));
}

TEST(AvroCodec, ConvertsUnitsAndScales) {
  const auto coarse = paymentWith("timestamp-millis", 2);
  const auto fine = paymentWith("timestamp-micros", 4);
  const Bytes data = binary(fine, "{'at':5999,'due':-1,'amount':0.01,'fee':-12.5}");
  const auto reader = AvroReader<Payment>(coarse).forWriter(fine);
  const Payment payment = reader.read(data);
  EXPECT_EQ(payment.at, 5);
  EXPECT_EQ(payment.due.value().time_since_epoch(), Millis(-1));
  EXPECT_EQ(fromAvroDecimal(payment.amount), 1);
  EXPECT_EQ(fromAvroDecimal(payment.fee), -1250);
  const Bytes rounded = AvroWriter<Payment>(coarse).write(payment);
  EXPECT_EQ(AvroWriter<>(coarse).write(AvroReader<>(coarse).forWriter(fine).read(data)), rounded);
  EXPECT_EQ(AvroWriter<Payment>(fine).write(AvroReader<Payment>(fine).forWriter(coarse).read(rounded)),
            binary(fine, "{'at':5000,'due':-1000,'amount':0.01,'fee':-12.5}"));
  EXPECT_EQ(BAD_DATA(reader.read(binary(fine, "{'at':0,'due':null,'amount':0.011,'fee':0}"))),
            "Payment.amount: the number does not fit a decimal with precision 9 and scale 2");
  const auto local = paymentWith("local-timestamp-millis", 2);
  EXPECT_THAT(MISMATCH(reader.forWriter(local).read(rounded)), HasSubstr("Payment.at: "));
  EXPECT_TRUE(coarse.incompatibilities(local).empty()) << "as in Confluent's registry";
}

TEST(AvroCodec, ErrorsQuoteNoValueAndNoKey) {
  const auto schema = orderWith(field("cards", "{'type':'map','values':'int'}", "{}") +
                                field("size", sizes("'SMALL'"), "'SMALL'") + field("price", kPrice, "'a'"));
  const AvroWriter<> writer(schema);
  EXPECT_EQ(BAD_DATA(writer.write(AvroValue::record({{"cards", AvroValue::map({{"4242", 424242424242}})}}))),
            "Order.cards[*]: the number is out of range for an int");
  EXPECT_EQ(BAD_DATA(writer.write(AvroValue::record({{"size", "4242"}}))),
            "Order.size: the text is not a symbol of enum Size");
  for (const char* input : {"{'cards':{'4242':'4242'}}", "{'cards':{'4242':1,'4242':1}}", "{'size':4242}",
                            "{'price':0.4242}", "{'price':'4242,0'}", "{'price':4242e999}", "{'size':'4242"}) {
    for (const JsonStyle style : {JsonStyle::Standard, JsonStyle::Readable})
      EXPECT_THAT(BAD_DATA(binary(schema, input, style)), ::testing::Not(::testing::ContainsRegex("4242|nothing")));
  }
}

TEST(AvroDecimal, IsNeitherTextNorEmpty) {
  for (const auto& schema : {schemaOf(kPrice), schemaOf("['null'," + kPrice + "]")}) {
    EXPECT_THAT(BAD_ARGUMENT(AvroWriter<std::string>(schema)), HasSubstr("does not match std::string"));
    EXPECT_THAT(BAD_DATA(AvroWriter<>(schema).write("12.34")), HasSubstr("but got string"));
    EXPECT_THAT(BAD_DATA(AvroWriter<Bytes>(schema).write({})), HasSubstr("at least one byte"));
    EXPECT_THAT(BAD_DATA(binary(schema, "'12.34'")), HasSubstr("without quotes"));
  }
  EXPECT_EQ(binary(schemaOf(kPrice), "'12'"), binary(schemaOf(kPrice), "125.94"));
}

TEST(AvroDecimal, ConvertsNumbersExactly) {
  EXPECT_EQ(textOf(toAvroDecimal(-129)), "\xFF\x7F");
  EXPECT_EQ(textOf(toAvroDecimal(-128, 3)), "\xFF\xFF\x80");
  for (const std::int64_t value : {INT64_MIN, INT64_MAX}) EXPECT_EQ(fromAvroDecimal(toAvroDecimal(value, 16)), value);
  EXPECT_THAT(BAD_ARGUMENT(toAvroDecimal(128, 1)), HasSubstr("does not fit"));
  EXPECT_THAT(BAD_ARGUMENT(fromAvroDecimal(asBytes("123456789"))), HasSubstr("64 bits"));
  const auto schema = schemaOf(kPrice);
  for (const auto& [text, unscaled] :
       {std::pair("9999.99", 999999), {"-0.070", -7}, {"-0.0", 0}, {"1.5E+2", 15000}, {"10e-3", 1}})
    EXPECT_EQ(fromAvroDecimal(AvroReader<Bytes>(schema).read(binary(schema, text))), unscaled);
  for (const char* text : {"10000", "0.001", "1e-99999999999"})
    EXPECT_THAT(BAD_DATA(binary(schema, text)), HasSubstr("does not fit"));
  const auto wide = schemaOf("{'type':'fixed','name':'F','size':10,'logicalType':'decimal','precision':22,'scale':2}");
  EXPECT_EQ(textOf(binary(wide, "-184467440737095516.17")), "\xFF\xFE" + std::string(8, '\xFF'));
}

TEST(AvroCodec, OnlyTheToolsRefuseBytesAfterTheValue) {
  EXPECT_EQ(AvroReader<int>(schemaOf("'int'")).read(asBytes("\2\4\4")), 1);
  EXPECT_THAT(shown(schemaOf("'int'"), asBytes("\2\4\4")), HasSubstr("2 bytes follow"));
}

TEST(AvroCodec, RefusesBadValuesAndKeepsTheOutput) {
  const AvroWriter<Order> writer(orderWith(kNote + kSize + field("cents", "'int'")));
  Bytes out(5);
  EXPECT_EQ(BAD_DATA(writer.write({1LL << 31, Size::SMALL, std::string(600, 'x')}, out)),
            "Order.cents: the number is out of range for an int");
  EXPECT_THAT(BAD_DATA(writer.write({}, out)), HasSubstr("no enumerator with this value"));
  for (std::size_t size = 1; size < 20; ++size)
    for (std::size_t at = 0; at < size; ++at)
      EXPECT_EQ(BAD_DATA(writer.write({1, Size::SMALL, std::string(size, 'x').replace(at, 1, "\xFF")}, out)),
                "Order.note: the string is not valid UTF-8");
  EXPECT_EQ(out, Bytes(5));
  EXPECT_THAT(BAD_DATA(AvroWriter<std::uint64_t>(schemaOf("'long'")).write(1ULL << 63)), HasSubstr("out of range"));
}

TEST(AvroCodec, RoundsNumbersToTheirType) {
  const auto floats = schemaOf(arrayOf("'float'"));
  EXPECT_EQ(AvroWriter<std::vector<double>>(floats).write({1e-50}), binary(floats, "[0]"));
  EXPECT_EQ(AvroWriter<std::vector<int>>(floats).write({20'000'001}), binary(floats, "[2e7]"));
  EXPECT_EQ(BAD_DATA(AvroWriter<std::vector<double>>(floats).write({1e60})),
            "value[0]: the number is out of range for a float");
  const AvroWriter<double> real(schemaOf("'double'"));
  EXPECT_EQ(AvroWriter<std::int64_t>(schemaOf("'double'")).write(INT64_MAX), real.write(0x1p63));
}

TEST(AvroCodec, TruncatesAFinerTimeTowardsThePast) {
  using std::chrono::nanoseconds;
  const auto schema =
      schemaOf(record("Tick", field("at", "{'type':'long','logicalType':'timestamp-millis'}") +
                                  field("time", "['null',{'type':'int','logicalType':'time-millis'}]")));
  const AvroWriter<shop::Tick> writer(schema);
  const Bytes data =
      writer.write({std::chrono::sys_time<nanoseconds>(nanoseconds(-1)), std::chrono::microseconds(1999)});
  EXPECT_EQ(data, binary(schema, "{'at':-1,'time':1}"));
  const AvroReader<shop::Tick> reader(schema);
  EXPECT_EQ(reader.read(data).at.time_since_epoch(), Millis(-1));
  EXPECT_EQ(reader.read(data).time, Millis(1));
  EXPECT_EQ(BAD_DATA(reader.read(binary(schema, "{'at':10000000000000,'time':null}"))),
            "Tick.at: the number is out of range for the C++ type");
  EXPECT_THAT(BAD_ARGUMENT(AvroWriter<std::chrono::local_time<nanoseconds>>(
                  schemaOf("{'type':'long','logicalType':'timestamp-millis'}"))),
              HasSubstr("does not match"));
}

TEST(AvroCodec, RefusesDamagedData) {
  const std::string cases[][3] = {{"'boolean'", "\2", "0 or 1"},
                                  {"'int'", "\x80\x80\x80\x80\x10", "range for an int"},
                                  {"'long'", std::string(11, '\x80'), "64 bits"},
                                  {"'string'", "\1", "ends too early"},
                                  {"['null']", "\2", "index is out of range"},
                                  {sizes("'A'"), "\1", "index is out of range"}};
  for (const auto& each : cases) {
    EXPECT_THAT(BAD_DATA(AvroReader<>(schemaOf(each[0])).read(asBytes(each[1]))), HasSubstr(each[2]));
    EXPECT_THAT(shown(schemaOf(each[0]), asBytes(each[1])), HasSubstr(each[2]));
  }
}

TEST(AvroValue, IsWrittenByNameWithConversionsAndDefaults) {
  const auto schema = orderWith(kCents + kSize + kNote + field("event", kEvent, "null"));
  const AvroWriter<> writer(schema);
  auto order = AvroValue::record({{"size", "LARGE"}});
  EXPECT_EQ(BAD_DATA(writer.write(order)), "Order.cents: the field is missing and has no default");
  order.set("cents", 4.5);
  EXPECT_EQ(BAD_DATA(writer.write(order)), "Order.cents: expected long, but got double");
  order["cents"] = 450;
  order.set("event", AvroValue::record({{"id", 1}}, "Refunded"));
  EXPECT_EQ(writer.write(order), binary(schema, "{'cents':450,'size':'LARGE','event':{'Refunded':{'id':1}}}"));
  order.set("note", nullptr);
  EXPECT_EQ(AvroReader<>(schema).read(writer.write(order)), order);
  order.set("typo", true);
  EXPECT_EQ(BAD_DATA(writer.write(order)), json("Order: record Order has no field 'typo'"));
}

TEST(AvroValue, CopiesAreIndependentAndMisuseThrows) {
  const auto original = AvroValue::record({{"m", AvroValue::map({{"a", AvroValue::array({1, "x"})}})}});
  AvroValue copy = original;
  copy["m"]["a"].append(0.5F);
  EXPECT_NE(copy, original);
  copy["m"].set("b", nullptr);
  copy.set("n", false);
  EXPECT_TRUE(original.keys().size() == 1 && original["m"].keys().size() == 1);
  copy = std::move(copy["m"]);
  EXPECT_EQ(copy.toString(), json("{'a':[1,'x',0.5],'b':null}"));
  EXPECT_EQ(std::format("{}", copy), copy.toString());
  EXPECT_EQ(BAD_ARGUMENT(copy["c"]), "the Avro map does not contain the key");
  EXPECT_EQ(BAD_ARGUMENT(original["c"]), json("the Avro record does not contain 'c'"));
  EXPECT_EQ(BAD_ARGUMENT(copy["a"][3]), "the Avro array has no item 3; its size is 3");
  EXPECT_EQ(BAD_ARGUMENT(copy["a"][0].asString()), "the Avro value has the type int, not string");
}

}  // namespace
}  // namespace klamm::avro::testing
