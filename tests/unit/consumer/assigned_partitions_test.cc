// Checks that the list of marked partitions agrees with their marks.

#include "consumer/subscription/assigned_partitions.h"

#include <gtest/gtest.h>

#include <memory>
#include <new>
#include <utility>

namespace klamm::consumer {
namespace {

TEST(AssignedPartitions, ListsEachPartitionOnceAfterUnmarkingThrows) {
  const TopicPartitions names = {{"t", 0}, {"t", 1}};
  AssignedPartitions::States states;
  for (const TopicPartition& name : names) states[name].name = std::make_shared<const TopicPartition>(name);
  AssignedPartitions partitions;
  partitions.replace(names, std::move(states));

  const auto throwsAtSecond = [](const PartitionState& state) {
    if (state.name->partition == 1) throw std::bad_alloc();
    return true;
  };
  EXPECT_THROW(partitions.unmarkIf(throwsAtSecond), std::bad_alloc);
  EXPECT_EQ(partitions.marked().size(), 1U);

  for (const TopicPartition& name : names) partitions.edit(name);
  EXPECT_EQ(partitions.marked().size(), 2U);
}

}  // namespace
}  // namespace klamm::consumer
