#pragma once
// Checks the form of a peer's Kerberos tokens, so that MIT Kerberos parses only what SASL's GSSAPI needs.
//
//     framed (RFC 2743)           0x60 | length | OID of Kerberos 5 | token id (2 bytes) | body
//     context token (RFC 4121)    framed. The body is an AP-REQ (id 1), an AP-REP (id 2) or a KRB-ERROR (id 3) in DER
//     wrap token (RFC 4121)       05 04 | flags | ff | checksum size (2 bytes) | 10 more bytes | payload and checksum
//     wrap token (RFC 1964)       framed, with the id 02 01. signing (2 bytes) | sealing (2 bytes) | ff ff | ...
//
// Threading: any thread.

#include <string_view>

namespace klamm::security::kerberos {

/// Returns true for a client's first message, which has its ticket.
[[nodiscard]] bool isRequestToken(std::string_view token);
/// Returns true for the broker's proof or refusal.
[[nodiscard]] bool isReplyToken(std::string_view token);
/// Returns true for a wrap token that is signed but not encrypted, as RFC 4752 requires. An encrypted one can abort the
/// library, if a broker has chosen an RC4 key of the wrong size.
[[nodiscard]] bool isSignedToken(std::string_view token);

}  // namespace klamm::security::kerberos
