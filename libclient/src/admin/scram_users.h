#pragma once
// Describes and changes the SCRAM credentials of users (KIP-554).

#include <map>
#include <string>
#include <vector>

#include "admin/call.h"
#include "admin/result_collector.h"

namespace klamm::admin {

void describeUserScramCredentials(Router& router, std::vector<std::string> users, const AdminOptions& options,
                                  OutcomeCallback<std::map<std::string, std::vector<ScramCredentialInfo>>> done);
void alterUserScramCredentials(Router& router, std::vector<UserScramCredentialAlteration> alterations,
                               const AdminOptions& options, TextOutcomes done);

}  // namespace klamm::admin
