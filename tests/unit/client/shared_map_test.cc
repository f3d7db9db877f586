#include "client/metadata/shared_map.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <map>

namespace klamm::client {
namespace {

using Map = SharedMap<int, int>;

std::map<int, int> contentsOf(const Map& map) {
  std::map<int, int> contents;
  for (const auto& [key, value] : map) EXPECT_TRUE(contents.emplace(key, value).second);
  return contents;
}

TEST(SharedMap, ChangesToACopyLeaveTheOriginalAlone) {
  for (const int count : {3, 10'000}) {  // the second has several keys in each bucket
    Map original;
    std::map<int, int> expected;
    for (int key = 0; key < count; ++key) expected[key] = original[key] = -key;

    Map copy = original;
    copy[0] = 7;
    copy[1] = -1;
    copy.erase(2);
    copy[70'000] = 1;
    EXPECT_EQ(contentsOf(original), expected);
    EXPECT_THAT(copy.differences(original), ::testing::UnorderedElementsAre(0, 2, 70'000));
    EXPECT_EQ(*copy.get(0), 7);
    EXPECT_EQ(copy.get(2), nullptr);
    EXPECT_EQ(contentsOf(copy).size(), expected.size());
  }
}

TEST(SharedMap, IsEmptyWithoutItsLastKey) {
  Map map;
  EXPECT_TRUE(contentsOf(map).empty());
  map[5] = 1;
  map.erase(5);
  EXPECT_TRUE(contentsOf(map).empty());
  EXPECT_TRUE(map.differences(Map()).empty());
}

}  // namespace
}  // namespace klamm::client
