#include <algorithm>

#include "unit/schemas/schemas.h"

namespace klamm::formats::test {
namespace {

std::string doubleQuoted(std::string text) {
  std::replace(text.begin(), text.end(), '\'', '"');
  return text;
}

Parsed jsonSchema(const std::string& members, const Imports& imports = {}) {
  return parsed(SchemaType::Json, doubleQuoted("{" + members + "}"), imports);
}

constexpr Change kJsonChanges[] = {
    {"'type':'integer'", "'type':'number'", "OK", "#: the writer allows number, but the reader only integer"},
    {"'type':'string'", "'type':['null','string']", "OK", "allows null or string"},
    {"'type':'string'", "'oneOf':[{'type':'null'},{'type':'string'}]", "OK", "allows null"},
    {"'type':['null','string']", "'anyOf':[{'type':'string'},{'type':'null'}]", "OK", "OK"},
    {"'not':{'const':1,'title':'a'}", "'not':{'const':1.0},'description':'b','x':1", "OK", "OK"},
    {"", "'properties':{'a':{'type':'string'}}", "adds property 'a', which can have any value", "OK"},
    {"", "'properties':{'a':{'title':'any'}}", "OK", "OK"},
    {"'additionalProperties':false", "'additionalProperties':false,'properties':{'a':{'type':'string'}}", "OK",
     "property 'a', but the reader's closed"},
    {"'additionalProperties':{'type':'string'}",
     "'additionalProperties':{'type':'string'},'properties':{'a':{'type':'string'}}", "OK", "OK"},
    {"'additionalProperties':false", "", "OK", "#/additionalProperties"},
    {"'properties':{'title':{'type':'string'}}", "'properties':{'title':{'type':'null'}}", "#/properties/title",
     "#/properties/title"},
    {"'required':['a']", "'required':['b','a']", "requires property 'b'", "OK"},
    {"", "'required':['a'],'properties':{'a':{'default':1}}", "OK", "OK"},
    {"'patternProperties':{'^s_':{'type':'string'}}", "'properties':{'s_a':{'type':'string'}}", "OK",
     "#/patternProperties/^s_"},
    {"'patternProperties':{'(?=a)':{}}", "'properties':{'b':{}}", "NONE", "NONE"},
    {"'propertyNames':{'maxLength':3}", "'propertyNames':{'type':'string'}", "OK", "#/propertyNames"},
    {"'properties':{'a':{}},'additionalProperties':false", "'propertyNames':{'maxLength':1}", "OK", "additional"},
    {"'properties':{'ab':{}},'additionalProperties':false", "'propertyNames':{'maxLength':1}", "Names", "additional"},
    {"'dependencies':{'a':['b','c']}", "'dependencies':{'a':['b']}", "OK", "'c' together with 'a'"},
    {"'enum':['a',1]", "'enum':[1.0,'b','a']", "OK", "allows \"b\""},
    {"'const':'ab'", "'type':'string','maxLength':2,'pattern':'b$'", "OK", "restricts the values"},
    {"'minimum':2", "'minimum':1", "OK", "\"minimum\" is 1 for the writer, but 2"},
    {"'exclusiveMaximum':5", "'maximum':5", "OK", "5 (exclusive)"},
    {"'exclusiveMaximum':5", "'maximum':5,'exclusiveMaximum':true", "OK", "OK"},
    {"'type':'integer','exclusiveMinimum':0", "'type':'integer','minimum':1", "OK", "OK"},
    {"'maxLength':5", "'minLength':0", "OK", "\"maxLength\" is none"},
    {"'multipleOf':0.3", "'multipleOf':0.1", "OK", "multiple of 0.3"},
    {"'pattern':'a'", "'pattern':'b'", "NONE", "NONE"},
    {"'uniqueItems':true", "", "OK", "unique"},
    {"'items':{'type':'integer'}", "'items':{'type':'number'}", "OK", "#/items:"},
    {"'items':[{}],'additionalItems':false", "'prefixItems':[{},{'type':'null'}],'items':false", "OK", "#/items/1"},
    {"'allOf':[{'minimum':1},{'maximum':2}]", "'allOf':[{'maximum':2}]", "OK", "minimum"},
    {"'oneOf':[{'required':['a']},{'required':['b']}]",
     "'oneOf':[{'required':['c']},{'required':['b']},{'required':['a']}]", "OK", "no alternative"},
    {"'oneOf':[{'minimum':1},{'maximum':2}]", "'anyOf':[{'minimum':1},{'maximum':2}]", "OK", "NONE"},
    {"'if':{'const':1},'then':false", "'if':{'const':2},'then':false", "NONE", "NONE"},
    {"'if':{'const':1},'then':false,'maximum':3", "'if':{'const':1},'then':false", "OK", "maximum"},
    {"'unevaluatedProperties':false,'properties':{'a':{}}", "'unevaluatedProperties':false", "NONE", "NONE"},
    {"'items':{'$ref':'#'},'maxItems':1", "'items':{'$ref':'#'},'maxItems':2", "OK", "maxItems"},
    {"'$ref':'#/x/a~1b%20','x':{'a/b ':{'type':'integer'}}",
     "'$ref':'#n','$defs':{'b':{'$anchor':'n','type':'number'}}", "OK", "only integer"},
    {"'$ref':'http://a/b'", "'$ref':'http://a/c'", "NONE", "NONE"},
    {"'$ref':'#/s','s':{'type':'string'},'maxLength':1", "'type':'string','maxLength':1", "maxLength", "OK"},
    {"'$schema':'http://json-schema.org/draft-07/schema#','$ref':'#/not','not':{},'maxLength':1", "'maxLength':1",
     "maxLength", "OK"},
    {"'$schema':'https://json-schema.org/draft/2019-09/schema','$ref':'#/s','s':{},'maxLength':1", "'maxLength':2",
     "OK", "maxLength"},
    {"'maximum':9223372036854775807", "'maximum':9223372036854775806", "but 9223372036854775806 for", "OK"},
    {"'const':-9223372036854775807", "'multipleOf':2", "multiple of 2", "restricts"},
    {"'$ref':'#'", "'type':'null'", "NONE", "NONE"},
};

TEST(JsonFormat, JudgesChanges) {
  for (const Change& change : kJsonChanges) expectVerdicts(change, jsonSchema(change.before), jsonSchema(change.after));
}

TEST(JsonFormat, ComparesReferencedSchemas) {
  for (const char* name : {"../c.json", "http://a/c.json"}) {
    const auto with = [&](const std::string& type) {
      return jsonSchema("'$id':'http://a/b/main.json','items':{'$ref':'../c.json#/$defs/x'}",
                        {{name, doubleQuoted("{'$defs':{'x':{'$ref':'#/$defs/y'},'y':{'type':'" + type + "'}}}")}});
    };
    expectVerdicts({.before = name, .after = name, .backward = "OK", .forward = "#/items: the writer allows number"},
                   with("integer"), with("number"));
  }
}

TEST(JsonFormat, BoundsItsWork) {
  const auto chain = [](int length, const std::string& type) {
    return jsonSchema("'$ref':'#/d0'," +
                      times(length, "'d%':{'type':'object','properties':{'a':{'$ref':'#/d^'},'b':{'$ref':'#/d^'}}},") +
                      "'d" + std::to_string(length) + "':{'type':'" + type + "'}");
  };
  expectVerdicts({.before = "2^40 paths", .after = "", .backward = "OK", .forward = "only integer"},
                 chain(40, "integer"), chain(40, "number"));
  EXPECT_THAT(verdict(chain(100, "number"), chain(100, "integer")), HasSubstr("NONE"));
  EXPECT_THAT(verdict(jsonSchema("'minimum':1"), jsonSchema("'allOf':[" + times(60, "{'anyOf':[{},{}]},") + "{}]")),
              HasSubstr("NONE"));
}

TEST(JsonFormat, RefusesMalformedSchemas) {
  for (const auto& [text, error] : Table{{"{", "line 1"},
                                         {"[]", "# must be an object"},
                                         {"{'properties':{'a':{'type':'int'}}}", "#/properties/a/type must be"},
                                         {"{'anyOf':[{},1]}", "#/anyOf/1 must be"},
                                         {"{'required':'a'}", "array of strings"},
                                         {"{'$ref':'#/a'}", "does not exist"},
                                         {"{'$ref':'a.json'}", "no reference with that name"},
                                         {times(200, "{'not':") + "{}" + times(200, "}"), "128"}})
    EXPECT_THAT(refusal(SchemaType::Json, doubleQuoted(text)), HasSubstr(error));
}

TEST(JsonFormat, KeepsOrderAndDigits) {
  const auto schema = jsonSchema(" 'title': 'T',\n 'maximum': 1.50");
  EXPECT_EQ(schema->text(/*normalize=*/false), R"({"title":"T","maximum":1.50})");
  EXPECT_EQ(schema->text(/*normalize=*/true), R"({"maximum":1.50,"title":"T"})");
  EXPECT_EQ(jsonSchema("'b':0,'a':[1e3,1.5e1,0.0000001,1e-6,-0.0,-120e-1,0e2],'b':1")->text(/*normalize=*/false),
            R"({"b":1,"a":[1E+3,15,1E-7,0.000001,0.0,-12.0,0E+2]})")
      << "as Jackson prints it";
  EXPECT_EQ(schema->recordName({}), "T");
  const std::string line = R"({"z":[-0,1E2,123456789012345678901234567890],"a":"\" \\"})";
  EXPECT_EQ(decoded(schema, "\xEF\xBB\xBF {\r\n\t" + line.substr(1) + "\n"), line);
  EXPECT_EQ(encoded(schema, line + " "), line);
  EXPECT_THAT(decoded(schema, line, line.size() - 1), HasSubstr("longer than"));
  for (const std::string& bad : {std::string("1 2"), std::string(), std::string("1\0x", 3), std::string("\"\xff\"")})
    EXPECT_THAT(decoded(schema, bad), HasSubstr("invalid JSON"));
}

}  // namespace
}  // namespace klamm::formats::test
