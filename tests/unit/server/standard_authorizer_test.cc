#include "server/standard_authorizer.h"

#include <gmock/gmock.h>

#include <random>

#include "image/acl_image.h"
#include "image/image_builder.h"
#include "image/image_writer.h"
#include "protocol/records/remove_access_control_entry_record.h"

namespace klamm::broker::server {
namespace {

using image::Acl;
using enum image::Operation;
using image::PatternType;
using image::Permission;

Acl topicAcl(Permission permission, PatternType pattern, std::string name, Operation operation = Read) {
  return {.type = ResourceType::Topic,
          .pattern = pattern,
          .name = std::move(name),
          .principal = "User:alice",
          .host = "*",
          .operation = operation,
          .permission = permission};
}

class StandardAuthorizerTest : public testing::Test {
 protected:
  StandardAuthorizerTest() {
    alice_.principal.name = "alice";
    alice_.remote.host = "10.1.2.3";
    alice_.api = protocol::ApiKey::Fetch;
    authorizer_.load(image_);
    alice_.authorizer = &authorizer_;
  }

  template <class Record>
  void commit(const Record& record) {
    image::ImageBuilder builder(image_);
    ASSERT_TRUE(builder.replay(protocol::encodeMetadata(record, 0).value(), 0));
    image_ = builder.finish(0).image;
    authorizer_.load(image_);
  }
  Uuid add(const Acl& acl) {
    ++ids_;
    const Uuid id{1, ids_};
    commit(image::StoredAcl{acl, id}.toRecord());
    return id;
  }
  void remove(const Uuid& id) { commit(protocol::RemoveAccessControlEntryRecord{.id = id}); }
  [[nodiscard]] bool mayRead(std::string_view topic) const { return alice_.holds(Read, ResourceType::Topic, topic); }

  std::vector<std::string> lines_;
  StandardAuthorizer authorizer_{{.allowsIfNoAcl = true},
                                 Log([this](LogLevel, std::string_view line) { lines_.emplace_back(line); })};
  std::shared_ptr<const image::ClusterImage> image_ = std::make_shared<image::ClusterImage>();
  RequestContext alice_;
  std::uint64_t ids_ = 0;
};

TEST_F(StandardAuthorizerTest, AclOrder) {
  const Uuid denial = add(topicAcl(Permission::Deny, PatternType::Prefixed, "f"));
  const auto before = image_;
  add(topicAcl(Permission::Allow, PatternType::Literal, "*"));
  add(topicAcl(Permission::Allow, PatternType::Prefixed, "fooa"));
  add(topicAcl(Permission::Allow, PatternType::Prefixed, "foobar"));
  EXPECT_FALSE(mayRead("foobar")) << "the search must go on past fooa";
  EXPECT_TRUE(mayRead("g"));
  remove(denial);
  EXPECT_TRUE(mayRead("foobar"));
  authorizer_.load(before);
  EXPECT_FALSE(mayRead("foobar")) << "later records must not change an image";
}

TEST_F(StandardAuthorizerTest, DecidesLikeAScanOfAllAcls) {
  std::mt19937 random(7);
  const auto name = [&random] {
    std::string text(1 + random() % 4, ' ');
    for (char& letter : text) letter = "abc"[random() % 3];
    return text;
  };
  std::map<Uuid, Acl> acls;
  for (int round = 0; round < 300; ++round) {
    if (acls.size() > random() % 30) {
      remove(acls.extract(acls.begin()).key());
    } else {
      Acl acl = topicAcl(random() % 4 == 0 ? Permission::Deny : Permission::Allow,
                         random() % 2 == 0 ? PatternType::Literal : PatternType::Prefixed, name());
      acl.principal = std::array{"User:alice", "User:alic", "User:alice2", "User:*"}[random() % 4];
      acls[add(acl)] = acl;
    }
    for (int i = 0; i < 10; ++i) {
      const image::AclFilter covering{.pattern = PatternType::Match, .name = name()};
      bool isCovered = false;
      std::set<Permission> own;
      for (const auto& [id, acl] : acls) {
        isCovered |= covering.matches(acl);
        if (covering.matches(acl) && (acl.principal == "User:alice" || acl.principal == "User:*"))
          own.insert(acl.permission);
      }
      ASSERT_EQ(mayRead(*covering.name), !isCovered || own == std::set{Permission::Allow}) << round;
    }
  }
}

TEST_F(StandardAuthorizerTest, OnlyAnAllowedOperationImpliesDescribe) {
  add(topicAcl(Permission::Allow, PatternType::Literal, "t", Write));
  add(topicAcl(Permission::Deny, PatternType::Literal, "t", Read));
  EXPECT_TRUE(alice_.holds(Describe, ResourceType::Topic, "t"));
  EXPECT_FALSE(alice_.holds(DescribeConfigs, ResourceType::Topic, "t"));
}

TEST_F(StandardAuthorizerTest, ComparesHostsAsJavaWritesThemOrBySubnet) {
  const auto matches = [this](const char* host, const char* client) {
    Acl acl = topicAcl(Permission::Allow, PatternType::Literal, "t");
    acl.host = host;
    alice_.remote.host = client;
    const Uuid id = add(acl);
    const bool isAllowed = mayRead("t");
    remove(id);
    return isAllowed;
  };
  EXPECT_TRUE(matches("0:0:0:0:0:0:0:1", "::1"));
  EXPECT_TRUE(matches("10.0.0.1", "::ffff:10.0.0.1"));
  EXPECT_FALSE(matches("10.0.0.1", "10.0.0.11"));
  EXPECT_TRUE(matches("10.0.0.0/23", "10.0.1.255"));
  EXPECT_FALSE(matches("10.0.0.0/23", "10.0.2.0"));
  EXPECT_TRUE(matches("2001:db8::/32", "2001:db8:1::1"));
  EXPECT_FALSE(matches("::/0", "10.0.0.1"));
}

TEST_F(StandardAuthorizerTest, ASnapshotReplacesTheAcls) {
  add(topicAcl(Permission::Deny, PatternType::Literal, "kept"));
  const auto snapshot = image::recordsOf(*image_).value();
  add(topicAcl(Permission::Deny, PatternType::Literal, "gone"));
  image::ImageBuilder builder(image_);
  builder.startOver();
  for (const Buffer& record : snapshot) ASSERT_TRUE(builder.replay(record, 0));
  authorizer_.load(builder.finish(0).image);
  EXPECT_FALSE(mayRead("kept"));
  EXPECT_TRUE(mayRead("gone"));
}

TEST_F(StandardAuthorizerTest, LogsTenDenialsASecondAndCountsTheRest) {
  add(topicAcl(Permission::Deny, PatternType::Literal, "t"));
  for (int i = 0; i < 25; ++i) EXPECT_FALSE(alice_.allows(Read, ResourceType::Topic, "t"));
  alice_.received += std::chrono::seconds(1);
  EXPECT_FALSE(alice_.allows(Write, ResourceType::Topic, "t"));
  ASSERT_EQ(lines_.size(), 11U);
  EXPECT_EQ(lines_[0], "denied Read on topic 't' to User:alice from 10.1.2.3 in a Fetch request: an ACL denies it");
  EXPECT_THAT(lines_[10], testing::EndsWith("no ACL allows it (15 earlier denials were not logged)"));
}

}  // namespace
}  // namespace klamm::broker::server
