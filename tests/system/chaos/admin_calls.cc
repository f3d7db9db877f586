// Admin calls, with a concurrent close().

#include <klamm/admin.h>

#include <algorithm>
#include <memory>
#include <thread>

#include "base/format.h"
#include "system/chaos/call_case.h"
#include "system/chaos/interrupter.h"

namespace klamm::chaos {
namespace {

using namespace std::chrono_literals;
using Timeout = std::optional<Millis>;

struct AdminCall {
  std::string name;
  /// `fresh` is an unused name.
  void (*run)(Admin&, Timeout, const std::string& fresh);
};

TopicPartition calledPartition() { return {"calls", 0}; }

/// The id of a topic that never existed.
constexpr const char* kNoTopic = "AAAAAAAAAAAAAAAAAAAAzw";

const std::vector<AdminCall>& adminTable() {
  static const std::vector<AdminCall> all{
      {"createTopics",
       [](Admin& a, Timeout t, const std::string& fresh) {
         a.createTopics({{.name = fresh, .partitions = 1, .replicationFactor = 1}}, {t}).all.get();
       }},
      {"deleteTopics", [](Admin& a, Timeout t, const std::string& fresh) { a.deleteTopics({fresh}, {t}).all.get(); }},
      {"deleteTopicsById",
       [](Admin& a, Timeout t, const std::string&) { a.deleteTopicsById({kNoTopic}, {t}).all.get(); }},
      {"listTopics", [](Admin& a, Timeout t, const std::string&) { (void)a.listTopics({t}).get(); }},
      {"describeTopics", [](Admin& a, Timeout t, const std::string&) { a.describeTopics({"calls"}, {t}).all.get(); }},
      {"describeTopicsById",
       [](Admin& a, Timeout t, const std::string&) { a.describeTopicsById({kNoTopic}, {t}).all.get(); }},
      {"createPartitions",
       [](Admin& a, Timeout t, const std::string& fresh) {
         a.createPartitions({{fresh, {.totalCount = 3}}}, {t}).all.get();
       }},
      {"listPartitionReassignments",
       [](Admin& a, Timeout t, const std::string&) { (void)a.listPartitionReassignments({}, {t}).get(); }},
      {"listOffsets",
       [](Admin& a, Timeout t, const std::string&) {
         a.listOffsets({{calledPartition(), OffsetSpec::latest()}}, {t}).all.get();
       }},
      {"describeConfigs",
       [](Admin& a, Timeout t, const std::string&) { a.describeConfigs({{.name = "calls"}}, {t}).all.get(); }},
      {"describeCluster", [](Admin& a, Timeout t, const std::string&) { (void)a.describeCluster({t}).get(); }},
      {"listGroups", [](Admin& a, Timeout t, const std::string&) { (void)a.listGroups({t}).get(); }},
      {"listConsumerGroups", [](Admin& a, Timeout t, const std::string&) { (void)a.listConsumerGroups({t}).get(); }},
      {"describeConsumerGroups",
       [](Admin& a, Timeout t, const std::string& fresh) { a.describeConsumerGroups({fresh}, {t}).all.get(); }},
      {"listConsumerGroupOffsets",
       [](Admin& a, Timeout t, const std::string& fresh) { a.listConsumerGroupOffsets({{fresh, {}}}, {t}).all.get(); }},
      {"deleteConsumerGroups",
       [](Admin& a, Timeout t, const std::string& fresh) { a.deleteConsumerGroups({fresh}, {t}).all.get(); }},
      {"deleteConsumerGroupOffsets",
       [](Admin& a, Timeout t, const std::string& fresh) {
         a.deleteConsumerGroupOffsets(fresh, {calledPartition()}, {t}).all.get();
       }},
      {"alterConsumerGroupOffsets",
       [](Admin& a, Timeout t, const std::string& fresh) {
         a.alterConsumerGroupOffsets(fresh, {{calledPartition(), {.offset = 1}}}, {t}).all.get();
       }},
  };
  return all;
}

/// The call must succeed or fail with an appropriate error.
void runCall(const CallCase& callCase, Admin& admin, CaseFindings& findings) {
  try {
    adminTable()[callCase.call].run(admin, callCase.given(), formatted("calls-{}", callCase.seed));
  } catch (const KafkaException& error) {
    const ErrorCode code = error.error().code();
    const bool endedByClose =
        code == ErrorCode::Closed || error.error().context().starts_with("the admin client was closed");
    if (endedByClose && !callCase.interrupted)
      findings.failure("the call was ended by close(), which was never called");
    if (code == ErrorCode::RequestTimedOut && !endedByClose && callCase.interrupted)
      findings.failure("the call timed out instead of ending at close()");
  }
}

}  // namespace

const std::vector<std::string>& adminCalls() {
  static const std::vector<std::string> names = [] {
    std::vector<std::string> all;
    for (const AdminCall& call : adminTable()) all.push_back(call.name);
    return all;
  }();
  return names;
}

void runAdminCase(const CallCase& callCase, CallEnvironment& environment, CaseFindings& findings) {
  Admin admin({{"bootstrap.servers", environment.bootstrap(callCase.condition)},
               {"request.timeout.ms", std::to_string(callCase.requestTimeout().count())}});
  if (callCase.prepared) (void)admin.listTopics({.timeout = 60s}).get();
  environment.setCondition(callCase.condition, /*changed=*/false);
  CaseFindings closing(callCase.slack);
  const auto close = [&] {
    if (callCase.mutant == Mutant::LateClose) std::this_thread::sleep_for(callCase.longTimeout);
    admin.close(Millis(0));
  };
  {
    const Interrupter beside(callCase, environment,
                             [&] { closing.timed("close() by another thread", Millis(0), close); });
    if (callCase.interrupted && callCase.interruptAfter == Millis(0)) std::this_thread::sleep_for(5ms);
    findings.timed(adminTable()[callCase.call].name, callCase.allowed(), [&] { runCall(callCase, admin, findings); });
  }
  findings.timed("close()", Millis(0), [&] { admin.close(); });
  findings.add(std::move(closing.report()));
}

}  // namespace klamm::chaos
