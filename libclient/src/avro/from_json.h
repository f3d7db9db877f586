#pragma once
// Encodes the defaults in a schema, which are written in JSON.

#include <cstddef>

#include "avro/schema.h"
#include "base/result.h"

namespace klamm::avro {

/// Encodes a field's default, which may contain other defaults. Takes the work from `budget`, and fails with a budget
/// of 0 if it does not suffice.
[[nodiscard]] Status encodeDefault(const Node& record, const Field& field, std::size_t& budget, Bytes& out);

}  // namespace klamm::avro
