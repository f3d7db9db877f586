#pragma once
// Tells a certificate without a subject from a missing certificate.

namespace klamm::net {

/// Stands for the empty subject of a certificate that has only alternative names.
inline constexpr const char* kEmptySubject = " ";

}  // namespace klamm::net
