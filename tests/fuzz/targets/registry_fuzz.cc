// The schema registry's core. Each line is a stored record if it starts with '{', and otherwise a request.

#include <map>
#include <sstream>

#include "fuzz/targets/fuzz.h"
#include "registry/api.h"
#include "support/fakes/registry_requests.h"

namespace klamm::fuzz {

void run(BytesView input) {
  constexpr int kMaxLines = 24;
  registry::State state;
  std::map<std::int32_t, Schema> everGiven;
  std::istringstream lines(std::string(reinterpret_cast<const char*>(input.data()), input.size()));
  std::string line;
  for (int count = 0; count < kMaxLines && std::getline(lines, line); ++count) {
    if (line.starts_with('{')) {
      if (const Status applied = state.apply(line); !applied) demandTyped(applied.error());
    } else {
      const auto request = test::requestOf(line);
      const auto [response, record] = registry::respond(state, request);
      const auto early = registry::respondFromMemory(state, request);
      demand(!early || (early->body == response.body && record.empty()), "memory gives another response", line);
      demand(record.empty() || request.method != "GET", "a GET changes the state", line);
      demand(record.empty() || state.apply(record), "the registry cannot replay its own record", record);
    }
    for (const auto& [id, stored] : state.schemas) {
      demand(everGiven.emplace(id, stored.schema).first->second == stored.schema, "an id has two schemas", line);
      for (const auto& [subject, version] : stored.uses)
        demand(state.subjects.at(subject).at(version).id == id, "a version has another id", line);
      for (const SchemaReference& reference : stored.schema.references)
        demand(state.find(reference.subject, reference.version) != nullptr, "a reference is broken", line);
    }
  }
}

}  // namespace klamm::fuzz
