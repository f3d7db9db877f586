#include <gtest/gtest.h>

#include "kafka/groups/csv.h"
#include "kafka/groups/reset.h"
#include "kafka/groups/tables.h"
#include "kafka/topics/describe.h"

namespace klamm::tools {
namespace {

// The tables below are copied from kafka-consumer-groups 4.3.1 for groups of the same shape.
TEST(OffsetsTable, MatchesKafkasOutput) {
  GroupPartition row{.topic = "rec-c", .partition = 0, .committed = 1, .end = 7};
  EXPECT_EQ(offsetsTable("rec-g1", {row}, /*verbose=*/false),
            "GROUP           TOPIC           PARTITION  CURRENT-OFFSET  LOG-END-OFFSET  LAG             CONSUMER-ID    "
            " HOST            CLIENT-ID\n"
            "rec-g1          rec-c           0          1               7               6               -              "
            " -               -\n");
  EXPECT_EQ(offsetsTable("rec-g1", {row}, /*verbose=*/true),
            "GROUP           TOPIC           PARTITION  LEADER-EPOCH    CURRENT-OFFSET  LOG-END-OFFSET  LAG            "
            " CONSUMER-ID     HOST            CLIENT-ID\n"
            "rec-g1          rec-c           0          -               1               7               6              "
            " -               -               -\n");
}

TEST(OffsetsTable, WidensColumnsAndShowsUnknownValuesAsDashes) {
  GroupPartition row{.topic = "t",
                     .partition = 12,
                     .consumerId = "console-consumer-ce346794-5a94-4054-b0ce-5261278cd5dc",
                     .host = "/127.0.0.1",
                     .clientId = "c"};
  EXPECT_EQ(offsetsTable("a-group-with-a-long-name", {row}, /*verbose=*/false),
            "GROUP                    TOPIC           PARTITION  CURRENT-OFFSET  LOG-END-OFFSET  LAG             "
            "CONSUMER-ID                                           HOST            CLIENT-ID\n"
            "a-group-with-a-long-name t               12         -               -               -               "
            "console-consumer-ce346794-5a94-4054-b0ce-5261278cd5dc /127.0.0.1      c\n");
}

ConsumerGroupDescription twoMembers() {
  ConsumerGroupDescription group{.groupId = "rec-live-group-with-long-name",
                                 .partitionAssignor = "range",
                                 .state = "Stable",
                                 .coordinator = {.id = 1, .host = "127.0.0.1", .port = 9092}};
  group.members.push_back({.memberId = "inst1-26aece0c-1bff-4748-8224-11fa0212aa49",
                           .groupInstanceId = "inst1",
                           .clientId = "console-consumer",
                           .host = "/127.0.0.1",
                           .assignment = {{"rec-live", 1}, {"rec-live", 0}}});
  group.members.push_back({.memberId = "console-consumer-ce346794-5a94-4054-b0ce-5261278cd5dc",
                           .clientId = "console-consumer",
                           .host = "/127.0.0.1",
                           .assignment = {{"rec-live", 2}}});
  return group;
}

TEST(MembersTable, MatchesKafkasOutput) {
  EXPECT_EQ(membersTable(twoMembers(), /*verbose=*/false),
            "GROUP                         CONSUMER-ID                                           GROUP-INSTANCE-ID "
            "HOST            CLIENT-ID        #PARTITIONS     \n"
            "rec-live-group-with-long-name inst1-26aece0c-1bff-4748-8224-11fa0212aa49            inst1             "
            "/127.0.0.1      console-consumer 2               \n"
            "rec-live-group-with-long-name console-consumer-ce346794-5a94-4054-b0ce-5261278cd5dc                   "
            "/127.0.0.1      console-consumer 1               \n");
  EXPECT_EQ(membersTable(twoMembers(), /*verbose=*/true),
            "GROUP                         CONSUMER-ID                                           GROUP-INSTANCE-ID "
            "HOST            CLIENT-ID        #PARTITIONS     CURRENT-EPOCH   CURRENT-ASSIGNMENT   TARGET-EPOCH    "
            "TARGET-ASSIGNMENT   \n"
            "rec-live-group-with-long-name inst1-26aece0c-1bff-4748-8224-11fa0212aa49            inst1             "
            "/127.0.0.1      console-consumer 2               -               rec-live:0,1         -               -   "
            "                \n"
            "rec-live-group-with-long-name console-consumer-ce346794-5a94-4054-b0ce-5261278cd5dc                   "
            "/127.0.0.1      console-consumer 1               -               rec-live:2           -               -   "
            "                \n");
}

TEST(StateTable, MatchesKafkasOutput) {
  EXPECT_EQ(
      stateTable(twoMembers(), /*verbose=*/false),
      "GROUP                         COORDINATOR (ID)          ASSIGNMENT-STRATEGY  STATE                #MEMBERS\n"
      "rec-live-group-with-long-name 127.0.0.1:9092  (1)       range                Stable               2\n");
  EXPECT_EQ(stateTable(twoMembers(), /*verbose=*/true),
            "GROUP                         COORDINATOR (ID)          ASSIGNMENT-STRATEGY  STATE                "
            "GROUP-EPOCH     TARGET-ASSIGNMENT-EPOCH   #MEMBERS\n"
            "rec-live-group-with-long-name 127.0.0.1:9092  (1)       range                Stable               -       "
            "        -                         2\n");
}

TEST(ListTable, MatchesKafkasOutput) {
  const std::vector<GroupListing> groups = {{.groupId = "rec-g1", .state = "Empty", .type = "Classic"},
                                            {.groupId = "console-consumer-85084", .state = "Empty", .type = "Classic"}};
  EXPECT_EQ(listTable(groups), "rec-g1\nconsole-consumer-85084\n");
  EXPECT_EQ(listTable(groups, {.state = true}),
            "GROUP                            STATE               \n"
            "rec-g1                           Empty               \n"
            "console-consumer-85084           Empty               \n");
  EXPECT_EQ(listTable({}, {.state = true}), "GROUP                     STATE               \n");
}

TEST(PartitionLine, MatchesKafkasOutput) {
  TopicPartitionInfo partition{.partition = 1,
                               .leader = Node{.id = 1, .host = "h", .port = 1},
                               .replicas = {{.id = 1}, {.id = 2}},
                               .isr = {{.id = 1}},
                               .elr = std::vector<Node>{},
                               .lastKnownElr = std::vector<Node>{}};
  EXPECT_EQ(partitionLine("rec-a", partition, nullptr),
            "Topic: rec-a\tPartition: 1\tLeader: 1\tReplicas: 1,2\tIsr: 1\tElr: \tLastKnownElr: ");
  partition.leader.reset();
  partition.elr.reset();
  EXPECT_EQ(partitionLine("rec-a", partition, nullptr),
            "Topic: rec-a\tPartition: 1\tLeader: none\tReplicas: 1,2\tIsr: 1\tElr: N/A\tLastKnownElr: ");
}

// The expected values come from Jackson's CsvMapper.
TEST(Csv, FieldsAreQuotedWhereKafkasToolQuotesThem) {
  EXPECT_EQ(csvField("abcdefghijklmnopqrstuvwx"), "abcdefghijklmnopqrstuvwx");
  EXPECT_EQ(csvField("abcdefghijklmnopqrstuvwxy"), "\"abcdefghijklmnopqrstuvwxy\"");
  EXPECT_EQ(csvField("x,y"), "\"x,y\"");
  EXPECT_EQ(csvField("a\"b"), "\"a\"\"b\"");
  EXPECT_EQ(csvField("a b"), "\"a b\"");
  EXPECT_EQ(csvField("a\\b"), "\"a\\b\"");
  EXPECT_EQ(csvField("-1.5/é;"), "-1.5/é;");
}

TEST(Csv, FieldsRoundTrip) {
  const std::vector<std::string> fields = {"x,y", "a\"b", "two\nlines", "", "plain"};
  std::string line;
  for (const std::string& field : fields) line.append(line.empty() ? "" : ",").append(csvField(field));
  line += "\r\n\r\nlast";
  CsvReader reader(line);
  EXPECT_EQ(reader.next().value().fields, fields);
  const CsvRow last = reader.next().value();
  EXPECT_EQ(last.line, 4U);
  EXPECT_EQ(last.fields, std::vector<std::string>{"last"});
  EXPECT_FALSE(reader.next());
  EXPECT_EQ(CsvReader("a;b,t,0").next().value().fields.front(), "a;b");
}

TEST(ParseTopicPartitions, AcceptsATopicWithAnOptionalPartitionList) {
  EXPECT_EQ(parseTopicPartitions("orders").second.size(), 0U);
  EXPECT_EQ(parseTopicPartitions("orders:0,2"), (std::pair<std::string, std::vector<std::int32_t>>("orders", {0, 2})));
  for (const char* bad : {"orders:", "orders:x", "orders:1,", "orders:-1"})
    EXPECT_THROW(static_cast<void>(parseTopicPartitions(bad)), UsageError) << bad;
}

}  // namespace
}  // namespace klamm::tools
