#include "serdes/json_validator.h"

#include <gmock/gmock.h>

#include <span>

#include "support/fixtures/table.h"

namespace klamm::test {
namespace {

std::span<const JsonTree> itemsInColumn(const JsonTree& row, std::string_view column) {
  const JsonTree* cell = row.find(column);
  return cell ? std::span(cell->items) : std::span<const JsonTree>();
}

void expectValidation(const serdes::JsonValidator& validate, std::span<const JsonTree> values,
                      const std::string& outcome) {
  for (const JsonTree& value : values) {
    std::string text;
    value.print(text);
    const Status status = validate(text);
    EXPECT_THAT(status ? "no failure" : status.error().context(), testing::HasSubstr(outcome)) << text;
  }
}

TEST(JsonValidator, FollowsTheSharedTable) {
  for (const JsonTree& row : readTable("json_validation")) {
    SCOPED_TRACE(cellText(row, "name"));
    serdes::SchemaSource source{SchemaType::Json, cellJson(row, "schema")};
    for (const JsonTree& reference : itemsInColumn(row, "references")) {
      source.imports.push_back({reference.key});
      reference.print(source.imports.back().text);
    }
    const auto validate = serdes::jsonValidator(source);
    const bool isRefused = cellJson(row, "refused_by").find("cpp") != std::string::npos;
    EXPECT_EQ(!validate, isRefused);
    if (!validate) continue;
    const std::string mismatch = "does not match its JSON schema at " + cellText(row, "path");
    expectValidation(*validate, itemsInColumn(row, "valid"), "no failure");
    expectValidation(*validate, itemsInColumn(row, "valid_only_in_cpp"), "no failure");
    expectValidation(*validate, itemsInColumn(row, "invalid"), mismatch);
    expectValidation(*validate, itemsInColumn(row, "valid_only_in_python"), mismatch);
  }
}

}  // namespace
}  // namespace klamm::test
