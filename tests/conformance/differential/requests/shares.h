#pragma once
// Helpers for the three kinds of sequences on share groups.

#include <map>
#include <string>

#include "conformance/differential/requests/suite.h"

namespace klamm::differential {

/// Returns a suite that waits for the group and share coordinators before its first sequence.
[[nodiscard]] Suite shareSuite(std::string name, std::function<std::vector<Step>(Random&)> makeSteps);
/// Changes the settings of group g1, and waits until they apply.
void configureGroup(Peer& peer, const std::map<std::string, std::string>& settings);
/// Removes the error messages from a response, and sorts its lists.
[[nodiscard]] Json normalized(Peer& peer, Json response);

template <class Response>
[[nodiscard]] Json jsonOf(const Response& response, std::int16_t version) {
  return Json::parse(protocol::toJson(response, version));
}

/// Sends the request, waits for the response, and compares its normalized form.
template <class Request>
void compareCall(Peer& peer, const Request& request, std::int16_t version) {
  peer.note(normalized(peer, jsonOf(peer.call(request, version), version)));
}

}  // namespace klamm::differential
