#pragma once
// How the console consumer prints a record: Kafka's DefaultMessageFormatter.

#include <klamm/consumer_records.h>

#include <string>

#include "common/client_config.h"
#include "common/terminal.h"
#include "schemas/decoder.h"

namespace klamm::tools {

/// Prints the fields that print.* selects, in this order, separated by key.separator and ending with line.separator:
///
///     CreateTime:1700000000000  Partition:0  Offset:7  Delivery:..  Epoch:..  h1:v1,h2:v2  key  value
///
/// Threading: one thread.
class RecordFormatter {
 public:
  using Record = ConsumerRecord<BytesView, BytesView>;

  /// Warns about unknown properties. Throws UsageError for an unknown deserializer. `decoder` applies to the key and
  /// value unless they have a deserializer. With `requiresSchema`, data without a schema cannot be printed.
  explicit RecordFormatter(const PropertyMap& properties, schemas::Decoder* decoder = nullptr,
                           bool requiresSchema = false);

  void print(const Record& record, Output& out) const;

  enum class FieldFormat { Bytes, Escaped, Text, Uuid, Short, Int, Long, Float, Double, Boolean, Nothing };

 private:
  /// Returns the text of a key or value, followed by its schema's id if that is wanted.
  [[nodiscard]] std::string decode(const Record& record, SerializationRole role) const;
  void printFields(const Record& record, Output& out) const;
  void printField(FieldFormat format, std::optional<BytesView> bytes, Output& out) const;
  void printHeaders(const HeadersView& headers, Output& out) const;

  schemas::Decoder* decoder_;
  bool requiresSchema_;
  mutable bool hasWarned_ = false;
  bool decodesKey_ = false;
  bool decodesValue_ = false;
  bool schemaIds_ = false;
  std::string schemaIdSeparator_;
  bool timestamp_ = false;
  bool partition_ = false;
  bool offset_ = false;
  bool delivery_ = false;
  bool epoch_ = false;
  bool headers_ = false;
  bool key_ = false;
  bool value_ = true;
  std::string keySeparator_;
  std::string lineSeparator_;
  std::string headersSeparator_;
  std::string nullLiteral_;
  FieldFormat keyFormat_ = FieldFormat::Bytes;
  FieldFormat valueFormat_ = FieldFormat::Bytes;
  FieldFormat headerFormat_ = FieldFormat::Bytes;
};

}  // namespace klamm::tools
