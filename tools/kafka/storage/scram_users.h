#pragma once
// Reads the users in the --add-scram options of `storage format`.

#include <cstdint>
#include <vector>

#include "common/arguments.h"
#include "protocol/records/user_scram_credential_record.h"

namespace klamm::tools {

/// Returns a record for each option of the form MECHANISM=[name=USER,password=PASSWORD,...]. Throws ToolError, whose
/// message quotes nothing that could be part of a password.
[[nodiscard]] std::vector<protocol::UserScramCredentialRecord> planUsers(const Arguments& arguments,
                                                                         std::int16_t metadataLevel);

}  // namespace klamm::tools
