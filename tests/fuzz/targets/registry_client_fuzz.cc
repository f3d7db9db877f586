// Reads the input as a record in both wire forms, as a .proto file, and as a schema registry's responses:
// "STATUS BODY" on each line.

#include "base/encoding.h"
#include "base/text.h"
#include "fuzz/targets/fuzz.h"
#include "serdes/message_check.h"
#include "support/fakes/scripted_registry.h"

namespace klamm::fuzz {
namespace {

using namespace serdes;

void checkFrame(Result<Frame> frame) {
  std::vector<std::int32_t> path, pathAgain;
  if (!frame) {
    demandTyped(frame.error());
    return;
  }
  if (!frame->takeMessagePath(&path)) return;
  const SchemaId id = frame->id();
  const auto tag = SchemaTag::of({id.number, id.guid ? uuidText(*id.guid) : ""},
                                 id.guid ? WireForm::Header : WireForm::Prefix, path);
  auto again = readFrame(BytesView(tag->bytes), {});
  demand(again && again->takeMessagePath(&pathAgain) && again->id() == id && pathAgain == path, "a tag changed");
}

void checkResponses(std::uint8_t choice, std::string_view lines) {
  test::ScriptedRegistry registry;
  bool deniedTheId = false;
  registry.otherwise = [&](const HttpRequest& request) {
    const std::string line(lines.substr(0, lines.find('\n')));
    lines.remove_prefix(std::min(lines.size(), line.size() + 1));
    if (request.url.ends_with("/ids/99"))
      deniedTheId = line.starts_with("404") && line.find("40403") != std::string::npos;
    return registry.status(parseDecimal<long>(line.substr(0, 3)).value_or(200), line.size() < 3 ? "" : line.substr(3));
  };
  const auto client = detail::RegistryState::of(registry.connect({{"max.retries", 1}})).client;
  RegistryCall call = client->call();
  if (choice < 4) {
    const WriterSettings settings{.form = WireForm::Header, .choice = static_cast<WriterSettings::Choice>(choice)};
    const auto found = client->writerSchema(
        {.settings = settings, .subject = "s", .schema = Schema(), .imports = {{"import", Schema()}}});
    if (found) static_cast<void>(SchemaTag::of((*found)->registered, settings.form, {}));
  } else if (choice == 4) {
    static_cast<void>(call.subjects() && call.remove("s", {}, /*permanent=*/false) && call.compatibility("s"));
  } else if (const auto found = client->schemaOf({99}); !found) {
    const ErrorCode code = found.error().code();
    demand(deniedTheId || code == ErrorCode::RegistryUnavailable || code == ErrorCode::RegistryAccessFailed,
           "a registry's failure blames the record:", found.error().context());
  }
}

}  // namespace

void run(BytesView input) {
  checkFrame(readFrame(std::nullopt, input));
  checkFrame(readFrame(input, {}));
  const ProtoOutline outline(asText(input));
  static_cast<void>(outline.find(outline.nameAt({0, 0}), /*countsImplicit=*/true));
  Input fields(input);
  const std::uint8_t choice = fields.byte() % 8;
  checkResponses(choice, asText(fields.rest()));
}

}  // namespace klamm::fuzz
