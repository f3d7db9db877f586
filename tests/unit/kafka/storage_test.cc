// Tests how `klamm storage format` interprets its options. system.tools.quorum_tools runs Apache Kafka on the result.

#include <gtest/gtest.h>

#include "catalogue.h"
#include "kafka/storage/plan.h"
#include "kafka/storage/scram_users.h"
#include "support/fixtures/complaint.h"

namespace klamm::tools {
namespace {

using Words = std::vector<std::string>;

Arguments parse(const Words& words) { return parseArguments(findTool("storage")->command, words); }

using test::complaint;

PropertyMap controller() {
  return {{"node.id", "5"},
          {"process.roles", "broker,controller"},
          {"controller.listener.names", "controller"},
          {"listeners", "PLAINTEXT://:9092,CONTROLLER://:9093"}};
}

TEST(StorageOptions, AcceptKafkasShortOptions) {
  const Arguments arguments = parse({"format", "-t", "id", "-c", "file", "-s", "-g", "-f", "a=1", "-f", "b=1"});
  EXPECT_EQ(arguments.required("cluster-id"), "id");
  EXPECT_EQ(arguments.required("config"), "file");
  EXPECT_TRUE(arguments.has("standalone"));
  EXPECT_TRUE(arguments.has("ignore-formatted"));
  EXPECT_EQ(arguments.all("feature"), (Words{"a=1", "b=1"}));
}

auto usersIn(const std::string& option, std::int16_t level = 33) {
  return planUsers(parse({"format", "-S", option}), level);
}

TEST(StorageUsers, GetARandomSaltUnlessTheyHaveOne) {
  const auto given = usersIn(R"(SCRAM-SHA-512=[name="ann",password=a=b,salt=c2FsdA==,iterations=5000])").at(0);
  EXPECT_EQ(std::tuple(given.name, given.mechanism, given.salt.text(), given.iterations),
            std::tuple("ann", 2, "salt", 5000));
  const std::string plain = "SCRAM-SHA-256=[name=ann,password=secret]";
  EXPECT_NE(usersIn(plain).at(0).salt.text(), usersIn(plain).at(0).salt.text());
  EXPECT_THROW(usersIn(plain, 10), ToolError);
}

TEST(StorageUsers, ErrorsNeverQuoteThePassword) {
  for (const auto& [option, reason] : std::map<std::string, std::string>{
           {"secret", "Failed to find equals sign"},
           {"ann:secret==", "mechanism is not supported"},
           {"SCRAM-SHA-256=name=ann,password=secret", "to start with ["},
           {"SCRAM-SHA-256=[name=ann,password=secret", "to end with ]"},
           {"SCRAM-SHA-256=[name=ann,password=top,secret]", "No equals sign"},
           {"SCRAM-SHA-256=[name=ann,password=top,secret=]", "Unknown SCRAM configurations"},
           {"SCRAM-SHA-256=[password=secret]", "supply 'name'"},
           {"SCRAM-SHA-256=[name=ann]", "supply one of"},
           {"SCRAM-SHA-256=[name=ann,password=]", "must not be empty"},
           {"SCRAM-SHA-256=[name=ann,saltedpassword=secret]", "supply 'salt'"},
           {"SCRAM-SHA-256=[name=ann,saltedpassword=secret!,salt=c2FsdA==]", "Failed to decode"},
           {"SCRAM-SHA-256=[name=ann,iterations=4096;password=secret,password=x]", "Failed to parse"},
           {"SCRAM-SHA-256=[name=ann,password=secret,iterations=4095]", "must be >= 4096"},
           {"SCRAM-SHA-256=[name=ann,password=secret,iterations=16385]", "must be <= 16384"}}) {
    const std::string message = complaint([text = option] { return usersIn(text); });
    EXPECT_NE(message.find(reason), std::string::npos) << message;
    EXPECT_EQ(message.find("secret"), std::string::npos) << message;
  }
}

TEST(StorageVoters, AreParsedAndSortedById) {
  const auto voters = parseVoters("6@[::1]:8083:07R5amHmR32VDA6jHkGbTA, 0@host:8082:JEXY6aqzQY-32P5TStzaFg", "C");
  ASSERT_EQ(voters.voters.size(), 2U);
  EXPECT_EQ(voters.voters[0].voterId, 0);
  EXPECT_EQ(voters.voters[0].voterDirectoryId.toString(), "JEXY6aqzQY-32P5TStzaFg");
  EXPECT_EQ(voters.voters[1].endpoints[0].host, "::1");
  EXPECT_EQ(voters.voters[1].endpoints[0].port, 8083);
  EXPECT_EQ(voters.voters[1].endpoints[0].name, "C");
  for (const char* bad :
       {"", "x", "x@h:1:JEXY6aqzQY-32P5TStzaFg", "1@h:JEXY6aqzQY-32P5TStzaFg", "1@h:99999:JEXY6aqzQY-32P5TStzaFg",
        "1@h:1:x", "1@:1:JEXY6aqzQY-32P5TStzaFg,", "1@h:1:JEXY6aqzQY-32P5TStzaFg,1@h:1:JEXY6aqzQY-32P5TStzaFg"})
    EXPECT_THROW(static_cast<void>(parseVoters(bad, "C")), ToolError) << bad;
}

TEST(StorageQuorum, DependsOnTheOptionsAndTheNodeConfig) {
  const Uuid directory = *Uuid::parse("JEXY6aqzQY-32P5TStzaFg");
  const auto plan = [&](const Words& words, const PropertyMap& node) {
    return planQuorum(parse(words), serverConfigOf(node), directory);
  };
  const QuorumPlan alone = plan({"format", "-s"}, controller());
  EXPECT_TRUE(alone.isDynamic);
  ASSERT_EQ(alone.voters->voters.size(), 1U);
  EXPECT_EQ(alone.voters->voters[0].voterId, 5);
  EXPECT_EQ(alone.voters->voters[0].voterDirectoryId, directory);
  EXPECT_EQ(alone.voters->voters[0].endpoints[0].name, "CONTROLLER");
  EXPECT_EQ(alone.voters->voters[0].endpoints[0].host, "localhost");
  EXPECT_EQ(alone.voters->voters[0].endpoints[0].port, 9093);
  const QuorumPlan joins = plan({"format", "-N"}, controller());
  EXPECT_TRUE(joins.isDynamic);
  EXPECT_FALSE(joins.voters);

  PropertyMap isStatic = controller();
  isStatic["controller.quorum.voters"] = "5@localhost:9093";
  EXPECT_FALSE(plan({"format"}, isStatic).isDynamic);
  EXPECT_FALSE(plan({"format", "-N"}, isStatic).isDynamic);
  EXPECT_TRUE(complaint([&] {
                return plan({"format", "-s"}, isStatic);
              }).starts_with("You cannot specify controller.quorum.voters"));
  EXPECT_TRUE(complaint([&] {
                return plan({"format"}, controller());
              }).starts_with("Because controller.quorum.voters is not set"));
  EXPECT_FALSE(plan({"format"}, {}).isDynamic) << "a node without a controller listener needs no option";
  PropertyMap broker = controller();
  broker["process.roles"] = "broker";
  EXPECT_FALSE(plan({"format"}, broker).isDynamic);
  EXPECT_EQ(complaint([&] { return plan({"format", "-s"}, broker); }),
            "You can only use --standalone on a controller.");
}

TEST(StorageLevels, DefaultToTheLevelsOfTheRelease) {
  const auto levels = [](const Words& words, bool isDynamic = false) { return planLevels(parse(words), isDynamic); };
  EXPECT_EQ(levels({"format"}).at("metadata.version"), 33);
  EXPECT_EQ(levels({"format"}).at("kraft.version"), 0);
  EXPECT_EQ(levels({"format"}, true).at("kraft.version"), 1);
  EXPECT_EQ(levels({"format", "-r", "4.0", "-f", "group.version=0"}).at("group.version"), 0);
  EXPECT_EQ(levels({"format", "-f", "metadata.version=25"}).at("share.version"), 0);
  const auto rejected = [&](const Words& words, bool isDynamic = false) {
    return complaint([&] { return levels(words, isDynamic); });
  };
  EXPECT_TRUE(rejected({"format", "-r", "4.5-IV0"}).ends_with("4.4-IV1, 4.4-IV2"));
  EXPECT_TRUE(rejected({"format", "-f", "foo=1"})
                  .ends_with("are: eligible.leader.replicas.version, group.version, "
                             "kraft.version, share.version, streams.version, "
                             "transaction.version"));
  EXPECT_EQ(rejected({"format", "-r", "3.8", "-f", "eligible.leader.replicas.version=1"}),
            "eligible.leader.replicas.version could not be set to 1 because it depends on metadata.version level 23");
  EXPECT_EQ(rejected({"format", "-f", "group.version=9"}), "No feature:group.version with feature level 9");
  EXPECT_TRUE(rejected({"format", "-f", "kraft.version=1"}).starts_with("Cannot set kraft.version to 1 unless"));
  EXPECT_TRUE(rejected({"format", "-f", "kraft.version=0"}, true).starts_with("Cannot set kraft.version to 0 if"));
}

TEST(StorageDirectories, ListEachConfiguredDirectoryOnce) {
  EXPECT_EQ(directoriesOf(serverConfigOf({{"log.dirs", "/b, /a/"}, {"metadata.log.dir", "/a"}})), (Words{"/a", "/b"}));
  EXPECT_EQ(directoriesOf(serverConfigOf({{"log.dir", "/x"}})), (Words{"/x"}));
  EXPECT_EQ(directoriesOf(serverConfigOf({})), (Words{"/tmp/kafka-logs"}));
}

}  // namespace
}  // namespace klamm::tools
