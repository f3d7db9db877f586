#pragma once
// The table that decides what happens to each key of librdkafka and of old Kafka clients. A key that means the same in
// Java has no row. `./dev docs` writes the rows into docs/config/librdkafka.md.

#include <klamm/config.h>

#include <span>
#include <string>
#include <string_view>

namespace klamm::client {

enum class KeyAction {
  Fallback,  ///< sets `target`, unless that is set too
  Alias,     ///< sets `target`, and must not contradict it
  Login,     ///< sets the option `target` of sasl.jaas.config
  Apply,     ///< has no equivalent in Java, so the client reads it under this name
  Shared,    ///< is Java's key too, and has Java's meaning
  Refuse,    ///< fails, unless `target` is set too
  Ignore,    ///< logs a warning
  Obsolete,  ///< like Ignore, but librdkafka does not have it
};

/// One row of the table. All lists are separated by ", ". Threading: immutable.
struct ForeignKey {
  std::string_view names = {};
  KeyAction action = KeyAction::Ignore;
  unsigned clients = 0;  ///< bits of ClientKind; the other clients ignore the key
  std::string_view target = {};
  std::string_view advice = {};
  std::string_view redundant = {};  ///< the values that ask for what Klamm does anyway, or * for all
  std::string_view spellings = {};  ///< pairs of librdkafka's value and Java's, such as smallest=earliest

  [[nodiscard]] bool isFor(ClientKind client) const noexcept { return (clients & static_cast<unsigned>(client)) != 0; }
  [[nodiscard]] bool isRenamed() const noexcept { return action == KeyAction::Fallback || action == KeyAction::Alias; }
  [[nodiscard]] bool isRedundant(std::string_view value) const;
  /// Returns Java's spelling of a value. Returns other values unchanged.
  [[nodiscard]] std::string javaSpelling(std::string_view value) const;
};

[[nodiscard]] std::span<const ForeignKey> foreignKeys() noexcept;
/// Returns null if the key has no row.
[[nodiscard]] const ForeignKey* findForeignKey(std::string_view name) noexcept;
/// Returns true for a key that Klamm applies, although only librdkafka has it.
[[nodiscard]] bool isLibrdkafkaKey(std::string_view name) noexcept;
/// Replaces librdkafka's spelling of a shared key's value with Java's. Returns other values unchanged.
[[nodiscard]] std::string sharedKeyValue(std::string_view name, std::string_view value);

}  // namespace klamm::client
