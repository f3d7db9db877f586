// The public classes, which turn errors into exceptions.

#include "avro/codec.h"

#include <memory>
#include <utility>

#include "avro/avro.h"
#include "avro/decimal.h"
#include "base/read_text.h"

namespace klamm {

AvroSchema AvroSchema::parse(std::string_view text, const std::vector<std::string_view>& imports,
                             AvroValidation validation) {
  std::vector<avro::Import> numbered;
  for (const std::string_view import : imports)
    numbered.push_back({import, "import " + std::to_string(numbered.size() + 1)});
  const std::string utf8 = valueOrThrow(checkedText(std::string(text), "the schema", ErrorCode::IllegalArgument));
  return valueOrThrow(avro::parseSchema(utf8, numbered, validation));
}

AvroType AvroSchema::type() const noexcept { return state_->root->type; }

const std::string& AvroSchema::fullName() const noexcept { return state_->fullName; }

std::string AvroSchema::toString() const { return avro::printSchema(*this, /*normalize=*/false); }

std::vector<std::string> AvroSchema::incompatibilities(const AvroSchema& writer) const {
  return avro::ResolutionPlan(writer, *this).incompatibilities();
}

Bytes toAvroDecimal(std::int64_t unscaled, std::size_t size) {
  return valueOrThrow(avro::decimalBytes(std::to_string(unscaled), size));
}

std::int64_t fromAvroDecimal(BytesView bytes) {
  if (bytes.empty()) throwError({ErrorCode::IllegalArgument, "the decimal has no bytes"});
  std::int64_t value = bytes[0] >= std::byte{0x80} ? -1 : 0;
  for (const std::byte byte : bytes) {
    if (__builtin_mul_overflow(value, 256, &value))
      throwError({ErrorCode::IllegalArgument, "the decimal exceeds 64 bits"});
    value += static_cast<std::int64_t>(byte);
  }
  return value;
}

namespace detail {

struct AvroPlanState : avro::ResolutionPlan {
  using ResolutionPlan::ResolutionPlan;
};

UntypedAvroWriter::UntypedAvroWriter(AvroShape::Describe type, const AvroSchema& schema)
    : binding_(valueOrThrow(avro::bindType(type, schema, avro::Direction::Write))) {}

void UntypedAvroWriter::write(const void* value, Bytes& out) const {
  if (const Status status = avro::encode(binding_->bindings.front(), value, out); !status) throwError(status.error());
}

UntypedAvroReader::UntypedAvroReader(AvroShape::Describe type, const AvroSchema& schema, AvroLimits limits)
    : binding_(valueOrThrow(avro::bindType(type, schema, avro::Direction::Read))),
      plan_(std::make_shared<AvroPlanState>(schema, schema)),
      limits_(limits) {}

UntypedAvroReader UntypedAvroReader::forWriter(const AvroSchema& writer) const {
  UntypedAvroReader reader = *this;
  reader.plan_ = std::make_shared<AvroPlanState>(writer, binding_->schema);
  return reader;
}

void UntypedAvroReader::read(BytesView bytes, void* value) const {
  if (const Status status = avro::decode(plan_->root(), binding_->bindings.front(), bytes, limits_, value); !status)
    throwError(status.error());
}

}  // namespace detail
}  // namespace klamm
