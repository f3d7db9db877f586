#pragma once
// The console's use of a schema registry.

#include "inspect/record_search.h"
#include "schemas/decoder.h"
#include "ui/console.h"
#include "ui/json.h"

namespace klamm::tools::ui {

/// Returns the client settings with short default timeouts, because a page waits for the registry.
[[nodiscard]] PropertyMap registryProperties(const ConsoleOptions& options);

/// Returns the text of the schema with this number or GUID.
[[nodiscard]] Json schemaJson(const ConsoleOptions& options, const std::string& id);
/// Returns the latest versions of a topic's two subjects.
[[nodiscard]] Json latestSchemasJson(const ConsoleOptions& options, const std::string& topic);

/// Decodes the fields of one page within a time limit. Threading: one thread.
class PageDecoder {
 public:
  /// `decoder` may be null.
  PageDecoder(schemas::Decoder* decoder, Millis timeout)
      : decoder_(decoder), deadline_(systemClock().now() + timeout) {}

  /// Returns the decoded text. Adds the schema, or the reason why there is no text, to `field`.
  [[nodiscard]] std::optional<std::string> decode(const inspect::FoundRecord& record, SerializationRole role,
                                                  Json& field);

 private:
  schemas::Decoder* decoder_;
  TimePoint deadline_;
  std::string registryFailure_;
};

}  // namespace klamm::tools::ui
