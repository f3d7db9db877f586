#pragma once
// Converts between C++ values and binary data. Failures are SerializationFailed, with the field's path.

#include "avro/binding.h"
#include "avro/plan.h"
#include "base/result.h"

namespace klamm::avro {

/// Appends the value. Leaves `out` unchanged after a failure.
[[nodiscard]] Status encode(const Binding& binding, const void* value, Bytes& out);
/// Overwrites the value. The binding must belong to the step's reader.
[[nodiscard]] Status decode(const ResolutionStep& step, const Binding& binding, BytesView data, AvroLimits limits,
                            void* value);

}  // namespace klamm::avro
