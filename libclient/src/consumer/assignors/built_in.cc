#include "consumer/assignors/built_in.h"

#include "consumer/assignors/range.h"
#include "consumer/assignors/round_robin.h"
#include "consumer/assignors/sticky.h"

namespace klamm::consumer {
namespace {

struct BuiltInAssignor {
  std::string_view name;
  std::string_view javaClass;
  std::shared_ptr<PartitionAssignor> (*make)();
};

template <class Assignor>
std::shared_ptr<PartitionAssignor> makeAssignor() {
  return std::make_shared<Assignor>();
}

constexpr BuiltInAssignor kBuiltInAssignors[] = {
    {"range", "RangeAssignor", makeAssignor<RangeAssignor>},
    {"roundrobin", "RoundRobinAssignor", makeAssignor<RoundRobinAssignor>},
    {"sticky", "StickyAssignor", makeAssignor<StickyAssignor>},
    {"cooperative-sticky", "CooperativeStickyAssignor", makeAssignor<CooperativeStickyAssignor>},
};

}  // namespace

std::shared_ptr<PartitionAssignor> makeBuiltInAssignor(std::string_view name) {
  constexpr std::string_view kPackage = "org.apache.kafka.clients.consumer.";
  const std::string_view javaClass = name.starts_with(kPackage) ? name.substr(kPackage.size()) : name;
  for (const BuiltInAssignor& assignor : kBuiltInAssignors) {
    if (name == assignor.name || javaClass == assignor.javaClass) return assignor.make();
  }
  return nullptr;
}

std::string builtInAssignorNames() {
  std::string names;
  for (const BuiltInAssignor& assignor : kBuiltInAssignors)
    names.append(names.empty() ? "" : ", ").append(assignor.name);
  return names;
}

}  // namespace klamm::consumer
